import { entryBytes } from "../../codec/entry.ts";
import type { Entry } from "../../raft/types.ts";
import type { LogGroup } from "../log-store.ts";
import { recordsBytesMax } from "./group.ts";
import type { LogRecord } from "./record.ts";

export type Done = (error: Error | undefined) => void;

/** A queued write. It is never split across groups, but may share one. */
export interface Unit {
  readonly records: readonly LogRecord[];
  readonly bytes: number;
  /** Only the last unit of an append has it. */
  readonly done: Done | undefined;
  /** The unit is written only as part of a new segment's first group. */
  readonly beginsSegment?: true;
}

/** Splits an append that exceeds the group size into units, at entry boundaries. */
export function unitsOf(group: LogGroup, groupBytes: number, done: Done): Unit[] {
  const head: LogRecord[] = [];
  const { identity, hardState, checkpoint, entries = [], resetLog = false } = group;
  if (identity !== undefined) head.push({ type: "identity", identity });
  // The checkpoint goes first, so that the hard state's commit index never refers to missing data.
  if (checkpoint !== undefined) head.push({ type: "checkpoint", checkpoint, reset: resetLog });
  if (hardState !== undefined) head.push({ type: "hardState", hardState });
  const pieces: Entry[][] = [[]];
  let bytes = recordsBytesMax(head);
  for (const entry of entries) {
    const size = entryBytes(entry);
    if (bytes + size > groupBytes && pieces.at(-1)?.length !== 0) {
      pieces.push([]);
      bytes = 0;
    }
    bytes += size;
    pieces.at(-1)?.push(entry);
  }
  return pieces.map((piece, at) => {
    const records = at === 0 ? head : [];
    if (piece.length > 0) records.push({ type: "entries", entries: piece });
    return { records, bytes: recordsBytesMax(records), done: at === pieces.length - 1 ? done : undefined };
  });
}
