import type { Bytes } from "../contract/operations.ts";
import { compareBytes, EMPTY } from "./key-range.ts";

/** Longest content type of a value, characters. Its length takes one byte in tables and pages. */
export const CONTENT_TYPE_MAX = 255;

/** Returns whether the text is printable ASCII within the limit. Its meaning is up to the clients. */
export function isContentType(text: string): boolean {
  return text.length <= CONTENT_TYPE_MAX && PRINTABLE.test(text);
}

/** Empty for none. */
export function contentTypeBytes(text: string | undefined): Bytes {
  if (text === undefined) return EMPTY;
  const bytes = new Uint8Array(text.length);
  for (let i = 0; i < text.length; i += 1) bytes[i] = text.charCodeAt(i);
  return bytes;
}

/** Decodes content types. It remembers the last one, because most rows have the same. */
export class ContentTypes {
  #bytes = EMPTY;
  #text = "";

  /** @param bytes - must not change afterwards */
  textOf(bytes: Bytes): string {
    if (compareBytes(bytes, this.#bytes) !== 0) [this.#bytes, this.#text] = [bytes, String.fromCharCode(...bytes)];
    return this.#text;
  }
}

const PRINTABLE = /^[\x20-\x7e]+$/;
