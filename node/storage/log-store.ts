import type { Configuration, Entry, HardState, Index, MemberId, SnapshotMeta } from "../raft/types.ts";

/** Identifies the log's owner. Stored in every segment and checked on opening. */
export interface LogIdentity {
  readonly groupId: number;
  /** 16 hex digits. Empty until the member bootstraps or joins a cluster. */
  readonly clusterId: string;
  readonly memberId: MemberId;
  readonly memberName: string;
}

/** Contents of an intact log. */
export interface RecoveredLog {
  readonly identity: LogIdentity;
  readonly hardState: HardState;
  /** The last checkpoint the log names. `meta.index` 0 when there is none yet. */
  readonly checkpoint: CheckpointPointer;
  /** Contiguous entries after the checkpoint. */
  readonly entries: readonly Entry[];
  /** `torn` means that an incomplete, unacknowledged group at this position was discarded. */
  readonly tail:
    | { readonly type: "clean" }
    | { readonly type: "torn"; readonly segment: string; readonly offset: number };
}

/** Names the checkpoint that a restart begins with. */
export interface CheckpointPointer {
  readonly meta: SnapshotMeta;
  /** Directory of the checkpoint, relative to the data directory. */
  readonly directory: string;
}

/** Corruption of acknowledged data. The member must not participate under its id again. */
export interface LogDamage {
  readonly segment: string;
  readonly offset: number;
  /** One sentence: what was found, what was expected. */
  readonly reason: string;
  /** The log's identity, if it was readable. */
  readonly identity: LogIdentity | undefined;
  /** The cluster configuration, as far as the log was readable. */
  readonly configuration: Configuration;
  /** Entries up to this index are intact. */
  readonly lastGoodIndex: Index;
}

export type OpenedLog =
  | {
      readonly type: "opened";
      readonly recovered: RecoveredLog;
      /**
       * Resumes writing the log. Until then nothing on the disk has changed: the rest of the data may turn out to be
       * unreadable.
       */
      readonly begin: () => LogStore;
    }
  | { readonly type: "empty" }
  | { readonly type: "damaged"; readonly damage: LogDamage };

/** An atomic unit of the log: all of it becomes durable or none. */
export interface LogGroup {
  /**
   * A new cluster id or member name. A waiting member learns its cluster id when it bootstraps or joins, and only then
   * can its member id change. The group id and a known cluster id never change.
   */
  readonly identity?: LogIdentity | undefined;
  readonly hardState?: HardState | undefined;
  /** Contiguous entries. If they overlap the log, it is first truncated at their first index. */
  readonly entries?: readonly Entry[] | undefined;
  /**
   * Makes a checkpoint the one a restart begins with. For an installed snapshot this record is the commit point;
   * entries before are dropped.
   */
  readonly checkpoint?: CheckpointPointer | undefined;
  /** The checkpoint came from the leader, and the log restarts after it. */
  readonly resetLog?: boolean | undefined;
}

/** The durable log of one member. Groups given while one is being synced join the next. */
export interface LogStore {
  /**
   * Calls `done` asynchronously once the group is durable. Groups complete in order, except that a checkpoint overtakes
   * groups waiting for space. An error is fatal: the store accepts nothing more and the node stops. A group that would
   * leave a gap is a caller bug and throws InvariantError.
   */
  append(group: LogGroup, done: (error: Error | undefined) => void): void;
  /**
   * Permanently makes releases that do not know `format` reject this log. A state requires its `Machine.logFormat`. The
   * format is durable before any later group and needs no extra space. A failure is reported by the next `append`.
   */
  raiseFormat(format: number): void;
  /** The format that is durable. A new log has format 1. */
  readonly format: number;
  /** Entries up to `index` are in a checkpoint that was read back: their segments may be recycled. */
  release(index: Index): void;
  /** Begins to prepare the next segment, unless one is ready. This repeats an attempt that failed on a full disk. */
  prepareSegment(): void;
  /** Whether the log has a spare segment and may use it. */
  readonly mayEndSegment: boolean;
  /**
   * Continues in a new segment, so that a release can remove every entry appended so far. It fails unless
   * `mayEndSegment`, and that failure is not fatal.
   */
  endSegment(done: (error: Error | undefined) => void): void;
  /** Removes the files of released segments instead of recycling them. Returns true once they are gone. */
  removeReleased(): boolean;
  /**
   * Whether the log has reached its size limit. Appends fill the current segment and then wait until a checkpoint and
   * the subsequent release free space.
   */
  readonly full: boolean;
  /** Lets a write that waits for space begin one more segment. For a full log that no checkpoint can shorten. */
  exceedLimit(): void;
  stats(): LogStats;
  /** Waits for pending appends and closes the log. */
  close(done: (error: Error | undefined) => void): void;
}

export interface LogStats {
  readonly segments: number;
  readonly bytes: number;
  readonly syncs: number;
  readonly groups: number;
}
