/**
 * What the services (and through them every door) see of a running member. `ConcordNode` implements it; nothing above the
 * runtime reaches further down.
 */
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
import type { Command, Member, Outcome, ChangeEvent, KeyRange, ReadOperation } from "../machine/commands.ts";
import type { Idempotency, Lease, Machine, ReadResult } from "../machine/machine.ts";
import type { ByteArena } from "../machine/tables/byte-arena.ts";
import type { NodeHandle } from "../observability/events.ts";
import type { Eventually } from "./eventually.ts";
import type { Inspector } from "./inspection/inspector.ts";
import type { OwnedIndexStatus } from "./queries/indexes.ts";
import type { NodeActivity } from "./replica/activity.ts";
import type { ResponseMemory } from "./response-memory.ts";

export interface RequestOptions {
  /** Bounds the rows of the response. Absent for a program that embeds the store. */
  readonly memory?: ResponseMemory | undefined;
  /** Ends the wait. A write that was proposed by then is `CONCORD_OUTCOME_UNKNOWN`. */
  readonly signal?: AbortSignal | undefined;
  /** Milliseconds until the request gives up. @default 5000 */
  readonly timeoutMs?: number | undefined;
}

export interface ProposeOptions extends RequestOptions {
  /** While auth is on, a command without one is refused. */
  readonly actor?: Actor | undefined;
  /** Recognises a retry of the command, no matter which member proposed it first. */
  readonly idempotency?: Idempotency | undefined;
  /** Whether its values are to be compressed. @default by their length, as the member is configured */
  readonly compress?: boolean | undefined;
}

/**
 * `leader` and `strong` are linearizable: leadership is confirmed by a quorum round that starts after the request. A
 * follower that is asked for `leader` answers as `strong`, and says so. `eventual` reads what is here.
 */
export type ReadLevel = "eventual" | "leader" | "strong";

/** What an `eventual` read must hold to; where it does not by itself, it is confirmed as a `strong` one is. */
export interface ReadOptions extends RequestOptions {
  /** Nothing older than this revision, as that of an earlier answer: a client never sees time go back. */
  readonly minRevision?: number | undefined;
  /** Everything is seen that was acknowledged this long before the read. */
  readonly maxStalenessMs?: number | undefined;
  /** At most so many bytes of each value. A row that lacks some tells the whole length. */
  readonly valueBytesMax?: number | undefined;
  /** Allocates the keys and values of the rows, which then share no memory with other responses. */
  readonly arena?: ByteArena | undefined;
}

/** What an answer is worth. */
export interface Freshness {
  /** As it was read; `strong` where `eventual` was not enough, or where a follower was asked for `leader`. */
  readonly level: ReadLevel;
  readonly term: number;
  /** What was acknowledged longer ago is seen. Undefined: not known, this member confirmed no read yet. */
  readonly stalenessMs: number | undefined;
}

export type ReadAnswer = ReadResult & { readonly freshness: Freshness };

export interface QueryOptions extends ReadOptions {
  /**
   * Whether the user may read the prefix of an index, where that is wider than the query. If not, rows outside the query
   * have no influence on how the index is used. @default no
   */
  readonly mayRead?: ((range: KeyRange) => boolean) | undefined;
}

export interface FolderOptions extends ReadOptions {
  /** The keys of the folder that the user may read, in order. Asked at the moment of the read. */
  readonly readable: () => readonly KeyRange[];
}

export interface QueryAnswer<R> {
  /** Of the store when the read began. */
  readonly revision: number;
  readonly reply: R;
  readonly freshness: Freshness;
}

export interface WatchRequest extends KeyRange {
  /** First revision wanted; 0 = from the next change on. */
  readonly startRevision: number;
  readonly previous: boolean;
  readonly filterPut: boolean;
  readonly filterDelete: boolean;
  /** JSON text: only changes of rows that fit before or after them. */
  readonly where?: string | undefined;
  /** As in `ReadOptions`. */
  readonly valueBytesMax?: number | undefined;
}

export interface WatchedEvent {
  readonly event: ChangeEvent;
  readonly previous: ChangeEvent["row"] | undefined;
  /** Only in a watch with `where`. */
  readonly match?: Match;
}

/** Changes of whole revisions, or a part of a large one. Watches of the same changes get the same object. */
export interface WatchBatch {
  readonly events: readonly WatchedEvent[];
  /** Up to here there is nothing else; of this revision itself more follows when the batch is `partial`. */
  readonly revision: number;
  readonly partial: boolean;
  /** Changes that a `where` could not evaluate since the last such report. Only in a batch that is not `partial`. */
  readonly unread?: number;
}

