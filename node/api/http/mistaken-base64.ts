import { isUtf8 } from "node:buffer";

const BASE64_FIELDS: ReadonlySet<string> = new Set(["key", "value", "rangeEnd"]);
/** Matches words, numbers and slashes. The base64 of random bytes mixes capitals in, so it seldom matches. */
const WORDS = /^(?:[a-z0-9/]|[A-Z](?=[a-z]{2})){4,256}$/;

/**
 * Returns a warning for the first base64 field of a body that was probably meant as text. `"key": "user"` is valid
 * base64 for three binary bytes, so it cannot be rejected.
 */
export function mistakenBase64(body: unknown): string | undefined {
  if (typeof body !== "object" || body === null) return undefined;
  for (const [name, part] of Array.isArray(body) ? body.entries() : Object.entries(body)) {
    const warning = typeof part === "string" ? warningFor(String(name), part) : mistakenBase64(part);
    if (warning !== undefined) return warning;
  }
  return undefined;
}

/** It does not quote the text, which may be a secret. */
function warningFor(name: string, text: string): string | undefined {
  if (!BASE64_FIELDS.has(name) || !WORDS.test(text) || isUtf8(Buffer.from(text, "base64"))) return undefined;
  return `The field ${name} looks like plain text but was decoded as base64. To send text, use ${name}Text`;
}
