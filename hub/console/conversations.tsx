import type { VNode } from "preact";
import { useEffect, useState } from "preact/hooks";
import { Field, Form } from "../../common/console/parts/form.tsx";
import { Empty, Page, Panel, Tabs } from "../../common/console/parts/layout.tsx";
import { useLoad } from "../../common/console/requests/load.ts";
import { useSave } from "../../common/console/requests/save.ts";
import { SaveNote } from "../../common/console/saving.tsx";
import { go, parameter, setParameters } from "../../common/console/route.ts";
import { link } from "../../common/console/text/address.ts";
import { visible } from "../../common/console/text/bytes.ts";
import { formatInteger } from "../../common/console/text/numbers.ts";
import type { Conversation, PersonInfo, PersonPatch } from "../history/model/schema.ts";
import { call } from "./api.ts";
import { Composer, Messages, useChat } from "./chat.tsx";
import { Paged } from "./lists.tsx";

export const chatLink = (person: string, conversation?: string): string =>
  link("conversations", "", { person, conversation });

export function Conversations(): VNode {
  const person = parameter("person");
  const [typed, setTyped] = useState("");
  const empty = <Empty title="No conversations yet" children={<a href="#/sandbox">Try the sandbox</a>} />;
  return (
    <Page title="Conversations">
      <div class={person === "" ? "columns people" : "columns people selected"}>
        <Panel title="People">
          <Form class="composer" onSubmit={() => go(chatLink(typed))}>
            <Field
              label="Open by name"
              placeholder="telegram:4711 or +49 151 23456789"
              value={typed}
              onInput={setTyped}
              required
            />
            <button>Open</button>
          </Form>
          <Paged<PersonInfo> path="v1/people" what="the people" empty={empty}>
            {(people) => (
              <nav class="menu" aria-label="People list">
                <div>
                  {people
                    .toSorted((a, b) => a.name.localeCompare(b.name))
                    .map(({ name }) => (
                      <a
                        key={name}
                        href={chatLink(name)}
                        aria-current={name === person || undefined}
                        children={visible(name)}
                      />
                    ))}
                </div>
              </nav>
            )}
          </Paged>
        </Panel>
        {person === "" ? (
          <Empty title="Select a person to see their messages" />
        ) : (
          <Person key={person} name={person} />
        )}
      </div>
    </Page>
  );
}

function Person({ name: person }: { name: string }): VNode {
  const conversation = parameter("conversation");
  const empty = (
    <Empty
      title="No messages"
      children={
        <p>
          This person has no history. Check the name. If a number is known on several channels, put the channel first,
          as in whatsapp:+49 151 23456789.
        </p>
      }
    />
  );
  return (
    <Panel title={visible(person)} actions={<a class="back" href="#/conversations" children="All people" />}>
      {conversation !== "" && <Handler person={person} />}
      <Paged<Conversation> path="v1/people/-/conversations" query={{ person }} what="the conversations" empty={empty}>
        {(items) => <ConversationTabs person={person} current={conversation} items={items} />}
      </Paged>
      {conversation !== "" && <Thread key={conversation} person={person} conversation={conversation} />}
    </Panel>
  );
}

/** Shows who handles a person, and lets an agent change that. */
function Handler({ person }: { person: string }): VNode | null {
  const request = (method: string, body?: PersonPatch): Promise<PersonInfo> =>
    call(method, "v1/people/-", { query: { person }, body });
  const loaded = useLoad(() => request("GET"), [person]);
  const saving = useSave();
  if (loaded.data === undefined) return null;
  const isHuman = loaded.data.handledBy === "human";
  const toggle = async (): Promise<void> => {
    await saving.run(() => request("PATCH", { handledBy: isHuman ? "bot" : "human" }));
    loaded.reload();
  };
  return (
    <div class="handler">
      <span class="muted">
        {isHuman ? "A human handles this person, so bots are silent." : "Bots answer this person."}
      </span>
      <button onClick={() => void toggle()}>{isHuman ? "Hand back" : "Take over"}</button>
      {saving.error && <SaveNote saving={saving} done="saved" />}
    </div>
  );
}

function ConversationTabs({ person, current, items }: { person: string; current: string; items: Conversation[] }) {
  // The newest conversation goes into the address, so that a new message elsewhere cannot switch the view.
  // So does the person's name, which the hub may have found by another address.
  useEffect(() => {
    if (current === "") setParameters({ person: items[0]?.last.person ?? person, conversation: items[0]?.name });
  }, [current]);
  const tabs = items.map(({ name, count }) => ({
    name: `${visible(name)} (${formatInteger(count)})`,
    href: chatLink(person, name),
    isCurrent: name === current,
  }));
  return <Tabs label="Conversations" tabs={tabs} />;
}

function Thread({ person, conversation }: { person: string; conversation: string }): VNode {
  const chat = useChat(person, conversation);
  const draft = useState("");
  // A copy from a group has the group's address, and a reply to the person must not go there.
  const { account, address: to } = chat.data?.messages.findLast((each) => each.address && !each.group) ?? {};
  const send = (text: string, id: string): Promise<unknown> =>
    account === undefined
      ? call("POST", "v1/people/-/messages", { query: { person }, body: { id, conversation, role: "assistant", text } })
      : call("POST", "v1/messages", { body: { id, account, to, text } });
  const label = account === undefined ? "Add to the history (nothing is sent)" : `Reply through ${visible(account)}`;
  return (
    <>
      <Messages chat={chat} empty="This conversation has no messages." />
      {chat.data && (
        <Composer label={label} action={account === undefined ? "Add" : "Send"} draft={draft} send={send} />
      )}
    </>
  );
}
