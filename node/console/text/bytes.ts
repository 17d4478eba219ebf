/** Keys and values are bytes that other people chose. Here they become text that shows what is there. */
import { fromBase64, toBase64 } from "../../client/store/base64.ts";
import { compareBytes, joinBytes, startsWith } from "../../client/store/bytes.ts";
import { textOf } from "../../text/utf8.ts";

export { compareBytes, joinBytes, startsWith, textOf };

const encoder = new TextEncoder();
const BASE64 = "base64:";
/** What would be invisible, or would reorder the text around it. */
const HIDDEN = /[\p{Cc}\p{Cf}\p{Zl}\p{Zp}]/gu;
/** In values, tabs and line ends are layout, and joiners belong to emoji and to several scripts. */
const HIDDEN_IN_LINES = /(?![\t\n\u200c\u200d])[\p{Cc}\p{Cf}\p{Zl}\p{Zp}]/gu;

export const NO_BYTES: Uint8Array = new Uint8Array(0);

export const utf8 = (text: string): Uint8Array => encoder.encode(text);

const escaped = (text: string): string =>
  text.replace(/[^]/g, (unit) => `\\u${unit.charCodeAt(0).toString(16).padStart(4, "0")}`);

/** A name or a message of somebody else, on one line. */
export const visible = (text: string): string => text.replace(HIDDEN, escaped);

/** A value of somebody else, with its lines. */
export const visibleLines = (text: string): string => text.replace(HIDDEN_IN_LINES, escaped);

/** A key, for reading. */
export function formatKey(key: Uint8Array): string {
  const text = textOf(key);
  return text === undefined ? BASE64 + toBase64(key) : visible(text);
}

/** A key for an input field: `typedKey` gives exactly its bytes back. */
export function editableKey(key: Uint8Array): string {
  const text = textOf(key);
  return text === undefined || text.startsWith(BASE64) || visible(text) !== text ? BASE64 + toBase64(key) : text;
}

/** The key that somebody means by this input. */
export function typedKey(text: string): Uint8Array {
  return (text.startsWith(BASE64) ? fromBase64(text.slice(BASE64.length)) : undefined) ?? utf8(text);
}

/** Slashes stay, so that the address of a key reads like the key. Equal bytes give equal text, so it serves as an id too. */
export function percentEncoded(bytes: Uint8Array): string {
  return Array.from(bytes, (byte) => {
    const letter = String.fromCharCode(byte);
    return /[\w./~:@-]/.test(letter) ? letter : `%${byte.toString(16).toUpperCase().padStart(2, "0")}`;
  }).join("");
}

/** Takes what people type into the address bar too: a stray `%` stands for itself. */
export function percentDecoded(text: string): Uint8Array {
  const parts = text.split(/%([\da-f]{2})/i);
  return Uint8Array.from(parts.flatMap((part, at) => (at % 2 === 1 ? parseInt(part, 16) : [...utf8(part)])));
}

/** The first key that follows this one. */
export const keyAfter = (key: Uint8Array): Uint8Array => joinBytes(key, Uint8Array.of(0));
