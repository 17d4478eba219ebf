import { computed } from "@preact/signals";
import type { VNode } from "preact";
import { useEffect, useState } from "preact/hooks";
import type { ChatMessage, MessageFile } from "../client/browser.ts";
import { Link, MessageText } from "../message-text/message-text.tsx";
import { Icon } from "./icon.tsx";
import { session } from "./page.ts";
import { isRejected } from "./session.ts";
import { locale, say } from "./settings.ts";

const { chat, isOffline, loadedAt, messages, notice } = session;
const times = computed(() => new Intl.DateTimeFormat(locale.value, { dateStyle: "medium", timeStyle: "short" }));
/** A message shows its time if at least this long has passed since the previous one. */
const PAUSE_MS = 15 * 60_000;

export const reportFailure = (): void => void (notice.value = ["failed"]);

export const Dots = (): VNode => <div class="dots" role="img" aria-label={say("writing")} children="•••" />;

function Attachment({ file }: { file: MessageFile }): VNode {
  const [src, setSrc] = useState("");
  const name = file.name ?? say("file");
  useEffect(() => {
    if (/^image\/(png|jpeg|gif|webp|avif)/.test(file.type ?? ""))
      chat.value?.fileUrl(file).then(setSrc, () => setSrc(""));
  }, [file.id, chat.value, isOffline.value]);
  const save = (href: string): void => Object.assign(document.createElement("a"), { href, download: name }).click();
  const picture = src !== "" && <img src={src} alt={name} referrerpolicy="no-referrer" onError={() => setSrc("")} />;
  if (file.url !== undefined) return <Link url={file.url} hasRelativeLinks children={picture || name} />;
  return (
    <button class={picture ? "" : "chip"} onClick={() => void chat.value?.fileUrl(file).then(save, reportFailure)}>
      {picture || [<Icon name="file" />, <bdi>{name}</bdi>]}
    </button>
  );
}

function Choices({ message: { id: replyTo, choices = [] } }: { message: ChatMessage }): VNode {
  const isAnswered = messages.value.some((each) => each.replyTo === replyTo && each.choice !== undefined);
  const buttons = choices.map(({ id, text, url }) => {
    const pick = isAnswered ? undefined : (): void => session.send({ text, choice: id, replyTo });
    if (url !== undefined) return <Link url={url} hasRelativeLinks children={text} />;
    return <button dir="auto" aria-disabled={isAnswered} onClick={pick} children={text} />;
  });
  return <div class="choices">{buttons}</div>;
}

/** Renders a message. Only new, finished answers join the log's live region, so screen readers announce each once. */
export function Message({ message, before }: { message: ChatMessage; before: ChatMessage | undefined }): VNode {
  const { id, role, sender, status, text, format, files, location: place, time, problem } = message;
  const isOwn = role === "user";
  const isNews = !isOwn && status !== "open" && message.changed > loadedAt.value;
  const isAfterPause = !(Date.parse(time) - Date.parse(before?.time ?? "") < PAUSE_MS);
  const isNamed = !isOwn && sender !== undefined && (isAfterPause || sender !== before?.sender);
  const map = place && `https://www.openstreetmap.org/?mlat=${place.latitude}&mlon=${place.longitude}`;
  return (
    <article class={`${isOwn ? "own" : "answer"} ${status}`} aria-live={isNews ? undefined : "off"}>
      {isAfterPause && (
        <time dateTime={time} dir="auto" aria-hidden={isNews} children={times.value.format(new Date(time))} />
      )}
      <bdi class={isNamed ? "note" : "unseen"}>{isOwn ? say("you") : (sender ?? say("title"))}</bdi>
      {(Boolean(text) || status === "open" || map) && (
        <div class="bubble">
          {text && <MessageText text={text} format={format} hasRelativeLinks />}
          {map && <p dir="auto" children={<Link url={map}>{place.name ?? place.address ?? say("location")}</Link>} />}
          {status === "open" && <Dots />}
        </div>
      )}
      {files?.map((file) => (
        <Attachment file={file} />
      ))}
      {status === "complete" && message.choices && <Choices message={message} />}
      {status === "interrupted" && <bdi class="note problem">{say("interrupted")}</bdi>}
      {message.position === 0 && !isRejected(message) && <bdi class="note">{say("sending")}</bdi>}
      {isRejected(message) && <bdi class="note problem" role="alert" children={say("rejected")} />}
      {problem && (
        <div class="choices">
          <button onClick={() => void chat.value?.retry(id)}>{say("retry")}</button>
          <button onClick={() => session.takeBack(id)}>{say("edit")}</button>
        </div>
      )}
    </article>
  );
}
