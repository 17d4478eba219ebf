import type { Change } from "../contract/wire/types.ts";
import type { WatchedEvent } from "../runtime/node-api.ts";

/** Converts a watch event for sessions and embedding programs. */
export function wireChange({ event: { type, row }, previous, match }: WatchedEvent): Change {
  return match === undefined ? { type, row, previous } : { type, row, previous, match };
}
