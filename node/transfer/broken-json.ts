/** Finds imported values that should be JSON but are not. They are still written, so that exports round-trip. */
import { isJson, isJsonDocument, isJsonType } from "../../common/text/json-text.ts";
import { textOf } from "../../common/text/utf8.ts";
import { type InputEntry, type Locate, quote, warningFor } from "./entry.ts";

/** Finding a line scans the input, so only this many keys get their own warning. */
const LOCATED_MAX = 10;

/** Without a content type, a value should be JSON if it begins like JSON and replaces a JSON object or array. */
export function isBrokenJson(value: Uint8Array, contentType: string | undefined, stored?: Uint8Array): boolean {
  if (isJsonType(contentType)) return !isJson(textOf(value) ?? "");
  if (contentType !== undefined || stored === undefined) return false;
  const text = textOf(value) ?? "";
  return /^\s*[[{]/.test(text) && !isJson(text) && isJsonDocument(textOf(stored) ?? "");
}

/** The warnings do not quote the values, which may be secrets. */
export function brokenJsonWarnings(entries: readonly InputEntry[], locate: Locate): string[] {
  const effect = "so programs that read it as JSON will fail or skip it. Correct it, and import again";
  const others = entries.slice(LOCATED_MAX).map(({ key }) => key);
  return [
    ...entries
      .slice(0, LOCATED_MAX)
      .map(({ key, at }) => `${locate(at)}: the value of ${quote(key)} is not valid JSON, ${effect}`),
    ...warningFor(others, (keys) => `The JSON of another ${keys} is not valid either`),
  ];
}
