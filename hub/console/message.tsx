import type { ComponentChildren, VNode } from "preact";
import { useMemo } from "preact/hooks";
import { failureOf } from "../../common/console/requests/api.ts";
import { download } from "../../common/console/parts/download.ts";
import { notify } from "../../common/console/parts/notices.tsx";
import { Tag } from "../../common/console/parts/state.tsx";
import { Time } from "../../common/console/time.tsx";
import { visible, visibleLines } from "../../common/console/text/bytes.ts";
import { describeError } from "../../common/console/text/failures.ts";
import { size } from "../../common/console/text/numbers.ts";
import type { Failure, Message, MessageFile } from "../history/model/schema.ts";
import { request } from "./api.ts";

export type OnChoice = ((choice: { id: string; text: string }) => void) | undefined;

const TONES: Partial<Record<Message["status"], "good" | "warn" | "bad">> = { read: "good", failed: "bad" };
const URL_IN_TEXT = /(https?:\/\/[^\s<>"\\]*[^\s<>"\\.,;:!?)'])/;

/** Escapes control characters and bidi overrides, but keeps the marks that right-to-left text and flags need. */
const readable = (text: string): string =>
  text.replaceAll("\r\n", "\n").replace(/[^\u200e\u200f\u061c\u{e0020}-\u{e007f}]+/gu, visibleLines);

/** Renders plain text unless the URL is http or https. */
function Link({ url, children }: { url: string; children: ComponentChildren }): VNode {
  if (!/^https?:\/\//i.test(url)) return <span>{children}</span>;
  return (
    <a href={url} title={visible(url)} target="_blank" rel="noreferrer">
      {children}
    </a>
  );
}

export const failureText = ({ reason, code, detail }: Failure): string =>
  visible(`${reason}${code === undefined ? "" : ` (${code})`}${detail === undefined ? "" : `: ${detail}`}`);

/** Describes a message in one line. */
export const summary = ({ text, reaction, template, files, location }: Message): string =>
  readable(text ?? reaction ?? template?.name ?? files?.[0]?.name ?? (location ? "Location" : "No text"));

function Attachment({ person, file }: { person: string; file: MessageFile }): VNode {
  const { id, url, bytes, pending, error } = file;
  const name = visible(file.name ?? url ?? "File");
  const save = (): void =>
    void request("GET", "v1/people/-/files/-", { query: { person, id } })
      .then(async (response) => download(name, [await response.blob()]))
      .catch((thrown: unknown) => notify({ text: `Could not download ${name}. ${describeError(failureOf(thrown))}` }));
  return (
    <p>
      {id === undefined ? <Link url={url ?? ""}>{name}</Link> : <button onClick={save}>Download {name}</button>}{" "}
      <small class="muted">{pending === true ? "downloading" : bytes !== undefined && size(bytes)}</small>{" "}
      {error !== undefined && <small class="invalid">{visible(error)}</small>}
    </p>
  );
}

export function Bubble(props: { message: Message; original: Message | undefined; onChoice: OnChoice }): VNode {
  const { message, original, onChoice } = props;
  const { direction, role, status, text, reaction, location: place, template, choice, error } = message;
  const side = direction ?? (role === "assistant" ? "out" : "in");
  const sender = message.senderName ?? message.sender ?? (direction && (side === "in" ? "Customer" : "Application"));
  const quoted = message.quote?.text ? { ...message, text: message.quote.text } : original;
  const quote = quoted && quoted.status !== "deleted" ? <q dir="auto">{summary(quoted)}</q> : "an earlier message";
  const parts = useMemo(() => readable(text ?? "").split(URL_IN_TEXT), [text]);
  return (
    <article class={`bubble ${role === "system" ? "system" : side}`}>
      {(message.replyTo ?? message.quote) !== undefined && (
        <blockquote>
          {reaction === undefined ? "Reply to" : "Reaction to"} {quote}
        </blockquote>
      )}
      {reaction !== undefined && <p>{reaction === "" ? <i>Removed the reaction</i> : readable(reaction)}</p>}
      {text && <p dir="auto">{parts.map((part, at) => (at % 2 === 0 ? part : <Link url={part}>{part}</Link>))}</p>}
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
          {readable(Object.values(template.values ?? []).join(", "))}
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
      {(["content", "native"] as const).map(
        (field) =>
          message[field] !== undefined && (
            <details>
              <summary>{field === "native" ? "Native content" : "Structured content"}</summary>
              <pre>{visibleLines(JSON.stringify(message[field], null, 2))}</pre>
            </details>
          ),
      )}
      {error && <p class="invalid small">{failureText(error)}</p>}
      <div class="row wrap muted small">
        <bdi>{readable((role === "system" ? "Notice" : (sender ?? role)) ?? "")}</bdi>
        {message.senderUsername !== undefined && <bdi>@{readable(message.senderUsername)}</bdi>}
        <Time ms={Date.parse(message.time)} />
        {message.edited !== undefined && <span>edited</span>}
        {choice !== undefined && <code>choice: {visible(choice)}</code>}
        {status !== "complete" && status !== "received" && <Tag tone={TONES[status] ?? "idle"}>{status}</Tag>}
      </div>
    </article>
  );
}
