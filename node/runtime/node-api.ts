/**
 * The interface of a running member, as seen by the services and, through them, by every API. `ConcordNode` implements
 * it; no layer above the runtime reaches below it.
 */
import type { LeaseFlags } from "../contract/operations.ts";
import type { AutoCompactionPolicy } from "./space/retention-policy.ts";
import type { KeyRange } from "../contract/operations.ts";
import type {
  DiffReply,
  DiffRequest,
  FolderReply,
  FolderRequest,
  Match,
  QueryReply,
  QueryRequest,
} from "../contract/wire/query-types.ts";
import type { AccessObject, Actor } from "../machine/access/objects.ts";
import type { Command, Member, Outcome, ChangeEvent, ReadOperation } from "../machine/commands.ts";
import type { Idempotency, Lease, Machine, ReadResult } from "../machine/machine.ts";
import type { Replication } from "../raft/types.ts";
import type { ByteArena } from "../machine/tables/byte-arena.ts";
import type { ValueReader } from "../machine/tables/key-hints.ts";
import type { NodeHandle } from "../observability/events.ts";
import type { Eventually } from "./eventually.ts";
import type { Inspector } from "./inspection/inspector.ts";
import type { NodeActivity } from "./node-activity.ts";
import type { OwnedIndexStatus } from "./queries/indexes.ts";
import type { ResponseMemory } from "./response-memory.ts";

export interface RequestOptions {
  /** Bounds the rows of the response. Absent for a program that embeds the store. */
  readonly memory?: ResponseMemory | undefined;
  /** Aborts the wait. A write that was already proposed fails with `CONCORD_OUTCOME_UNKNOWN`. */
  readonly signal?: AbortSignal | undefined;
  /** Milliseconds until the request gives up. @default 5000 */
  readonly timeoutMs?: number | undefined;
}

export interface ProposeOptions extends RequestOptions {
  /** While auth is enabled, a command without an actor is rejected. */
  readonly actor?: Actor | undefined;
  /** Recognises a retry of the command, no matter which member proposed it first. */
  readonly idempotency?: Idempotency | undefined;
  /** Whether to compress the values. @default by their length, as the member is configured */
  readonly compress?: boolean | undefined;
}

/**
 * `leader` and `strong` are linearizable: leadership is confirmed by a quorum round that starts after the request. A
 * follower serves `leader` as `strong`, and reports that. `eventual` reads the local state.
 */
export type ReadLevel = "eventual" | "leader" | "strong";

/** Bounds for an `eventual` read. If the local state does not meet them, the read is confirmed like a `strong` one. */
export interface ReadOptions extends RequestOptions {
  /** Oldest acceptable revision. A client passes that of an earlier response to get monotonic reads. */
  readonly minRevision?: number | undefined;
  /** The read sees every write that was acknowledged at least this long before it. */
  readonly maxStalenessMs?: number | undefined;
  /** Truncates each value to this many bytes. A truncated row reports the full length. */
  readonly valueBytesMax?: number | undefined;
  /** Allocates the keys and values of the rows, which then share no memory with other responses. */
  readonly arena?: ByteArena | undefined;
}

/** The consistency that a read achieved. */
export interface Freshness {
  /** The level used: `strong` if `eventual` was not enough, or if a follower served `leader`. */
  readonly level: ReadLevel;
  readonly term: number;
  /** Writes acknowledged longer ago than this are visible. Undefined until this member has confirmed a read. */
  readonly stalenessMs: number | undefined;
}

export type ReadResponse = ReadResult & { readonly freshness: Freshness };

export interface QueryOptions extends ReadOptions {
  /**
   * Whether the user may read the prefix of an index, where that is wider than the query. If not, rows outside the
   * query have no influence on how the index is used.
   *
   * @default no
   */
  readonly mayRead?: ((range: KeyRange) => boolean) | undefined;
}

export interface FolderOptions extends ReadOptions {
  /** Returns the key ranges of the folder that the user may read, in order. Called at the time of the read. */
  readonly readable: () => readonly KeyRange[];
}

export interface QueryResponse<R> {
  /** Revision of the store when the read began. */
  readonly revision: number;
  readonly reply: R;
  readonly freshness: Freshness;
}

export interface WatchRequest extends KeyRange {
  /** First revision to deliver; 0 starts at the next change. */
  readonly startRevision: number;
  readonly previous: boolean;
  readonly filterPut: boolean;
  readonly filterDelete: boolean;
  /** JSON filter. A change is delivered only if the row matches before or after it. */
  readonly where?: string | undefined;
  /** Skips the changes that the filter cannot evaluate, instead of failing. */
  readonly partial?: boolean | undefined;
  /** As in `ReadOptions`. */
  readonly valueBytesMax?: number | undefined;
}

