import type { KeyRange } from "../../contract/operations.ts";

/** As a range end, a zero byte means "unbounded". As a key, it is the lowest possible key. */
const ZERO_BYTE = Uint8Array.of(0);

/** Returns the range of all keys with a prefix. An empty prefix covers every key. */
export function prefixRange(prefix: Uint8Array): KeyRange {
  let length = prefix.length;
  while (length > 0 && prefix[length - 1] === 0xff) length -= 1;
  if (length === 0) return { key: prefix.length === 0 ? ZERO_BYTE : prefix, rangeEnd: ZERO_BYTE };
  // The slice of a Buffer would share its bytes, and `subarray` would first move a short array out of the heap.
  const rangeEnd = new Uint8Array(prefix).slice(0, length);
  rangeEnd[length - 1] = (rangeEnd[length - 1] as number) + 1;
  return { key: prefix, rangeEnd };
}