/** A running watch. Pull, so that a slow reader holds its own memory alone. */
export interface Watch {
  /** Revision of the store when the watch began. */
  readonly startedAt: number;
  /**
   * The next batch, if there is one now. Either way `onWake` tells when to ask again, once everything else had its turn.
   *
   * @throws ConcordError `CONCORD_STORAGE_DAMAGED`
   */
  take(): WatchBatch | undefined;
  /** The next batch; waits for one. Undefined: ended, see `end`. */
  next(): Promise<WatchBatch | undefined>;
  /** Revision up to which everything was taken. */
  readonly deliveredRevision: number;
  /** Has `onWake` called as soon as all changes that there are now were looked at, though none of them is for this watch. */
  callWhenSeen(): void;
  readonly end:
    undefined | { readonly reason: "cancelled" | "compacted" | "stopped"; readonly compactRevision: number };
  cancel(): void;
}

/** What a door may know about the member. */
export interface NodeInfo {
  readonly state: "waiting" | "founding" | "running" | "recovering" | "removed" | "failed";
  /** 16 hex digits each. */
  readonly clusterId: string;
  readonly clusterUid: string;
  readonly memberId: string;
  readonly memberName: string;
  readonly leaderId: string;
  /**
   * From the configuration that this member has applied, as `members`: the leader may have applied a newer one. `learner`
   * also while that configuration does not contain this member yet.
   */
  readonly role: "follower" | "preCandidate" | "candidate" | "leader" | "learner";
  readonly term: number;
  readonly commitIndex: number;
  /** Of the log, committed or not. */
  readonly lastLogIndex: number;
  readonly lastLogTerm: number;
  readonly appliedIndex: number;
  readonly revision: number;
  readonly compactRevision: number;
  readonly machineVersion: number;
  readonly databaseBytes: number;
  readonly databaseBytesInUse: number;
  /** Beyond them writes are refused. */
  readonly quotaBytes: number;
  /** Whether history is dropped by itself. */
  readonly autoCompaction: boolean;
  /** Live ones. */
  readonly keys: number;
  readonly leases: number;
  /** With a time to live. */
  readonly rowsWithEnd: number;
  /** Writes of this member's clients, and those handed to it, that have no outcome yet. */
  readonly pendingWrites: number;
  /** Idempotency keys and write sessions that are remembered, and the bytes they count for. */
  readonly idempotencyKeys: number;
  readonly writeSessions: number;
  readonly idempotencyBytes: number;
  /** Values that are compressed, history included, and how much longer they would be. */
  readonly compressedValues: number;
  readonly savedBytes: number;
  readonly alarms: readonly { readonly member: string; readonly alarm: "noSpace" }[];
  readonly members: readonly (Member & {
    readonly matchIndex: number;
    readonly active: boolean;
    readonly caughtUp: boolean;
    /** Whether it can be spoken to from here. */
    readonly answers: boolean;
  })[];
  /** Names of the founding list that do not vote yet. */
  readonly awaited: readonly string[];
}

/** What every answer says of the member that gives it. */
export type NodeHeader = Pick<
  NodeInfo,
  "clusterId" | "clusterUid" | "memberId" | "leaderId" | "role" | "term" | "revision"
> & {
  /**
   * Whether this member has had no leader for longer than an election takes, or has no state. Use this to decide whether
   * a request should give up: `leaderId` is also empty during every election.
   */
  readonly isCutOff: boolean;
};

/** Who may do what, as far as this member has applied the log. */
export type AccessState = Pick<
  Machine,
  "access" | "permits" | "version" | "leases" | "get" | "clusterUid" | "retiredIds" | "costs"
>;

