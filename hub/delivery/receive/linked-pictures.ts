import type { Message } from "../../history/internal.ts";
import type { Context } from "../context.ts";
import { openLink } from "./file-fetch.ts";

// Loads the pictures that a channel forbids the hub to store. They are only in memory, for one context.

/** The formats that the common models accept. */
const PICTURE_TYPE = /^image\/(jpeg|png|gif|webp)(?= ?;|$)/i;

export const pictureTypeOf = (type = ""): string | undefined => PICTURE_TYPE.exec(type)?.[0].toLowerCase();

/** Returns the links of a received message that may be pictures at its channel. A story or a post has no type. */
export function pictureLinksOf({ accounts }: Context, message: Message): string[] {
  const { status, files = [], links = [] } = message;
  const account = status === "received" ? accounts.find(message.conversation) : undefined;
  const linked = files.filter(({ id, type = "image/*" }) => id === undefined && type.startsWith("image/"));
  const urls = [...linked, ...links.filter(({ type }) => type === "story")].flatMap(({ url }) => url ?? []);
  return [...new Set(urls)].filter((url) => account?.connector.isOwnFile?.(url, account) === true);
}

/** Returns undefined if the link has expired, is too slow, or leads to anything but a picture of at most this size. */
export async function fetchPicture(
  { http }: Context,
  { person }: Message,
  url: string,
  mostBytes: number,
  signal: AbortSignal,
): Promise<{ type: string; content: Buffer } | undefined> {
  const response = await openLink(http, { method: "GET", url }, { signal, onBehalfOf: person }).catch(() => undefined);
  try {
    const type = pictureTypeOf(response?.headers["content-type"]);
    if (response?.status !== 200 || type === undefined) return undefined;
    const chunks: Uint8Array[] = [];
    let bytes = 0;
    for await (const chunk of response.body) {
      if ((bytes += chunk.length) > mostBytes) return undefined;
      chunks.push(chunk);
    }
    return bytes === 0 ? undefined : { type, content: Buffer.concat(chunks) };
  } catch {
    return undefined;
  } finally {
    response?.discard();
  }
}
