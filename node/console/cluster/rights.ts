/** What the permissions of a caller allow. Members decide; this only spares people the buttons that they would refuse. */
import { fromBase64 } from "../../client/store/base64.ts";
import { keyRange, type Selection } from "../../client/store/operations.ts";
import { prefixRange } from "../../client/store/prefix-range.ts";
import type { Caller, Capability, Permission, Verb } from "../../contract/access.ts";
import type { KeyRange } from "../../contract/wire/types.ts";
import { behind, compareBytes, NO_BYTES, utf8 } from "../text/bytes.ts";

/** A capability, or a verb on keys. A verb without keys asks whether there are any that it is allowed on. */
export type Question = readonly [action: Capability] | readonly [action: Verb, keys?: Selection];

/** From `start` up to, and without, `end`. Undefined: it has no end. */
interface Span {
  readonly start: Uint8Array;
  readonly end: Uint8Array | undefined;
}

export function allows(caller: Caller, ...[action, keys]: Question): boolean {
  const { withoutAuth } = caller;
  if (action !== "read" && action !== "write" && action !== "delete")
    return (withoutAuth ?? caller).capabilities.includes(action);
  if (withoutAuth !== undefined) return withoutAuth.keys;
  const granted = caller.permissions.filter(({ verbs }) => verbs.includes(action)).map(rangeOf);
  return keys === undefined ? granted.length > 0 : covers(granted.map(spanOf), spanOf(keyRange(keys)));
}

export function rangeOf({ key, keyText, rangeEnd, rangeEndText, prefix }: Permission): KeyRange {
  const bytes = (text: string | undefined, base64 = ""): Uint8Array =>
    text === undefined ? (fromBase64(base64) ?? NO_BYTES) : utf8(text);
  const start = bytes(keyText, key);
  return prefix === true ? prefixRange(start) : { key: start, rangeEnd: bytes(rangeEndText, rangeEnd) };
}

function spanOf({ key, rangeEnd }: KeyRange): Span {
  if (rangeEnd.length === 0) return { start: key, end: behind(key) };
  return { start: key, end: rangeEnd.length === 1 && rangeEnd[0] === 0 ? undefined : rangeEnd };
}

/** Several permissions that touch each other allow a range together. */
function covers(granted: readonly Span[], wanted: Span): boolean {
  let reached = wanted.start;
  for (const { start, end } of granted.toSorted((a, b) => compareBytes(a.start, b.start))) {
    if (compareBytes(start, reached) > 0) return false;
    if (end === undefined) return true;
    if (compareBytes(end, reached) > 0) reached = end;
    if (wanted.end !== undefined && compareBytes(reached, wanted.end) >= 0) return true;
  }
  return false;
}
