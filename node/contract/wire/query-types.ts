/**
 * The requests that select rows by their content, and their replies. None of them is an operation, so neither a txn nor
 * the log can contain a `where`. A member that does not know them refuses them, so a filter is never ignored.
 */
import type { KeyRange, KeyValue, PutOperation } from "./types.ts";

export interface Filtered {
  /** JSON text, see docs/queries.md. Empty: every row fits. */
  readonly where: string;
}

/** Work on a range that is done page by page. */
export interface PagedRequest extends KeyRange, Filtered {
  /** The `cursor` of the page before. Empty for the first page. */
  readonly cursor: Uint8Array;
}

export interface PagedReply {
  /** The last key that this page covers, which need not be among its rows. Undefined on the last page. */
  readonly cursor: Uint8Array | undefined;
  /** Rows of this page that the `where` could not judge. They are neither returned nor changed. */
  readonly unread: number;
}

export interface QueryRequest extends PagedRequest {
  readonly type: "query";
  /** 0 = the newest. Later pages name the `readRevision` of the first. */
  readonly revision: number;
  /** 0 = as many as a page holds. */
  readonly limit: number;
  /** A `SortTarget` or a JSON Pointer. Only `key` has pages; any other order returns the first `limit` rows. */
  readonly sortBy: string;
  readonly descending: boolean;
  readonly keysOnly: boolean;
  /** Looks at the whole range, and returns no rows. */
  readonly countOnly: boolean;
  readonly explain: boolean;
}

export interface QueryReply extends PagedReply {
  readonly type: "query";
  readonly rows: readonly KeyValue[];
  /** Rows that fit among those that were looked at: all of the range for a count or a sort, else those of this page. */
  readonly count: number;
  /** Rows that were looked at for this answer, whether they fit or not. */
  readonly looked: number;
  /** The revision that the rows show. */
  readonly readRevision: number;
  readonly explanation: Explanation | undefined;
}

/** How an answer was found. */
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

/** A put that is applied only if the row fits. Its reply is that of a put. */
export interface PutWhereRequest extends Filtered {
  readonly type: "putWhere";
  readonly put: PutOperation;
}

/** Applies a JSON merge patch (RFC 7396) to the value of a row. Its reply is that of a put. */
export interface MergeRequest extends Filtered {
  readonly type: "merge";
  readonly key: Uint8Array;
  /** JSON text. */
  readonly patch: Uint8Array;
  /** A new time to live. 0: the row keeps the one it has. */
  readonly ttlMs: number;
}

/** Safe to repeat, so it takes no idempotency key and no number of a write session. */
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
  /** 0 = the newest. Later pages name the `toRevision` of the first reply. */
  readonly toRevision: number;
  /** 0 = as many as a page holds. */
  readonly limit: number;
}

/** A key at two revisions. Undefined: it had no row then. */
export interface RowDifference {
  readonly before: KeyValue | undefined;
  readonly after: KeyValue | undefined;
}

export interface DiffReply extends PagedReply {
  readonly type: "diff";
  readonly differences: readonly RowDifference[];
  readonly toRevision: number;
}

/** Safe to repeat with the same `until`, so it takes no idempotency key and no number of a write session. */
export interface RevertRequest extends PagedRequest {
  readonly type: "revert";
  /** The state to bring back. */
  readonly revision: number;
  /** Rows that changed after this revision stay as they are. 0 = the newest. */
  readonly until: number;
}

export interface RevertReply extends PagedReply {
  readonly type: "revert";
  readonly until: number;
  /** The revisions that were written. */
  readonly revisions: readonly number[];
  readonly reverted: number;
  /** Rows that changed after `until`. */
  readonly skippedChanged: number;
  /** Rows that have a time to live, or have or had a lease. */
  readonly skippedAlive: number;
}

export const INDEX_STATES = ["building", "ready", "invalid", "noSpace"] as const;
export type IndexState = (typeof INDEX_STATES)[number];

/** An index at the member that answers. */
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
  /** Entries are skipped if what follows the prefix comes before this. Not looked at with a cursor. */
  readonly startAt: Uint8Array;
  /** The `cursor` of the page before. Empty for the first page. */
  readonly cursor: Uint8Array;
  /** 0 = the default. */
  readonly limit: number;
}

/** Of all rows below a prefix, at any depth. A row counts for its key, its content type and its uncompressed value. */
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

/** What a change means for the rows that fit the `where` of a watch. */
export const MATCHES = ["enter", "change", "leave"] as const;
export type Match = (typeof MATCHES)[number];
