/**
 * What a session says, as values. The operations and their replies are those of the state machine
 * (node/machine/commands.ts), field for field: a server hands them on as they come.
 */
import type { ErrorCode } from "../errors.ts";
import type { DataReply, DataRequest, Match } from "./query-types.ts";

/** `rangeEnd` empty = only `key`; one zero byte = everything from `key` on; else [key, rangeEnd). */
export interface KeyRange {
  readonly key: Uint8Array;
  readonly rangeEnd: Uint8Array;
}

export interface PutOperation {
  readonly type: "put";
  readonly key: Uint8Array;
  readonly value: Uint8Array;
  /** 0 = none. */
  readonly lease: bigint;
  readonly previous: boolean;
  readonly ignoreValue: boolean;
  readonly ignoreLease: boolean;
  /** How long the row lives; left out, it has no end. */
  readonly ttlMs?: number;
  /** What the value is, as a media type: printable ASCII. Left out, nothing is said. */
  readonly contentType?: string;
  /** The row keeps the time to live that it has. */
  readonly keepTtl?: true;
}

/** Adds to a row whose whole value is a decimal integer. A missing row counts as 0. */
export interface AddOperation {
  readonly type: "add";
  readonly key: Uint8Array;
  /** Signed, 64 bits. */
  readonly delta: bigint;
}

/** Sets how long a row lives from now on, and changes nothing else: no revision, no event. */
export interface TouchOperation {
  readonly type: "touch";
  readonly key: Uint8Array;
  /** 0 = without end. */
  readonly ttlMs: number;
}

export const SORT_TARGETS = ["key", "version", "create", "mod", "value"] as const;
export type SortTarget = (typeof SORT_TARGETS)[number];
export const SORT_ORDERS = ["none", "ascend", "descend"] as const;
export type SortOrder = (typeof SORT_ORDERS)[number];

export interface RangeOperation extends KeyRange {
  readonly type: "range";
  /** 0 = no limit. */
  readonly limit: number;
  /** 0 = the newest. */
  readonly revision: number;
  readonly sortTarget: SortTarget;
  readonly sortOrder: SortOrder;
  readonly keysOnly: boolean;
  readonly countOnly: boolean;
  /** 0 = not set, for all four. */
  readonly minModRevision: number;
  readonly maxModRevision: number;
  readonly minCreateRevision: number;
  readonly maxCreateRevision: number;
}

export interface DeleteOperation extends KeyRange {
  readonly type: "delete";
  readonly previous: boolean;
}

export interface TxnOperation {
  readonly type: "txn";
  readonly compares: readonly Compare[];
  readonly success: readonly Operation[];
  readonly failure: readonly Operation[];
}

export type Operation = PutOperation | RangeOperation | DeleteOperation | TouchOperation | AddOperation | TxnOperation;

/** What became of one key since the last compaction, newest first. */
export interface HistoryOperation {
  readonly type: "history";
  readonly key: Uint8Array;
  /** Changes from this revision on. 0: all that compaction has left, the row as it was then included. */
  readonly fromRevision: number;
  /** Up to this revision; 0 = the newest. */
  readonly toRevision: number;
  /** 0 = no limit. */
  readonly limit: number;
}

export const COMPARE_RESULTS = ["equal", "greater", "less", "notEqual"] as const;
export type CompareResult = (typeof COMPARE_RESULTS)[number];
export const COMPARE_TARGETS = ["version", "create", "mod", "value", "lease", "count"] as const;

export type Compare = KeyRange & { readonly result: CompareResult } & (
    | { readonly target: "version" | "create" | "mod" | "count"; readonly operand: number }
    | { readonly target: "lease"; readonly operand: bigint }
    | { readonly target: "value"; readonly operand: Uint8Array }
  );

/** A row as a reader sees it. */
export interface KeyValue {
  readonly key: Uint8Array;
  readonly value: Uint8Array;
  readonly createRevision: number;
  readonly modRevision: number;
  readonly version: number;
  /** 0 = none. */
  readonly lease: bigint;
  /** What was left of its time when it was read, ms; absent from a row without an end, and from one that is history. */
  readonly ttlMs?: number;
  /** Absent when the put named none. */
  readonly contentType?: string;
  /** The length of the whole value; only where `value` is less than that. */
  readonly valueBytes?: number;
}

/** What an operation gives. */
export type OperationReply =
  | { readonly type: "put"; readonly previous: KeyValue | undefined }
  | { readonly type: "range"; readonly rows: readonly KeyValue[]; readonly count: number; readonly more: boolean }
  | { readonly type: "delete"; readonly deleted: number; readonly previous: readonly KeyValue[] }
  /** False: there is no such row. */
  | { readonly type: "touch"; readonly touched: boolean }
  | { readonly type: "add"; readonly sum: bigint }
  | { readonly type: "txn"; readonly succeeded: boolean; readonly replies: readonly OperationReply[] };

