/**
 * Requests that select keys by their content, and their replies. None is an operation, so neither a txn nor the log can
 * contain a `where`. A member that does not know them rejects them, so a filter is never ignored.
 */
import type { KeyRange, KeyValue, PutOperation } from "../operations.ts";

export interface Filtered {
  /** JSON text, see docs/develop/queries.md. An empty filter matches every key. */
  readonly where: string;
}

/** A paginated request over a range. */
export interface PagedRequest extends KeyRange, Filtered {
  /** The `cursor` of the previous page. Empty for the first page. */
  readonly cursor: Uint8Array;
}

export interface PagedReply {
  /** The last key that this page covers, which need not be among its rows. Undefined on the last page. */
  readonly cursor: Uint8Array | undefined;
  /** Keys of this page that the `where` could not evaluate. They are neither returned nor changed. */
  readonly unread: number;
}

export interface QueryRequest extends PagedRequest {
  readonly type: "query";
  /** 0 = the newest. Later pages pass the `readRevision` of the first. */
  readonly revision: number;
  /** 0 = as many as a page holds. */
  readonly limit: number;
  /** A `SortTarget` or a JSON Pointer. Only `key` has pages; any other order returns the first `limit` rows. */
  readonly sortBy: string;
  readonly descending: boolean;
  readonly keysOnly: boolean;
  /** Scans the whole range, and returns no rows. */
  readonly countOnly: boolean;
  readonly explain: boolean;
}

export interface QueryReply extends PagedReply {
  readonly type: "query";
  readonly rows: readonly KeyValue[];
  /** Number of matching keys: in the whole range for a count or a sort, otherwise on this page. */
  readonly count: number;
  /** Number of keys examined for this response, whether or not they matched. */
  readonly looked: number;
  /** The revision at which the rows were read. */
  readonly readRevision: number;
  readonly explanation: Explanation | undefined;
}

/** How a query was executed. */
export interface Explanation {
  /** Name of the index that was used. Undefined: the member scanned. */
  readonly index: string | undefined;
  /** Entries in the interval of the index, for users who may read its whole prefix. */
  readonly entries: number | undefined;
  readonly looked: number;
  readonly matched: number;
  readonly unread: number;
  readonly micros: number;
}

/** A put that is applied only if the key matches. Its reply is that of a put. */
export interface PutWhereRequest extends Filtered {
  readonly type: "putWhere";
  readonly put: PutOperation;
}

/** Applies a JSON merge patch (RFC 7396) to the value of a key. Its reply is that of a put. */
export interface MergeRequest extends Filtered {
  readonly type: "merge";
  readonly key: Uint8Array;
  /** JSON text. */
  readonly patch: Uint8Array;
  /** A new TTL, or 0 to keep the current one. */
  readonly ttlMs: number;
}

/** Safe to repeat, so it takes no idempotency key or write session number. */
export interface DeleteWhereRequest extends PagedRequest {
  readonly type: "deleteWhere";
}

export interface DeleteWhereReply extends PagedReply {
  readonly type: "deleteWhere";
  readonly deleted: number;
}

export interface DiffRequest extends PagedRequest {
  readonly type: "diff";
  readonly fromRevision: number;
  /** 0 = the newest. Later pages pass the `toRevision` of the first reply. */
  readonly toRevision: number;
  /** 0 = as many as a page holds. */
  readonly limit: number;
}

/** A key at two revisions. A side is undefined if the key did not exist then. */
export interface RowDifference {
  readonly before: KeyValue | undefined;
  readonly after: KeyValue | undefined;
}

export interface DiffReply extends PagedReply {
  readonly type: "diff";
  readonly differences: readonly RowDifference[];
  readonly toRevision: number;
}

/** Safe to repeat with the same `until`, so it takes no idempotency key or write session number. */
export interface RevertRequest extends PagedRequest {
  readonly type: "revert";
  /** The revision to restore. */
  readonly revision: number;
  /** Keys that changed after this revision are not reverted. 0 means the newest revision. */
  readonly until: number;
}

export interface RevertReply extends PagedReply {
  readonly type: "revert";
  readonly until: number;
  /** The revisions that were written. */
  readonly revisions: readonly number[];
  readonly reverted: number;
  /** Keys that changed after `until`. */
  readonly skippedChanged: number;
  /** Keys that have a TTL, or have or had a lease. */
  readonly skippedAlive: number;
}

export const INDEX_STATES = ["building", "ready", "invalid", "noSpace"] as const;
export type IndexState = (typeof INDEX_STATES)[number];

/** The state of an index on the responding member. */
export interface IndexStatus {
  readonly name: string;
  /** Both are empty if the definition cannot be read. */
  readonly prefix: string;
  readonly path: string;
  readonly state: IndexState;
  /** Why it is `invalid` or has `noSpace`; otherwise empty. */
  readonly reason: string;
  /** Both are undefined for users who may not read its whole prefix. */
  readonly entries: number | undefined;
  readonly bytes: number | undefined;
}

export interface IndexesReply {
  readonly type: "indexes";
  readonly indexes: readonly IndexStatus[];
  /** The prefixes of the tenants in which the caller may read keys; absent if there are none. */
  readonly tenantPrefixes?: readonly string[];
}

/** The children of a prefix, in the newest state. */
export interface FolderRequest {
  readonly type: "folder";
  readonly prefix: Uint8Array;
  readonly separator: Uint8Array;
  /** Skips entries whose name after the prefix sorts before this. It is ignored with a cursor. */
  readonly startAt: Uint8Array;
  /** The `cursor` of the previous page. Empty for the first page. */
  readonly cursor: Uint8Array;
  /** 0 = the default. */
  readonly limit: number;
}

/** Totals over all keys under a prefix. Each counts with its name, content type and uncompressed value. */
export interface FolderSize {
  readonly keys: number;
  readonly bytes: number;
}

/** The prefix of a folder ends with the separator. A row has no value, only `valueBytes`. */
export type FolderEntry =
  | ({ readonly type: "folder"; readonly prefix: Uint8Array } & FolderSize)
  | { readonly type: "key"; readonly row: KeyValue };

export interface FolderReply extends FolderSize {
  readonly type: "folder";
  readonly entries: readonly FolderEntry[];
  /** The key or prefix of the last entry. Undefined on the last page. */
  readonly cursor: Uint8Array | undefined;
}

export type DataRequest =
  | FolderRequest
  | QueryRequest
  | PutWhereRequest
  | MergeRequest
  | DeleteWhereRequest
  | DiffRequest
  | RevertRequest
  | { readonly type: "indexes" };

export type DataReply = QueryReply | DeleteWhereReply | DiffReply | RevertReply | IndexesReply | FolderReply;

/** How a change affects the set of keys that match a watch's `where`. */
export const MATCHES = ["enter", "change", "leave"] as const;
export type Match = (typeof MATCHES)[number];
