/**
 * An entry of an index is a term, two zero bytes, and the key of a row. A term is the beginning of an encoded scalar,
 * with 255 after each zero byte. So entries are ordered by their scalars, and those of one scalar by their keys.
 */
import type { Bytes } from "../../contract/operations.ts";
import { EMPTY } from "../../machine/key-range.ts";
import type { ByteArena } from "../../machine/tables/byte-arena.ts";
import type { Span } from "../../machine/tables/slot-walk.ts";
import { type Encoded, type Interval, only } from "../../query/order.ts";
import type { Found } from "../../query/path-scanner.ts";

/** Longer scalars with a common prefix share a term. Testing each row distinguishes them. */
const SCALAR_BYTES_MAX = 256;
/** Limit on the entries of one row, assuming the longest scalars: about 900 entries for a short key. */
const ROW_BYTES_MAX = 256 * 1024;

/** Term for rows whose scalars are unknown or too many. Every lookup includes them as candidates. */
export const UNEVALUATED: Encoded = "";

export function termsOf({ scalars, isIncomplete }: Found, key: Bytes): readonly Encoded[] {
  return isIncomplete || scalars.length * (SCALAR_BYTES_MAX + key.length) > ROW_BYTES_MAX ? [UNEVALUATED] : scalars;
}

export function entryOf(scalar: Encoded, key: Bytes, arena?: ByteArena): Bytes {
  const length = Math.min(scalar.length, SCALAR_BYTES_MAX);
  let zeros = 0;
  for (let i = 0; i < length; i += 1) if (scalar.charCodeAt(i) === 0) zeros += 1;
  const entryBytes = length + zeros + 2 + key.length;
  const entry = arena?.allocate(entryBytes) ?? new Uint8Array(entryBytes);
  for (let i = 0, at = 0; i < length; i += 1) {
    const byte = scalar.charCodeAt(i);
    entry[at++] = byte;
    if (byte === 0) entry[at++] = 0xff;
  }
  entry.set(key, entry.length - key.length);
  return entry;
}

export function isOneScalar({ low, high }: Interval): boolean {
  return high === only(low).high;
}

/** The entries of one scalar whose keys are in a span, in its order. */
export function entriesOfScalar(scalar: Encoded, { start, end, descending }: Span): Span {
  return {
    start: entryOf(scalar, start),
    end: end === undefined ? keyAfter(scalar) : entryOf(scalar, end),
    descending,
  };
}

/** The entries of all scalars in an interval, whatever their keys. */
export function entriesOfInterval({ low, high }: Interval): Span {
  const end = high.length > SCALAR_BYTES_MAX ? keyAfter(high) : entryOf(high, EMPTY);
  return { start: entryOf(low, EMPTY), end, descending: false };
}

/** Returns a key that sorts between the entries of a scalar and those of the next. */
function keyAfter(scalar: Encoded): Bytes {
  return entryOf(scalar, EMPTY).fill(1, -1);
}
