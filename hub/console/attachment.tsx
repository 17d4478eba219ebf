import type { ComponentChildren, VNode } from "preact";
import { useEffect, useRef, useState } from "preact/hooks";
import { failureOf } from "../../common/console/requests/api.ts";
import { download } from "../../common/console/parts/download.ts";
import { notify } from "../../common/console/parts/notices.tsx";
import { visible } from "../../common/console/text/bytes.ts";
import { describeError } from "../../common/console/text/failures.ts";
import { size } from "../../common/console/text/numbers.ts";
import type { MessageFile } from "../history/model/schema.ts";
import { request } from "./api.ts";

/** None of these types can run a script, even in a tab of its own. SVG can, so it is only downloaded. */
const PLAYABLE = /^(image\/(jpeg|png|webp|gif)|audio\/(ogg|mpeg|mp4|aac|wav|webm)|video\/(mp4|webm))(?=;|$)/;
/** This is WhatsApp's limit for audio and video. */
const PREVIEW_BYTES = 16 * 1024 ** 2;

/** Renders plain text unless the URL is http or https. */
export function Link({ url, children }: { url: string; children: ComponentChildren }): VNode {
  if (!/^https?:\/\//i.test(url)) return <span>{children}</span>;
  return (
    <a href={url} title={visible(url)} target="_blank" rel="noreferrer">
      {children}
    </a>
  );
}

export function Attachment({ person, file }: { person: string; file: MessageFile }): VNode {
  const { id, url, bytes, pending, error } = file;
  const name = visible(file.name ?? url ?? "File");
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
      {id === undefined ? <Link url={url ?? ""}>{name}</Link> : <button onClick={save}>Download {name}</button>}{" "}
      <small class="muted">{pending === true ? "downloading" : bytes !== undefined && size(bytes)}</small>{" "}
      {error !== undefined && <small class="invalid">{visible(error)}</small>}
    </div>
  );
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
  const Player = type.startsWith("audio/") ? "audio" : "video";
  const shown = type.startsWith("image/") ? (
    <img src={src} alt={name} onError={onError} />
  ) : (
    <Player src={src} aria-label={name} controls onError={onError} />
  );
  return <div ref={element} class={`preview ${type.slice(0, 5)}`} children={src !== undefined && shown} />;
}
