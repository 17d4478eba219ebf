import { ConcordError } from "../../contract/errors.ts";
import type { KeyRange, KeyValue } from "../../contract/operations.ts";
import { quotedText } from "../../contract/text.ts";
import { prefixRange } from "./prefix-range.ts";

/** The leader's row, and the revision of the store when it was seen. */
export interface LeaderSeen {
  readonly revision: number;
  readonly row: KeyValue;
}

/** Where an election is seen. */
export interface LeaderSource {
  /** Who leads now; without a row, that nobody does. */
  leader(): Promise<{ readonly revision: number; readonly row: KeyValue | undefined }>;
  /**
   * Rows as they change, in order; version 0 for a delete. Ends when there is nobody left to observe.
   *
   * @throws ConcordError `CONCORD_COMPACTED` when compaction overtakes it.
   */
  changes(range: KeyRange, startRevision: number): AsyncIterable<LeaderSeen>;
}

const SLASH = 0x2f;
const NO_BYTES = new Uint8Array(0);

/** The keys of all who want the same lock, or to lead the same election: the smallest create revision is first. */
export function contenders(name: Uint8Array): KeyRange {
  return prefixRange(Uint8Array.from([...name, SLASH]));
}

/**
 * Yields every leader and each of its values, in order, starting with the current one. As with etcd's observers, a
 * leader may be skipped if it led only while the watch was restarting between two leaders.
 */
export async function* leaders(name: Uint8Array, source: LeaderSource): AsyncGenerator<LeaderSeen, undefined> {
  for (;;) {
    const { revision, row } = await source.leader();
    try {
      const seen = row === undefined ? await firstPut(source, contenders(name), revision + 1) : { revision, row };
      if (seen === undefined) return undefined;
      yield seen;
      // Whatever was put before was seen: the row is the newest of its key at `seen.revision`, or the put itself.
      const from = row === undefined ? seen.row.modRevision + 1 : revision + 1;
      let deposed = false;
      for await (const change of source.changes({ key: seen.row.key, rangeEnd: NO_BYTES }, from)) {
        deposed = change.row.version === 0;
        if (deposed) break;
        yield change;
      }
      if (!deposed) return undefined;
    } catch (error) {
      // What was missed is over: who leads now is asked for again.
      if (!ConcordError.is(error) || error.code !== "CONCORD_COMPACTED") throw error;
    }
  }
}

/** Adds the name of the election to the error of a proclamation, because the service knows only the leader's key. */
export function rethrowWithElection(name: string, cause: unknown): never {
  if (!ConcordError.is(cause) || cause.code !== "CONCORD_ELECTION_NOT_LEADER") throw cause;
  const message = `You are not the leader of the election ${quotedText(name)}. Campaign again`;
  throw new ConcordError(cause.code, message, { cause, details: cause.details });
}

async function firstPut(source: LeaderSource, range: KeyRange, from: number): Promise<LeaderSeen | undefined> {
  for await (const change of source.changes(range, from)) if (change.row.version > 0) return change;
  return undefined;
}
