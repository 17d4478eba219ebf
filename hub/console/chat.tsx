import type { ComponentChildren, VNode } from "preact";
import { type Dispatch, type StateUpdater, useEffect, useState } from "preact/hooks";
import { pause } from "../../common/timers.ts";
import { failureOf } from "../../common/console/requests/api.ts";
import { type Loaded, useLoad } from "../../common/console/requests/load.ts";
import { useSave } from "../../common/console/requests/save.ts";
import { visibility } from "../../common/console/requests/visibility.ts";
import { Field, Form } from "../../common/console/parts/form.tsx";
import { notify } from "../../common/console/parts/notices.tsx";
import { Loading } from "../../common/console/loading.tsx";
import { SaveNote, Submit } from "../../common/console/saving.tsx";
import { describeError } from "../../common/console/text/failures.ts";
import { ChatMessages } from "../client/chat-messages.ts";
import type { MessagePage } from "../history/model/schema.ts";
import { call, follow } from "./api.ts";
import { Bubble, type MessageActions } from "./message.tsx";

const RECONNECT_MS = 1000;

type Chat = Loaded<ChatMessages> & { readonly loadOlder: () => Promise<void> };

/** Loads the newest messages and follows their changes. If the stream ends, it starts again with a fresh page. */
export function useChat(person: string, conversation: string): Chat {
  const [, redraw] = useState({});
  const list = (cursor?: string): Promise<MessagePage> =>
    call("GET", "v1/people/-/messages", { query: { person, conversation, cursor } });
  const loaded = useLoad(async () => new ChatMessages(conversation, await list()), [person, conversation]);
  const { data: transcript } = loaded;
  // A browser opens only six connections to a host, so hidden tabs give theirs up.
  const isVisible = visibility.value === "visible";
  useEffect(() => {
    if (transcript === undefined || !isVisible) return undefined;
    const stop = new AbortController();
    const restart = async (): Promise<void> => {
      if (await pause(RECONNECT_MS, stop.signal)) loaded.reload();
    };
    void follow({ person, after: String(transcript.changed) }, stop.signal, (event) => {
      transcript.apply(event);
      redraw({});
    }).then(restart, restart);
    return () => stop.abort();
  }, [transcript, isVisible]);
  const loadOlder = async (): Promise<void> => {
    try {
      transcript?.addPage(await list(transcript.cursor));
      redraw({});
    } catch (error) {
      notify({ text: `Could not load older messages. ${describeError(failureOf(error))}` });
    }
  };
  return { ...loaded, loadOlder };
}

export function Messages({ chat, empty, ...actions }: { chat: Chat; empty: string } & MessageActions): VNode {
  const show = (transcript: ChatMessages): VNode => (
    <div class={actions.onChoice ? "chat customer" : "chat"} role="log" aria-label="Messages" tabIndex={0}>
      <div>
        {transcript.cursor !== undefined && <button onClick={() => void chat.loadOlder()}>Show older messages</button>}
        {transcript.messages.length === 0 && <p class="muted">{empty}</p>}
        {transcript.messages.map((each) => (
          <Bubble key={each.id} message={each} original={transcript.get(each.replyTo ?? "")} {...actions} />
        ))}
      </div>
    </div>
  );
  return <Loading loaded={chat} what="the messages" children={show} />;
}

/** `send` is repeated with the same id after a lost response, so that no message is sent twice. */
export function Composer(props: {
  label: string;
  action: string;
  draft: readonly [string, Dispatch<StateUpdater<string>>];
  send: (text: string, id: string) => Promise<unknown>;
  children?: ComponentChildren;
}): VNode {
  const [text, setText] = props.draft;
  const saving = useSave();
  const submit = async (): Promise<void> => {
    if (saving.isBusy || text.trim() === "") return;
    // The field is cleared at once, because the user may already be typing the next message.
    setText("");
    if ((await saving.run((id) => props.send(text, id))).state !== "saved") setText((next) => `${text} ${next}`.trim());
  };
  return (
    <Form class="composer" onSubmit={submit}>
      <Field label={props.label} value={text} onInput={setText} />
      {props.children}
      <Submit saving={saving}>{props.action}</Submit>
      <SaveNote saving={saving} done="sent" />
    </Form>
  );
}
