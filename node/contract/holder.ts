/**
 * The label of a lock's holder is a parameter of its key's content type. That keeps the value empty, as etcd's clients
 * and programs written for earlier releases expect.
 */
const PREFIX = "application/vnd.concord.lock;holder=";

/** In base64, a label of this length still fits in a content type. */
export const HOLDER_BYTES_MAX = 160;

export const holderContentType = (label: string): string => PREFIX + Buffer.from(label).toString("base64url");

export function holderOf(contentType = ""): string | undefined {
  if (!contentType.startsWith(PREFIX)) return undefined;
  return Buffer.from(contentType.slice(PREFIX.length), "base64url").toString();
}