export interface WatchedEvent {
  readonly event: ChangeEvent;
  readonly previous: ChangeEvent["row"] | undefined;
  /** Only in a watch with `where`. */
  readonly match?: Match;
}

/** Changes of complete revisions, or part of a large one. Watches of the same changes share one object. */
export interface WatchBatch {
  readonly events: readonly WatchedEvent[];
  /** Everything up to this revision is delivered, except that more of it follows if the batch is `partial`. */
  readonly revision: number;
  readonly partial: boolean;
  /** Changes that a `where` could not evaluate since the last such report. Only in a batch that is not `partial`. */
  readonly unread?: number;
}

/** A running watch. It is pull-based, so that a slow reader holds only its own memory. */
export interface Watch {
  /** Revision of the store when the watch began. */
  readonly startedAt: number;
  /**
   * Returns the next batch, if one is available. Either way, `onWake` signals when to call again, after other work has
   * run.
   *
   * @throws ConcordError `CONCORD_STORAGE_DAMAGED`, `CONCORD_ROWS_UNREAD`
   */
  take(): WatchBatch | undefined;
  /** Waits for the next batch. Resolves with undefined once the watch has ended; see `end`. */
  next(): Promise<WatchBatch | undefined>;
  /** Revision up to which everything was taken. */
  readonly deliveredRevision: number;
  /** Requests an `onWake` call once all current changes have been examined, even if none matches this watch. */
  callWhenSeen(): void;
  readonly end:
    | undefined
    | { readonly reason: "cancelled" | "compacted" | "stopped"; readonly compactRevision: number };
  cancel(): void;
}

/** Member state exposed to the APIs. */
export interface NodeInfo {
  readonly state: "waiting" | "founding" | "running" | "recovering" | "removed" | "failed";
  /** 16 hex digits each. */
  readonly clusterId: string;
  readonly clusterUid: string;
  readonly memberId: string;
  readonly memberName: string;
  readonly leaderId: string;
  /**
   * Based on the locally applied configuration, like `members`; the leader may have applied a newer one. Also `learner`
   * while that configuration does not contain this member yet.
   */
  readonly role: "follower" | "preCandidate" | "candidate" | "leader" | "learner";
  readonly term: number;
  readonly commitIndex: number;
  /** Includes uncommitted entries. */
  readonly lastLogIndex: number;
  readonly lastLogTerm: number;
  readonly appliedIndex: number;
  readonly revision: number;
  readonly compactRevision: number;
  readonly machineVersion: number;
  readonly databaseBytes: number;
  readonly databaseBytesInUse: number;
  /** Database size above which writes are rejected. */
  readonly quotaBytes: number;
  /** Whether history is compacted automatically. */
  readonly autoCompaction: boolean;
  /** Whether history stays until the store needs its space, in which case tenants have no history limit. */
  readonly keepsUntilFull?: boolean;
  /** The retention that was set for this member. It is undefined for the default, which follows the other members. */
  readonly retention?: AutoCompactionPolicy | undefined;
  /** How far the stamp of the last write is ahead of this member's clock, or 0. */
  readonly stampsAheadMs?: number;
  /** The history that is compacted if the store needs its space. It is 0 if the retention is strict. */
  readonly reclaimableBytes: number;
  /** Number of live keys. */
  readonly keys: number;
  readonly leases: number;
  /** Number of keys with a time to live. */
  readonly rowsWithEnd: number;
  /** Writes, local or forwarded here, that have no outcome yet. */
  readonly pendingWrites: number;
  /** Retained idempotency keys and write sessions, and the bytes charged for them. */
  readonly idempotencyKeys: number;
  readonly writeSessions: number;
  readonly idempotencyBytes: number;
  /** Number of compressed values, including history, and the bytes saved. */
  readonly compressedValues: number;
  readonly savedBytes: number;
  readonly alarms: readonly { readonly member: string; readonly alarm: "noSpace" }[];
  readonly members: readonly (Member & {
    readonly matchIndex: number;
    readonly active: boolean;
    readonly caughtUp: boolean;
    /** Why it could not acknowledge a write now. The leader knows this of all members, and each member of itself. */
    readonly replication?: Replication | undefined;
    /** The bytes of a snapshot or of missed entries that it has received so far. */
    readonly receivedBytes?: number | undefined;
    /** Whether it is reachable from this member. */
    readonly answers: boolean;
  })[];
  /** Names of the initial members that are not voters yet. */
  readonly awaited: readonly string[];
  /** The last members that the cluster has removed by itself, oldest first. */
  readonly departures: Machine["departures"];
  /** Sentences on why the member is not in a working cluster, and on other clusters with its secret. */
  readonly problems: readonly string[];
  /** Present on both sides of a conflict between members, for as long as it lasts. */
  readonly divergence?: {
    readonly cause: "history" | "data";
    /** The members that this one conflicts with: their names, or their IDs if it knows no name. */
    readonly peers: readonly string[];
    readonly isServing: boolean;
  };
  /** The `diverged-*` and `damaged-*` folders in its data directory. They stay until someone deletes them. */
  readonly setAside: readonly string[];
  /** Present if the member finds its cluster by itself. */
  readonly joining?: {
    /** The number of voters that it is configured with. */
    readonly size: number;
    /** The IDs of the other clusters with its secret that it has met lately. */
    readonly otherClusters: readonly string[];
  };
}

