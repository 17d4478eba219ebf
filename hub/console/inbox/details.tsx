import type { VNode } from "preact";
import { type Detail, Details } from "../../../common/console/parts/layout.tsx";
import { State } from "../../../common/console/parts/state.tsx";
import { visible } from "../../../common/console/text/bytes.ts";
import type { PersonInfo, PersonPatch } from "../../history/model/schema.ts";
import { chatLink, nameOf, readable } from "../text.ts";

export function PersonDetails({ person, change }: { person: PersonInfo; change: (patch: PersonPatch) => void }): VNode {
  const { name, username, language, addresses = [], linked = [], attributes = {}, optedOut = false } = person;
  const known: Detail[] = [
    ["Name", <bdi>{nameOf(person)}</bdi>],
    ["Username", username && <bdi>@{readable(username)}</bdi>],
    ["Language", language && visible(language)],
    ["Addresses", [...new Set([name, ...addresses])].map((each) => <p>{visible(each)}</p>)],
    ["Linked histories", linked[0] && linked.map((each) => <a href={chatLink(each)}>{visible(each)}</a>)],
  ];
  const own = Object.entries(attributes).map(([key, value]): Detail => [
    visible(key),
    <bdi>{readable(typeof value === "string" ? value : JSON.stringify(value))}</bdi>,
  ]);
  return (
    <section class="person-details stack pad" aria-label="Details" tabIndex={0}>
      <Details items={known.filter(([, value]) => value)} />
      <h3>Attributes</h3>
      {own.length === 0 ? <p class="muted">None</p> : <Details items={own} />}
      <h3>Campaigns</h3>
      <div class="row wrap">
        <State tone={optedOut ? "warn" : "good"}>{optedOut ? "Opted out" : "Not opted out"}</State>
        <button
          class="end"
          onClick={() => change({ optedOut: !optedOut })}
          children={optedOut ? "Opt in" : "Opt out"}
        />
      </div>
    </section>
  );
}
