import { ConcordError } from "../../common/errors.ts";
import type { SavedBackup } from "../contract/saved-backup.ts";
import { type Replacing, writeBackup } from "./owner.ts";
import { packed } from "../../common/objects/packing.ts";
import type { BackupLocation } from "../../common/objects/location.ts";
import { Measured, SnapshotCheck, type SnapshotState } from "./snapshot-file.ts";

export interface SaveOptions extends Replacing {
  /** Receives the number of bytes that have arrived. */
  readonly report?: (bytes: number) => void;
  /** Whether the snapshot was requested without a quorum. A member of 0.7.0 does not mark it. */
  readonly stale?: boolean;
}

/**
 * Takes a backup from a member. The stream is verified as it arrives, so that a saved backup can be restored.
 *
 * @param locationFor - chooses the location once the snapshot's header has arrived
 * @throws ConcordError from the member or the location, or `CONCORD_UNREACHABLE` if the stream is interrupted.
 */
export async function saveSnapshot(
  member: { snapshot(): Promise<AsyncIterable<unknown>> },
  locationFor: (state: SnapshotState) => BackupLocation,
  options: SaveOptions = {},
): Promise<SavedBackup> {
  const check = new SnapshotCheck();
  async function* checked(): AsyncGenerator<Uint8Array> {
    let bytes = 0;
    for await (const chunk of (await member.snapshot()) as AsyncIterable<Uint8Array>) {
      check.push(chunk);
      yield chunk;
      bytes += chunk.length;
      options.report?.(bytes);
    }
    // This throws before the location sees the end of the stream, so a partial backup is never published.
    check.finish();
  }
  const chunks = checked();
  try {
    const head: Uint8Array[] = [];
    let { state } = check;
    for (; state === undefined; { state } = check) {
      const next = await chunks.next();
      if (next.done !== true) head.push(next.value);
    }
    const { clusterId, revision } = state;
    const isStale = state.isStale || options.stale === true;
    const location = locationFor(state);
    const { name } = location;
    const snapshot = concatenated(head, chunks);
    const stored = new Measured(packed(location, snapshot));
    await writeBackup(location, stored, { ...state, isStale }, options);
    // If the reader stopped early, the backup is incomplete too.
    check.finish();
    return { file: name, ...stored.measure(), clusterId, revision, ...(isStale && { stale: true }) };
  } catch (error) {
    if (ConcordError.is(error)) throw error;
    const cause = error instanceof Error ? error : new Error(String(error));
    throw new ConcordError("CONCORD_UNREACHABLE", `The snapshot was not saved: ${cause.message}`, { cause });
  } finally {
    await chunks.return(undefined);
  }
}

async function* concatenated(head: readonly Uint8Array[], rest: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array> {
  yield* head;
  yield* rest;
}
