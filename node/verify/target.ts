import type { Change, KeyOperation, Success } from "./calls.ts";

/**
 * One client of one endpoint. It keeps the workload's keys in a folder that is empty at first, and its locks outside
 * that folder. Keys are relative to the folder, and reads are linearizable.
 *
 * Calls overlap, and each must end within a timeout. A target connects on demand, because its endpoint can be down at
 * any time. It may retry a write only in a way that cannot apply it twice. An error whose `outcome` is `failed` means
 * that the call has no effect and never will. After any other error, the outcome is unknown.
 */
export interface Target {
  readonly endpoint: string;
  /** Returns `value` and `modRevision` for a get or a delete, and `succeeded` and `rows` for a transaction. */
  execute(operation: KeyOperation): Promise<Success>;
  /** Acquires a lock on a new lease with a TTL of a few seconds, waiting briefly if it is held. */
  lock(name: string): Promise<HeldLock>;
  /**
   * Watches the folder until the signal aborts or an error occurs. If `fromRevision` is compacted, or compaction
   * overtakes the watch, it resolves with the oldest revision that is still available.
   *
   * @param deliver - receives the changes of one or more whole revisions
   */
  watch(
    fromRevision: number,
    signal: AbortSignal,
    deliver: (changes: readonly Change[]) => void,
  ): Promise<number | undefined>;
}

export interface HeldLock {
  readonly fencingToken: number;
  /** Revokes the lease, and rejects if it had already ended. */
  release(): Promise<unknown>;
}