/** A wish to be the first of those who want the same: on a lease of the caller's, or (`lease` 0) on one that is granted for it. */
export interface Contention {
  readonly name: string;
  readonly lease: bigint;
  readonly ttlSeconds: number;
  readonly waitMs: number;
  /** Keeps the place in the queue after a timeout: a retry with the same lease resumes from it. */
  readonly keepPlace: boolean;
}

/** What the answer to a campaign said. */
export interface Leading {
  readonly name: string;
  readonly lease: bigint;
  readonly fencingToken: number;
}

/** Everything that has one answer. */
export type SessionRequest =
  | Operation
  | HistoryOperation
  | DataRequest
  | { readonly type: "compact"; readonly revision: number }
  /** `id` 0 has one chosen. */
  | { readonly type: "leaseGrant"; readonly id: bigint; readonly ttlSeconds: number }
  | { readonly type: "leaseRevoke"; readonly id: bigint }
  | { readonly type: "leaseKeepAlive"; readonly id: bigint }
  | { readonly type: "leaseTimeToLive"; readonly id: bigint; readonly keys: boolean }
  | { readonly type: "leases" }
  | ({ readonly type: "lock"; readonly holder?: string | undefined } & Contention)
  | { readonly type: "unlock"; readonly name: string; readonly lease: bigint }
  /** `value` is what the others see of the leader. */
  | ({ readonly type: "campaign"; readonly value: Uint8Array } & Contention)
  | ({ readonly type: "proclaim"; readonly value: Uint8Array } & Leading)
  | ({ readonly type: "resign" } & Leading)
  | { readonly type: "leader"; readonly name: string }
  /** What became of the write with this idempotency key. */
  | { readonly type: "writeRevision"; readonly key: Uint8Array }
  | { readonly type: "status" };

export const READ_LEVELS = ["strong", "leader", "eventual"] as const;
export type ReadLevel = (typeof READ_LEVELS)[number];

/** Where a write stands among those that its client numbers, over all of its connections. */
export interface SessionWrite {
  /** Id of the write session: 16 bytes, drawn by chance. */
  readonly session: Uint8Array;
  /** From 1 on; the same at every attempt, and of no other write of the session. */
  readonly sequence: number;
  /** The client needs no answer any more to writes with lower numbers, and sends none of them again. */
  readonly acknowledgedBelow: number;
}

/** How far a write's number may be ahead of `acknowledgedBelow`. */
export const SESSION_WINDOW = 1024;

/** How a request is carried out. */
export interface RequestSettings {
  /** Of a read. @default strong */
  readonly level?: ReadLevel | undefined;
  /** Of an eventual read: nothing older than this revision. */
  readonly minRevision?: number | undefined;
  /** Of an eventual read: everything is seen that was acknowledged this long before. */
  readonly maxStalenessMs?: number | undefined;
  /** Of a range, a history, a query or a txn without writes: at most so many bytes of each value. */
  readonly valueBytesMax?: number | undefined;
  /** Of a write, 1 to 255 bytes: it is applied once, however often it is sent. */
  readonly idempotencyKey?: Uint8Array | undefined;
  /** Of a write, in place of a key: so much for clients that send many. */
  readonly sessionWrite?: SessionWrite | undefined;
  /** Milliseconds until the server gives up. @default 5000 */
  readonly timeoutMs?: number | undefined;
  /** Of a write: whether the store keeps its values compressed. @default by their length, as the member is configured */
  readonly compress?: boolean | undefined;
}

export interface WatchRequest extends KeyRange {
  /** First revision wanted; 0 = from the next change on. */
  readonly startRevision: number;
  readonly previous: boolean;
  readonly filterPut: boolean;
  readonly filterDelete: boolean;
  /** JSON text: only changes of rows that fit before or after them. */
  readonly where?: string;
  /** At most so many bytes of each value. */
  readonly valueBytesMax?: number;
  /** The changes of a large revision may come in several messages. */
  readonly fragment: boolean;
}

/** From a client. `id` names the request or the watch; hello has 0. */
export type ClientMessage =
  | { readonly type: "hello"; readonly id: number; readonly version: number; readonly token?: string }
  | {
      readonly type: "request";
      readonly id: number;
      readonly request: SessionRequest;
      readonly settings: RequestSettings;
    }
  | { readonly type: "watch"; readonly id: number; readonly watch: WatchRequest }
  /** Ends a watch, or the wait for an answer. */
  | { readonly type: "cancel"; readonly id: number }
  /** Asks a watch how far it has come. */
  | { readonly type: "progress"; readonly id: number };

/** State of the member at the other end. */
export interface SessionStatus {
  readonly state: string;
  /** 16 hex digits each; empty for none. */
  readonly clusterId: string;
  readonly memberId: string;
  readonly leaderId: string;
  readonly memberName: string;
  readonly role: string;
  readonly version: string;
  readonly term: number;
  readonly compactRevision: number;
  readonly databaseBytes: number;
  readonly keys: number;
  readonly leases: number;
  readonly alarms: readonly string[];
}

