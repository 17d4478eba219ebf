import { ConcordError } from "./errors.ts";

// Apart from the schemas: a client needs these numbers, and starts sooner without the library that the schemas are made of.

/** Of the REST door; clients of etcd may use longer keys. */
export const KEY_BYTES_MAX = 1024;
export const BULK_ITEMS_MAX = 500;
/** Operations in one branch, and compares, of a txn. */
export const TXN_OPERATIONS_MAX = 500;
export const LIST_LIMIT_MAX = 1000;
export const LIST_LIMIT_DEFAULT = 100;
/** Entries on a page of a folder; at most `LIST_LIMIT_MAX`. */
export const FOLDER_LIMIT_DEFAULT = 200;
export const SEPARATOR_BYTES_MAX = 16;
/** Separate ranges that a user may read within one folder. Each of them costs as much as an entry. */
export const FOLDER_RANGES_MAX = 2000;
/** Longest time to live of a row or a lease: about 285 years. It is judged by the store, which has a code for it at every door. */
export const TTL_SECONDS_MAX = 9_000_000_000;
/** What has a form in milliseconds. */
export const SECONDS_MAX = Math.floor(Number.MAX_SAFE_INTEGER / 1000);
/** Longest content type of a value. */
export const CONTENT_TYPE_MAX = 255;
/** Longest wait of one request for a lock, or to lead. */
export const LOCK_WAIT_MAX_MS = 60_000;
/** Of a lock or an election, in UTF-8: behind it come a slash and up to 16 hex digits. */
export const CONTEST_NAME_BYTES_MAX = KEY_BYTES_MAX - 17;
/** 0 is no lease. */
export const LEASE_ID_PATTERN = "^(?!0{16}$)[0-9a-f]{16}$";
/** A member rejects a request with this header if it belongs to another cluster. */
export const CLUSTER_ID_HEADER = "concord-cluster-id";

/** Longest JSON with a value in it: in base64 that has four bytes for three. */
export function jsonBytesMax(valueBytesMax: number): number {
  return Math.ceil((valueBytesMax * 4) / 3) + 64 * 1024;
}

/** For a request that is larger than a member is configured to take; to be thrown. @param what - begins the sentence */
export function requestTooLarge(what: string, bytesMax: number): ConcordError {
  return new ConcordError(
    "CONCORD_REQUEST_TOO_LARGE",
    `${what} is larger than ${bytesMax} bytes: see --max-request-bytes of the members, in process maxRequestBytes`,
  );
}