/** Member state included in every response. */
export type NodeHeader = Pick<
  NodeInfo,
  "clusterId" | "clusterUid" | "memberId" | "leaderId" | "role" | "term" | "revision"
> & {
  /**
   * Whether this member has had no leader for longer than an election takes, or has no state. Use this to decide
   * whether a request should give up: `leaderId` is also empty during every election.
   */
  readonly isCutOff: boolean;
};

/** Access control state, as far as this member has applied the log. */
export type AccessState = Pick<
  Machine,
  "access" | "permits" | "version" | "leases" | "get" | "clusterUid" | "retiredIds" | "costs"
>;

/** All methods reject only with ConcordError. Values are uncompressed here, however they are stored. */
export interface NodeApi {
  /** Identifies this node in its events. */
  readonly handle: NodeHandle;
  /** Reports revision authors, lock queues and lease renewers. */
  readonly inspector: Inspector;
  /** Copies state, so prefer `header` where that is enough. */
  info(): NodeInfo;
  header(): NodeHeader;
  /** Counters since this member started. */
  activity(): NodeActivity;
  /** Undefined while this member belongs to no cluster. Do not retain it: a snapshot replaces it. */
  accessState(): AccessState | undefined;
  /**
   * Raises the machine version, and resolves with it once it is applied here.
   *
   * @param version - by default, the newest that this member runs
   * @throws ConcordError `CONCORD_MEMBERS_TOO_OLD`
   */
  raiseVersion(options?: RequestOptions, version?: number): Promise<number>;
  /** Proposes locally or forwards to the leader once. Resolves with the machine's outcome, including rejections. */
  propose(command: Command, options?: ProposeOptions): Promise<Outcome>;
  /** Grants a lease. If `id` is 0, an ID is generated. Before machine version 3, the flags are dropped. */
  grantLease(id: bigint, ttlSeconds: number, options?: ProposeOptions, flags?: LeaseFlags): Promise<Outcome>;
  /** Renews a lease for its granted TTL. Concurrent renewals share a log entry. */
  renewLease(id: bigint, options?: RequestOptions): Promise<Outcome>;
  /** The locally known leases, ordered by ID. */
  leases(): readonly Lease[];
  /** A range, a read-only txn, or the history of a key. A short `eventual` read returns at once. */
  read(operation: ReadOperation, level: ReadLevel, options?: ReadOptions): Eventually<ReadResponse>;
  /**
   * Validates the request but does not authorize it. A page ends after half of the timeout; a sort or count fails after
   * all of it.
   */
  query(request: QueryRequest, level: ReadLevel, options?: QueryOptions): Promise<QueryResponse<QueryReply>>;
  diff(request: DiffRequest, level: ReadLevel, options?: ReadOptions): Promise<QueryResponse<DiffReply>>;
  folder(request: FolderRequest, level: ReadLevel, options: FolderOptions): Promise<QueryResponse<FolderReply>>;
  /** The state at this member of every index that was defined before the call. */
  indexes(options?: RequestOptions): Promise<readonly OwnedIndexStatus[]>;
  /**
   * Whether this member started less than a minute ago and is still building indexes. Call it after a `barrier`, when
   * all are known. Once false it stays false, or a new index would take all members out of service together.
   */
  isWarmingUp(): boolean;
  /** Synchronous local read of one key. The key of the row is `key` itself. */
  getLocal(key: Uint8Array, revision?: number, arena?: ByteArena): ReadResult;
  /** A shortcut to the current value of most keys. If it returns undefined, use `getLocal`. */
  peekLocal<T>(key: Uint8Array, read: ValueReader<T>): T | undefined;
  /** Revision of the write with this idempotency key digest, or undefined if this member has no record of it. */
  writeRevision(key: Uint8Array): number | undefined;
  /** Resolves when a local read is linearizable. */
  barrier(options?: RequestOptions): Promise<void>;
  /** @param onWake - see `Watch.take`; also called when the watch ended */
  watch(request: WatchRequest, onWake?: () => void): Watch;
  /**
   * Called when the member stops. Ends its watches, the lock waits that depend on them and the waits for bootstrap, so
   * that clients resume at another member.
   */
  endWatches(): void;
  grant(request: {
    readonly clusterId: string;
    readonly clusterUid: string;
    readonly size: number;
    /** The first users and settings. */
    readonly access?: readonly AccessObject[];
  }): Promise<void>;
  /** Like `grant`, but bootstraps from a backup. */
  restore(
    request: {
      readonly clusterId: string;
      readonly clusterUid: string;
      readonly size: number;
      readonly revisionBump?: number | undefined;
      readonly newCredentials?: boolean;
      readonly backupEnd?: number | undefined;
    },
    snapshot: AsyncIterable<Uint8Array>,
  ): Promise<void>;
  /** Adds a member that is already waiting under this name. */
  addLearner(
    request: { readonly name: string; readonly peerUrls: readonly string[] },
    options?: RequestOptions,
  ): Promise<readonly Member[]>;
  /**
   * Adds the process that responds at the URLs, now or later.
   *
   * @param request - with `learner`, it stays a learner until promoted; otherwise it is promoted once it has caught up
   */
  addMember(
    request: { readonly learner: boolean; readonly peerUrls: readonly string[] },
    options?: RequestOptions,
  ): Promise<readonly Member[]>;
  /** Updates the URLs of a member that was added but has not joined yet. */
  expectAt(id: string, peerUrls: readonly string[], options?: RequestOptions): Promise<readonly Member[]>;
  promote(id: string, options?: RequestOptions): Promise<readonly Member[]>;
  remove(id: string, options?: RequestOptions): Promise<readonly Member[]>;
  /** Transfers leadership and resolves with the new leader's ID. An empty `to` picks the most up-to-date voter. */
  transfer(to: string, options?: RequestOptions): Promise<string>;
  /**
   * Hashes this member's rows at a revision (0 for the newest). The hash is the same on all members, before and after a
   * compaction.
   *
   * @param options - `history` includes all reachable versions, back to `compactRevision`
   * @throws ConcordError `CONCORD_COMPACTED`, `CONCORD_FUTURE_REVISION`.
   */
  hash(
    revision: number,
    options?: RequestOptions & { readonly history?: boolean },
  ): Promise<{ readonly revision: number; readonly compactRevision: number; readonly hash: string }>;
  /**
   * Pages of a frozen state, framed and checksummed (codec/snapshot.ts), for backups.
   *
   * @param mode - `current` by default
   */
  snapshot(mode?: SnapshotMode): AsyncIterable<Uint8Array>;
  /**
   * Streams the locally applied log after an entry, then follows new entries (codec/log-stream.ts), for continuous
   * backups. Ends when this member stops or loses contact with the cluster.
   *
   * @param options - `uncommitted` streams the entire log and then ends, for a member whose cluster is lost.
   * `readings` adds this member's clocks to the marks.
   * @throws ConcordError `CONCORD_COMPACTED` if the log starts later; `CONCORD_INVALID_ARGUMENT` for uncommitted
   * entries while there is a leader
   */
  log(
    after: number,
    options: { readonly uncommitted: boolean; readonly readings?: boolean },
  ): AsyncIterable<Uint8Array>;
  /** Resolves when the member can serve: linearizable reads work and bootstrap is complete. */
  ready(options?: RequestOptions): Promise<void>;
}

/**
 * - `current` includes every write that was acknowledged before the call, or fails.
 * - `local` is this member's state without a quorum's confirmation, as etcd's `Snapshot` call defines it.
 * - `stale` is the same state, but marked as a backup that may lack acknowledged writes.
 * - `diverged` is like `stale`, and also reads a member that has stopped serving in a conflict.
 */
export type SnapshotMode = "current" | "local" | "stale" | "diverged";