/** All methods reject with ConcordError only. Values are plain here, whatever their form in the store. */
export interface NodeApi {
  /** Whose events those of this node are. */
  readonly handle: NodeHandle;
  /** Who made revisions, the queues of locks, and who renews leases. */
  readonly inspector: Inspector;
  /** Makes copies; a request that needs no more than the header asks for that. */
  info(): NodeInfo;
  header(): NodeHeader;
  /** What this member has done since it started. */
  activity(): NodeActivity;
  /** Undefined while this member belongs to no cluster. A snapshot replaces it, so it is not to be kept. */
  accessState(): AccessState | undefined;
  /**
   * Raises the machine version to the newest that this member runs; resolves with it once it is applied here.
   *
   * @throws ConcordError `CONCORD_MEMBERS_TOO_OLD`
   */
  raiseVersion(options?: RequestOptions): Promise<number>;
  /** Proposes here or forwards to the leader once. Resolves with the machine's outcome, refusals included. */
  propose(command: Command, options?: ProposeOptions): Promise<Outcome>;
  /** Grants a lease; `id` 0 has one chosen. */
  grantLease(id: bigint, ttlSeconds: number, options?: ProposeOptions): Promise<Outcome>;
  /** Renews a lease for the time it was granted for. Renewals that come together share an entry of the log. */
  renewLease(id: bigint, options?: RequestOptions): Promise<Outcome>;
  /** What this member knows; in the order of their ids. */
  leases(): readonly Lease[];
  /** A range, a read-only txn, or the history of a key. A short `eventual` read returns at once. */
  read(operation: ReadOperation, level: ReadLevel, options?: ReadOptions): Eventually<ReadAnswer>;
  /** Checks the request, but not who sent it. A page ends after half of the timeout; a sort or count fails after all of it. */
  query(request: QueryRequest, level: ReadLevel, options?: QueryOptions): Promise<QueryAnswer<QueryReply>>;
  diff(request: DiffRequest, level: ReadLevel, options?: ReadOptions): Promise<QueryAnswer<DiffReply>>;
  folder(request: FolderRequest, level: ReadLevel, options: FolderOptions): Promise<QueryAnswer<FolderReply>>;
  /** The state at this member of every index that was defined before the call. */
  indexes(options?: RequestOptions): Promise<readonly OwnedIndexStatus[]>;
  /**
   * Whether this member started less than a minute ago and still builds indexes. Ask after a `barrier`, when it knows
   * them all: once false it stays false, or a new index would take all members out of service together.
   */
  isWarmingUp(): boolean;
  /** Synchronous local read of one key. The key of the row is `key` itself. */
  getLocal(key: Uint8Array, revision?: number, arena?: ByteArena): ReadResult;
  /**
   * Revision of the write that had this idempotency key (its digest), as far as this member knows; undefined when it has
   * none, or has forgotten it.
   */
  writeRevision(key: Uint8Array): number | undefined;
  /** Resolves when a local read is linearizable. */
  barrier(options?: RequestOptions): Promise<void>;
  /** @param onWake - see `Watch.take`; also called when the watch ended */
  watch(request: WatchRequest, onWake?: () => void): Watch;
  /**
   * Called when the member stops. Ends its watches, the lock waits that depend on them and the waits for the founding,
   * so that clients resume at another member.
   */
  endWatches(): void;
  grant(request: {
    readonly clusterId: string;
    readonly clusterUid: string;
    readonly size: number;
    /** The first users and settings. */
    readonly access?: readonly AccessObject[];
  }): Promise<void>;
  /** The same with the data of a backup. */
  restore(
    request: {
      readonly clusterId: string;
      readonly clusterUid: string;
      readonly size: number;
      readonly revisionBump: number;
      readonly newCredentials?: boolean;
    },
    snapshot: AsyncIterable<Uint8Array>,
  ): Promise<void>;
  /** Adds a member that waits under its name. */
  addLearner(
    request: { readonly name: string; readonly peerUrls: readonly string[] },
    options?: RequestOptions,
  ): Promise<readonly Member[]>;
  /**
   * Adds the process that responds at the URLs, now or later.
   *
   * @param request - `learner`: it stays one until somebody promotes it; else it is promoted once it has everything
   */
  addMember(
    request: { readonly learner: boolean; readonly peerUrls: readonly string[] },
    options?: RequestOptions,
  ): Promise<readonly Member[]>;
  /** Other URLs for a member that was added and has not come yet. */
  expectAt(id: string, peerUrls: readonly string[], options?: RequestOptions): Promise<readonly Member[]>;
  promote(id: string, options?: RequestOptions): Promise<readonly Member[]>;
  remove(id: string, options?: RequestOptions): Promise<readonly Member[]>;
  /** Hands leadership over; resolves with the new leader's id. Empty `to`: the voter that is furthest. */
  transfer(to: string, options?: RequestOptions): Promise<string>;
  /**
   * Of this member's rows as of a revision; 0 = the newest it has. The same at all members, before and after a compaction.
   *
   * @param options - `history`: of all that can be reached, as far back as `compactRevision` says
   * @throws ConcordError `CONCORD_COMPACTED`, `CONCORD_FUTURE_REVISION`.
   */
  hash(
    revision: number,
    options?: RequestOptions & { readonly history?: boolean },
  ): Promise<{ readonly revision: number; readonly compactRevision: number; readonly hash: string }>;
  /** Pages of a frozen state, framed and checksummed (codec/snapshot.ts), for backups. */
  snapshot(): AsyncIterable<Uint8Array>;
  /**
   * Streams the locally applied log after an entry, then follows new entries (codec/log-stream.ts), for continuous
   * backups. Ends when this member stops or loses contact with the cluster.
   *
   * @param options - `uncommitted`: all that the log holds, and then an end, for a member whose cluster is lost
   * @throws ConcordError `CONCORD_COMPACTED` when the log begins later; `CONCORD_INVALID_ARGUMENT` for uncommitted entries
   * while there is a leader
   */
  log(after: number, options: { readonly uncommitted: boolean }): AsyncIterable<Uint8Array>;
  /** Resolves when the member serves: linearizable reads work and the founding is complete. */
  ready(options?: RequestOptions): Promise<void>;
}
