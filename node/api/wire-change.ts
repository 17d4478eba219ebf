import type { Change } from "../contract/wire/types.ts";
import type { WatchedEvent } from "../runtime/node-api.ts";

/** An event of a watch as sessions and embedding programs get it. */
export function wireChange({ event: { type, row }, previous, match }: WatchedEvent): Change {
  return match === undefined ? { type, row, previous } : { type, row, previous, match };
}
