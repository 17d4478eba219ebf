import type { VNode } from "preact";
import { useMemo } from "preact/hooks";
import { useSave } from "../../common/console/requests/save.ts";
import { Tag } from "../../common/console/parts/state.tsx";
import { SaveNote } from "../../common/console/saving.tsx";
import { Time } from "../../common/console/time.tsx";
import { visible, visibleLines } from "../../common/console/text/bytes.ts";
import { notesOf, quoteOf, textOf } from "../history/client/describe.ts";
import type { Failure, Message } from "../history/model/schema.ts";
import { call } from "./api.ts";
import { Attachment, Link } from "./attachment.tsx";
import { authorText, explain, failureText, isOutgoing, readable } from "./text.ts";

export interface MessageActions {
  /** Lets the viewer press a message's buttons, as the customer. */
  readonly onChoice?: ((choice: { id: string; text: string }) => void) | undefined;
  readonly onTemplate?: (() => void) | undefined;
}

const TONES: Partial<Record<Message["status"], "good" | "warn" | "bad">> = { read: "good", failed: "bad" };
const URL_IN_TEXT = /(https?:\/\/[^\s<>"\\]*[^\s<>"\\.,;:!?)'])/;
/** The fields that a bubble renders specially. All other fields are described in words. */
const DRAWN = ["files", "location", "template", "reaction", "choice", "choices"] as const;

function Words({ text, isNote = false }: { text: string; isNote?: boolean }): VNode {
  const parts = useMemo(() => readable(text).split(URL_IN_TEXT), [text]);
  const linked = parts.map((part, at) => (at % 2 === 0 ? part : <Link url={part}>{part}</Link>));
  return <p dir="auto">{isNote ? <i>{linked}</i> : linked}</p>;
}

function Advice({ error, onTemplate }: { error: Failure } & MessageActions): VNode {
  const [title, advice] = explain(error.reason);
  return (
    <div class="failure small">
      <p>
        <b>{title}.</b> {error.mayHaveArrived ? "It may have arrived anyway, so ask before you send it again." : advice}
      </p>
      {(error.code ?? error.detail) !== undefined && <p class="muted">{failureText(error)}</p>}
      {error.reason === "window_closed" && onTemplate && <button onClick={onTemplate}>Send a template …</button>}
    </div>
  );
}

function Scheduled({ message: { person, id }, sendAt }: { message: Message; sendAt: string }): VNode {
  const saving = useSave();
  const cancel = (): void =>
    void saving.run(() => call("POST", "v1/people/-/messages/-/cancel", { query: { person, id } }));
  return (
    <div class="row wrap small">
      <b>
        Scheduled for <Time ms={Date.parse(sendAt)} />
      </b>
      <button onClick={cancel}>Cancel message</button>
      {saving.error && <SaveNote saving={saving} done="cancelled" />}
    </div>
  );
}

export function Bubble(props: { message: Message; original: Message | undefined } & MessageActions): VNode {
  const { message, original, onChoice, onTemplate } = props;
  const { direction, role, status, reaction, location: place, template, choice, error, sendAt } = message;
  const isScheduled = status === "accepted" && sendAt !== undefined;
  const side = isOutgoing(message) ? "out" : "in";
  const sender =
    message.senderName ??
    message.sender ??
    (direction === undefined && side === "in" ? undefined : authorText(message));
  const quoted = quoteOf(message, original);
  const quote = quoted === undefined ? "an earlier message" : <q dir="auto">{readable(quoted)}</q>;
  const text = textOf(message);
  const notes = useMemo(() => notesOf(message, DRAWN), [message]);
  return (
    <article class={`bubble ${role === "system" ? "system" : side}`}>
      {(message.replyTo ?? message.quote) !== undefined && (
        <blockquote>
          {reaction === undefined ? "Reply to" : "Reaction to"} {quote}
        </blockquote>
      )}
      {reaction !== undefined && <p>{reaction === "" ? <i>Removed the reaction</i> : readable(reaction)}</p>}
      {text && <Words text={text} />}
      {notes.map((note) => (
        <Words text={note.charAt(1).toUpperCase() + note.slice(2, -1)} isNote />
      ))}
      {message.files?.map((file) => (
        <Attachment person={message.person} file={file} />
      ))}
      {place && (
        <p>
          {readable([place.name, place.address, ""].filter((line) => line !== undefined).join("\n"))}
          <Link url={`https://www.openstreetmap.org/?mlat=${place.latitude}&mlon=${place.longitude}`}>
            Location {place.latitude}, {place.longitude}
          </Link>
        </p>
      )}
      {template && (
        <p>
          Template <code>{visible(`${template.name} (${template.language})`)}</code>{" "}
          {message.templateText === undefined && readable(Object.values(template.values ?? []).join(", "))}
        </p>
      )}
      {message.choices && (
        <div class="row wrap">
          {message.choices.map((each) =>
            each.url !== undefined ? (
              <Link url={each.url}>{readable(each.text)}</Link>
            ) : onChoice ? (
              <button onClick={() => onChoice(each)}>{readable(each.text)}</button>
            ) : (
              <Tag>{readable(each.text)}</Tag>
            ),
          )}
        </div>
      )}
      {error && error.reason !== "cancelled" && <Advice error={error} onTemplate={onTemplate} />}
      {isScheduled && <Scheduled message={message} sendAt={sendAt} />}
      <div class="row wrap muted small">
        <bdi>{readable((role === "system" ? "Notice" : (sender ?? role)) ?? "")}</bdi>
        {message.senderUsername !== undefined && <bdi>@{readable(message.senderUsername)}</bdi>}
        <Time ms={Date.parse(message.time)} />
        {message.edited !== undefined && <span>edited</span>}
        {choice !== undefined && <code>choice: {visible(choice)}</code>}
        {(["content", "native"] as const).map(
          (field) =>
            message[field] !== undefined && (
              <details>
                <summary>{field === "native" ? "Native content" : "Structured content"}</summary>
                <pre>{visibleLines(JSON.stringify(message[field], null, 2))}</pre>
              </details>
            ),
        )}
        {message.campaign !== undefined && <span>Campaign {visible(message.campaign)}</span>}
        {status !== "complete" && status !== "received" && !isScheduled && (
          <Tag tone={TONES[status] ?? "idle"}>{error?.reason === "cancelled" ? "cancelled" : status}</Tag>
        )}
      </div>
    </article>
  );
}
