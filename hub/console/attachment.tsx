import type { VNode } from "preact";
import { useEffect, useRef, useState } from "preact/hooks";
import { failureOf } from "../../common/console/requests/api.ts";
import { download } from "../../common/console/parts/download.ts";
import { notify } from "../../common/console/parts/notices.tsx";
import { visible } from "../../common/console/text/bytes.ts";
import { describeError } from "../../common/console/text/failures.ts";
import { size } from "../../common/console/text/numbers.ts";
import { MEDIA_DOMAINS } from "../api/about.ts";
import type { Message, MessageFile } from "../history/model/schema.ts";
import { Link } from "../message-text/message-text.tsx";
import { request } from "./api.ts";

/** None of these types can run a script, even in a tab of its own. SVG can, so it is only downloaded. */
const PLAYABLE = /^(image\/(jpeg|png|webp|gif)|audio\/(ogg|mpeg|mp4|aac|wav|webm)|video\/(mp4|webm))(?=;|$)/;
/** This is WhatsApp's limit for audio and video. */
const PREVIEW_BYTES = 16 * 1024 ** 2;

const KINDS: Partial<Record<string, string>> = { image: "Photo", audio: "Audio", video: "Video" };

export function Attachment({ message, file }: { message: Message; file: MessageFile }): VNode {
  const { id, url, bytes, pending, error } = file;
  const { person } = message;
  if (id === undefined && url !== undefined && pending !== true)
    return <LinkedFile {...file} url={url} isFromChannel={message.account !== undefined} />;
  const name = visible(file.name ?? "File");
  const type = id === undefined || (bytes ?? 0) > PREVIEW_BYTES ? undefined : PLAYABLE.exec(file.type ?? "")?.[0];
  const load = async (): Promise<Blob> =>
    (await request("GET", "v1/people/-/files/-", { query: { person, id } })).blob();
  const save = (): void =>
    void load()
      .then((content) => download(name, [content]))
      .catch((thrown: unknown) => notify({ text: `Could not download ${name}. ${describeError(failureOf(thrown))}` }));
  return (
    <div class="attachment">
      {type !== undefined && <Preview key={id} name={name} type={type} load={load} />}
      {id === undefined ? name : <button onClick={save}>Download {name}</button>}{" "}
      <small class="muted">{pending === true ? "downloading" : bytes !== undefined && size(bytes)}</small>{" "}
      {error !== undefined && <small class="invalid">{visible(error)}</small>}
    </div>
  );
}

/** Only Meta's files are shown in place. Loading any other link would tell its sender when and where it was seen. */
function LinkedFile(props: MessageFile & { url: string; isFromChannel: boolean }): VNode {
  const { url, name, type = "", error, isFromChannel } = props;
  const [hasFailed, setFailed] = useState(false);
  const { host = "", protocol } = URL.canParse(url) ? new URL(url) : {};
  const kind = KINDS[type.split("/")[0] ?? ""];
  const isShown =
    isFromChannel &&
    protocol === "https:" &&
    kind !== undefined &&
    MEDIA_DOMAINS.some((each) => host.endsWith(`.${each}`));
  return (
    <div class="attachment">
      {isShown && !hasFailed && (
        <div
          class={`preview ${type.slice(0, 5)}`}
          children={<Media name={kind} type={type} src={url} onError={() => setFailed(true)} />}
        />
      )}
      {hasFailed && (
        <p class="muted">
          Meta no longer provides this file, or the browser has blocked it. Ask the person to send it again.
        </p>
      )}
      <Link
        url={url}
        escape={visible}
        children={visible(name ?? (host === "" ? url : `${kind ?? "File"} at ${host}`))}
      />{" "}
      {error !== undefined && <small class="invalid">{visible(error)}</small>}
    </div>
  );
}

function Media({ name, type, src, onError }: { name: string; type: string; src: string; onError: () => void }): VNode {
  const Player = type.startsWith("audio/") ? "audio" : "video";
  if (type.startsWith("image/")) return <img loading="lazy" src={src} alt={name} onError={onError} />;
  return <Player src={src} aria-label={name} controls preload="metadata" onError={onError} />;
}

/** Loads a file when it scrolls into view. An element cannot send the token, so it gets the content as a blob. */
function Preview({ name, type, load }: { name: string; type: string; load: () => Promise<Blob> }): VNode | null {
  const element = useRef<HTMLDivElement>(null);
  const [content, setContent] = useState<Blob>();
  const [src, setSrc] = useState<string>();
  const [hasFailed, setFailed] = useState(false);
  const onError = (): void => setFailed(true);
  useEffect(() => {
    const observer = new IntersectionObserver((entries) => {
      if (!entries.some(({ isIntersecting }) => isIntersecting)) return;
      observer.disconnect();
      load().then(setContent, onError);
    });
    if (element.current) observer.observe(element.current);
    return () => observer.disconnect();
  }, []);
  useEffect(() => {
    const url = content && URL.createObjectURL(new Blob([content], { type }));
    setSrc(url);
    return () => URL.revokeObjectURL(url ?? "");
  }, [content]);
  if (hasFailed) return null;
  const shown = src !== undefined && <Media {...{ name, type, src, onError }} />;
  return <div ref={element} class={`preview ${type.slice(0, 5)}`} children={shown} />;
}
