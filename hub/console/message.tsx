import type { VNode } from "preact";
import { useMemo } from "preact/hooks";
import { useSave } from "../../common/console/requests/save.ts";
import { Tag } from "../../common/console/parts/state.tsx";
import { SaveNote } from "../../common/console/saving.tsx";
import { Time } from "../../common/console/time.tsx";
import { visible, visibleLines } from "../../common/console/text/bytes.ts";
import { filesOf, notesOf, quoteOf, textOf } from "../history/client/describe.ts";
import type { Failure, Message } from "../history/model/schema.ts";
import { Link, MessageText } from "../message-text/message-text.tsx";
import { call } from "./api.ts";
import { Attachment } from "./attachment.tsx";
import { formatOf, plain } from "./summary.ts";
import { authorText, explain, failureText, isOutgoing, readable } from "./text.ts";

export interface MessageActions {
  /** Lets the viewer press a message's buttons, as the customer. */
  readonly onChoice?: ((choice: { id: string; text: string }) => void) | undefined;
  readonly onTemplate?: (() => void) | undefined;
  readonly mayCancel?: boolean;
}

const TONES: Partial<Record<Message["status"], "good" | "warn" | "bad">> = { read: "good", failed: "bad" };
/** The fields that a bubble renders specially. All other fields are described in words. */
const DRAWN = ["files", "location", "template", "reaction", "choice", "choices", "links"] as const;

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

function Scheduled({
  message: { person, id },
  sendAt,
  mayCancel = true,
}: { message: Message; sendAt: string } & MessageActions): VNode {
  const saving = useSave();
  const cancel = (): void =>
    void saving.run(() => call("POST", "v1/people/-/messages/-/cancel", { query: { person, id } }));
  return (
    <div class="row wrap small">
      <b>
        Scheduled for <Time ms={Date.parse(sendAt)} />
      </b>
      {mayCancel && <button onClick={cancel}>Cancel message</button>}
      {saving.error && <SaveNote saving={saving} done="cancelled" />}
    </div>
  );
}

export function Bubble(
  props: { message: Message; original: Message | undefined; isFound: boolean } & MessageActions,
): VNode {
  const { message, original, isFound, onChoice, onTemplate } = props;
  const { direction, role, status, reaction, location: place, template, choice, error, sendAt, links = [] } = message;
  const isScheduled = status === "accepted" && sendAt !== undefined;
  const side = isOutgoing(message) ? "out" : "in";
  const sender =
    message.senderName ??
    message.sender ??
    (direction === undefined && side === "in" ? undefined : authorText(message));
  const quoted = quoteOf(message, original && plain(original));
  const quote = quoted === undefined ? "an earlier message" : <q dir="auto">{readable(quoted)}</q>;
  const text = textOf(message);
  const notes = useMemo(() => notesOf(message, DRAWN), [message]);
  return (
    <article
      class={`bubble ${role === "system" ? "system" : side}${isFound ? " found" : ""}`}
      tabIndex={isFound ? -1 : undefined}
      data-position={message.position}
    >
      {(message.replyTo ?? message.quote) !== undefined && (
        <blockquote>
          {reaction === undefined ? "Reply to" : "Reaction to"} {quote}
        </blockquote>
      )}
      {reaction !== undefined && <p>{reaction === "" ? <i>Removed the reaction</i> : readable(reaction)}</p>}
      {text && <MessageText text={text} format={formatOf(message)} escape={readable} />}
      {notes.map((note) => (
        <div
          class="described"
          children={<MessageText text={note.charAt(1).toUpperCase() + note.slice(2, -1)} escape={readable} />}
        />
      ))}
      {filesOf(message)
        .filter(({ url }) => !links.some((link) => url !== undefined && link.url === url))
        .map((file) => (
          <Attachment message={message} file={file} />
        ))}
      {links.map(({ type, title, id, url = "" }) => (
        <p class="described" dir="auto">
          <Link
            url={url}
            escape={visible}
            children={readable([`Refers to the ${type}`, title, id].filter(Boolean).join(", "))}
          />
        </p>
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
              <Link url={each.url} escape={visible} children={readable(each.text)} />
            ) : onChoice ? (
              <button onClick={() => onChoice(each)}>{readable(each.text)}</button>
            ) : (
              <Tag>{readable(each.text)}</Tag>
            ),
          )}
        </div>
      )}
      {error && error.reason !== "cancelled" && <Advice error={error} onTemplate={onTemplate} />}
      {isScheduled && <Scheduled {...props} sendAt={sendAt} />}
      <div class="row wrap muted small">
        <bdi>{readable((role === "system" ? "Notice" : (sender ?? role)) ?? "")}</bdi>
        {sender !== "Bot" && authorText(message) === "Bot" && <Tag>Bot</Tag>}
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
