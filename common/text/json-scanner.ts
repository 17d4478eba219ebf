import { invalidArgument } from "../errors.ts";

// The steps that the scanners of request bodies share. Each API has its own loop, because it has its own limits and
// errors.

/** The bytes that structure JSON. */
export const JSON_BYTE = {
  quote: 0x22,
  backslash: 0x5c,
  comma: 0x2c,
  colon: 0x3a,
  openBrace: 0x7b,
  closeBrace: 0x7d,
  openBracket: 0x5b,
  closeBracket: 0x5d,
} as const;

/**
 * Returns the position of the quote that closes a string, or the length of the text if there is none.
 *
 * @param from - the position after the opening quote
 */
export function closingQuote(text: string, from: number): number {
  for (let quote = text.indexOf('"', from); quote >= 0; quote = text.indexOf('"', quote + 1)) {
    let before = quote;
    while (text[before - 1] === "\\") before--;
    if ((quote - before) % 2 === 0) return quote;
  }
  return text.length;
}

/** Like `closingQuote`, for UTF-8. The result exceeds the length if the last byte starts an escape. */
export function closingQuoteInBytes(bytes: Uint8Array, from: number): number {
  let at = from;
  while (at < bytes.length && bytes[at] !== JSON_BYTE.quote) at += bytes[at] === JSON_BYTE.backslash ? 2 : 1;
  return at;
}

/**
 * Returns a decoded string of a body if UTF-8 can represent it.
 *
 * @throws ConcordError `CONCORD_INVALID_ARGUMENT`
 */
export function wellFormed(string: string, position: number): string {
  if (string.isWellFormed()) return string;
  throw invalidArgument(`The body contains an unpaired surrogate in the string at position ${position}`);
}
