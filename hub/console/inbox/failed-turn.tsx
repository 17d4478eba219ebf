import type { VNode } from "preact";
import { Note } from "../../../common/console/parts/state.tsx";
import { useLoad } from "../../../common/console/requests/load.ts";
import { link } from "../../../common/console/text/address.ts";
import { visible } from "../../../common/console/text/bytes.ts";
import type { EndpointInfo, FailedEvent } from "../../delivery/schema.ts";
import type { Page } from "../../history/model/schema.ts";
import { call } from "../api.ts";
import { may } from "../permissions.ts";

const CHECK_MS = 15_000;

/** Shows why a person is waiting, if their turn is among a bot's latest failures and the token may list those. */
export function FailedTurn({ person, since }: { person: string; since: string }): VNode | null {
  const find = async (signal: AbortSignal): Promise<{ bot: string; problem: string } | undefined> => {
    for (const { name, pull, failed } of (await call<Page<EndpointInfo>>("GET", "v1/endpoints", { signal })).items) {
      if (pull !== true || failed === 0) continue;
      const { items } = await call<Page<FailedEvent>>("GET", "v1/endpoints/-/failed", { query: { name }, signal });
      const event = items.find(({ data }) => data.person === person && data.time >= since);
      if (event) return { bot: name, problem: event.problem };
    }
    return undefined;
  };
  const { data } = useLoad(find, [since], CHECK_MS);
  if (data === undefined) return null;
  return (
    <Note tone="warn">
      <span class="excerpt">
        <b>The bot {visible(data.bot)} could not answer.</b> {visible(data.problem)}
      </span>
      {may.value.writeAdmin && <a href={link("endpoints", "", { failed: data.bot })}>Review and retry</a>}
    </Note>
  );
}
