import type { PutOperation, RangeOperation } from "../contract/operations.ts";

/** Builds a range operation with defaults for the omitted options. */
export function rangeOf(
  options: Pick<RangeOperation, "key" | "rangeEnd" | "revision"> & Partial<RangeOperation>,
): RangeOperation {
  return {
    type: "range",
    limit: 0,
    sortTarget: "key",
    sortOrder: "none",
    keysOnly: false,
    countOnly: false,
    minModRevision: 0,
    maxModRevision: 0,
    minCreateRevision: 0,
    maxCreateRevision: 0,
    ...options,
  };
}

export function putOf(
  options: Pick<PutOperation, "key" | "value" | "lease" | "ttlMs" | "contentType"> &
    Partial<Pick<PutOperation, "previous" | "ignoreValue" | "ignoreLease" | "keepTtl">>,
): PutOperation {
  return { type: "put", previous: false, ignoreValue: false, ignoreLease: false, ...options };
}
