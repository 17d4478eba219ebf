import type { ConcordError } from "../../common/errors.ts";
import type { SnapshotMeta } from "../raft/types.ts";

/**
 * A checkpoint consists of numbered state machine pages and a meta row that identifies a complete, consistent set of
 * them. A write becomes visible atomically with its meta row. On load, the store verifies each page's checksum, the
 * group id, the format version, the page count and an additive hash over all pages.
 */
export interface CheckpointMeta {
  readonly snapshot: SnapshotMeta;
  /** State machine metadata (revisions, versions, members), opaque to the store. */
  readonly machine: Uint8Array;
}

export interface Page {
  readonly number: number;
  readonly bytes: Uint8Array;
}

/**
 * `damaged` describes the corruption. `failed` does not imply corruption: a newer release wrote the data, or disk space
 * or permissions are lacking. The caller must check that a `loaded` or `empty` checkpoint is the one that the log
 * refers to (`meta.snapshot.index`).
 */
export type LoadedCheckpoint =
  | { readonly type: "empty" }
  | { readonly type: "loaded"; readonly meta: CheckpointMeta }
  | { readonly type: "damaged"; readonly reason: string }
  | { readonly type: "failed"; readonly error: ConcordError };

/** Receives the bytes of a finished slice of work, and calls `next` when the next slice may begin. */
export type Pace = (bytes: number, next: () => void) => void;

/** Each call completes asynchronously, exactly once and in call order. */
export interface CheckpointStore {
  /**
   * Reads and verifies the checkpoint in slices, without blocking the event loop. `onPages` receives batches of pages
   * in ascending order and owns them. If the result is `damaged`, pages already delivered must be discarded.
   */
  load(onPages: (pages: readonly Page[]) => void, done: (result: LoadedCheckpoint) => void): void;
  /**
   * Rereads the last committed checkpoint from disk and verifies it like `load`, without delivering pages. The log
   * before the checkpoint may be released only after `loaded`. Must not be called while a writer is open. A store that
   * reads in slices calls `pace` after each.
   */
  verify(done: (result: LoadedCheckpoint) => void, pace?: Pace): void;
  /** Starts a write on top of the last committed checkpoint; one at a time. Writes to a damaged store fail. */
  begin(): CheckpointWriter;
  /** Bytes of all pages of the last committed checkpoint; 0 until it was loaded. */
  bytes(): number;
  /** The space that the store took when it was last loaded or verified, including pages that have been replaced. */
  usedBytes(): number;
  /** Waits for the job in flight; what was not committed is lost. Idempotent. */
  close(done: (error: Error | undefined) => void): void;
}

/**
 * After an error the writer accepts only `abort`, and the last committed checkpoint is unchanged. Calls fail once the
 * store is closed.
 */
export interface CheckpointWriter {
  /** Adds or replaces pages. Wait for `done` before the next call: that is the back-pressure. */
  put(pages: readonly Page[], done: (error: Error | undefined) => void): void;
  /** Removes pages. Unknown numbers are ignored. */
  remove(numbers: readonly number[], done: (error: Error | undefined) => void): void;
  /** Makes the write visible and durable (one atomic batch with the meta row). Ends the writer. */
  commit(meta: CheckpointMeta, done: (error: Error | undefined) => void): void;
  /** Drops the write and ends the writer; may be called while a call is in flight, but not during `commit`. */
  abort(): void;
}

/**
 * Opens checkpoint stores by directory name (`checkpoint-<n>`) under the data directory. Opening fails only for
 * environmental reasons: a lock, a full disk or missing permissions. Corruption is reported by `load`.
 */
export interface CheckpointFactory {
  open(directory: string, done: (error: Error | undefined, store: CheckpointStore | undefined) => void): void;
  /**
   * Renames an unreadable, closed checkpoint to `checkpoint-<n>.damaged` and reports the new path. Opening it by its
   * original name renames it back, since a later release may be able to read it.
   */
  setAside(directory: string, done: (error: Error | undefined, place: string | undefined) => void): void;
  /** Removes the directory of a checkpoint that no log record names. It must not be open. */
  destroy(directory: string, done: (error: Error | undefined) => void): void;
  /** Lists the checkpoint directories in ascending order, including those set aside. */
  list(): string[];
}