/** What was won in a queue. */
export interface FirstPlace {
  readonly key: Uint8Array;
  readonly lease: bigint;
  readonly fencingToken: number;
}

/** What a request gives. */
export type SessionReply =
  | OperationReply
  | DataReply
  /** From the newest to the oldest; version 0 marks a delete. */
  | { readonly type: "history"; readonly rows: readonly KeyValue[]; readonly more: boolean }
  | { readonly type: "compact" }
  | { readonly type: "leaseGrant"; readonly id: bigint; readonly ttlSeconds: number }
  | { readonly type: "leaseRevoke"; /** Keys that went with it. */ readonly deleted: number }
  /** 0 for a lease that is not there. */
  | { readonly type: "leaseKeepAlive"; readonly ttlSeconds: number }
  | {
      readonly type: "leaseTimeToLive";
      /** Undefined: the lease is not there. */
      readonly ttlSeconds: number | undefined;
      readonly grantedSeconds: number;
      readonly keys: readonly Uint8Array[];
    }
  | { readonly type: "leases"; readonly ids: readonly bigint[] }
  | ({ readonly type: "lock" } & FirstPlace)
  | { readonly type: "unlock"; readonly deleted: number }
  | ({ readonly type: "campaign" } & FirstPlace)
  | { readonly type: "proclaim" }
  | { readonly type: "resign"; readonly deleted: number }
  /** Undefined: nobody leads. The create revision is the fencing token. */
  | { readonly type: "leader"; readonly row: KeyValue | undefined }
  /** Undefined: none was applied so far, or it is forgotten. */
  | { readonly type: "writeRevision"; readonly writtenAt: number | undefined }
  | { readonly type: "status"; readonly status: SessionStatus };

/** What the answer to a read is worth. */
export interface Freshness {
  /** As it was read; stronger than asked for where that was not enough. */
  readonly level: ReadLevel;
  readonly term: number;
  /** What was acknowledged longer ago is seen. Undefined: not known. */
  readonly stalenessMs: number | undefined;
}

export interface Change {
  readonly type: "put" | "delete";
  readonly row: KeyValue;
  readonly previous: KeyValue | undefined;
  /** Only in a watch with a `where`. */
  readonly match?: Match;
}

export const WATCH_ENDS = ["cancelled", "compacted", "slow", "stopped"] as const;
export type WatchEnd = (typeof WATCH_ENDS)[number];

/** Lets a client recognize a restore of its cluster. */
export interface Lineage {
  /** The ids of the clusters that this one was restored from, and of removed members. Never empty. */
  readonly retiredIds: readonly string[];
  readonly compactRevision: number;
}

/** What a server allows a session. */
export interface SessionLimits {
  readonly frameBytesMax: number;
  readonly requestsMax: number;
  readonly watchesMax: number;
}

/** From a server; `id` is that of the request or watch. */
export type ServerMessage =
  | {
      readonly type: "welcome";
      readonly id: number;
      readonly version: number;
      readonly clusterId: string;
      readonly memberId: string;
      readonly revision: number;
      readonly limits: SessionLimits;
      readonly lineage?: Lineage | undefined;
    }
  | {
      readonly type: "answer";
      readonly id: number;
      /** Of the store after a write, or that a read was made at. */
      readonly revision: number;
      readonly reply: SessionReply;
      /** The write was applied before, at `revision`. */
      readonly replayed: boolean;
      readonly freshness: Freshness | undefined;
    }
  | {
      readonly type: "error";
      /** 0: the session ends with it. */
      readonly id: number;
      readonly code: ErrorCode;
      readonly message: string;
      readonly revision: number;
      readonly compactRevision: number;
    }
  /** The member stops: what is under way is still answered, what is new goes to another one. */
  | { readonly type: "leaving"; readonly id: number }
  /** The watch began; `revision` is that of the store. */
  | { readonly type: "watching"; readonly id: number; readonly revision: number }
  /** All changes of one or more revisions, or with `fragment` a part of one that is not the last. */
  | {
      readonly type: "changes";
      readonly id: number;
      readonly revision: number;
      readonly fragment: boolean;
      readonly changes: readonly Change[];
    }
  /** Everything up to `revision` was delivered, except for `unread` changes that the `where` could not evaluate. */
  | { readonly type: "progress"; readonly id: number; readonly revision: number; readonly unread?: number }
  | {
      readonly type: "ended";
      readonly id: number;
      readonly reason: WatchEnd;
      /** Where a new watch can resume without a gap; for a compacted watch, where history begins. */
      readonly nextRevision: number;
    };

export type AnswerMessage = Extract<ServerMessage, { readonly type: "answer" }>;
export type ErrorMessage = Extract<ServerMessage, { readonly type: "error" }>;

/** An object that is still being filled in. Assigning a field is much cheaper than spreading an object that has it. */
export type Draft<T> = { -readonly [Name in keyof T]: T[Name] };
