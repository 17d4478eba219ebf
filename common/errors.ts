/** The meaning of an error code in every API. */
export interface ErrorRow {
  readonly message: string;
  /** HTTP status in the REST and admin APIs. */
  readonly http: number;
  /** gRPC status code in the etcd API (google.rpc.Code). */
  readonly grpc: number;
  /** Whether the same request may succeed later, unchanged. */
  readonly retryable: boolean;
  /** Whether the write may have happened. Only then is a blind retry unsafe. */
  readonly outcome: "failed" | "unknown";
}

const failed = (message: string, http: number, grpc: number, retryable = false): ErrorRow => ({
  message,
  http,
  grpc,
  retryable,
  outcome: "failed",
});

/** All error codes. Where etcd has an equivalent error, the message is etcd's (api/v3rpc/rpctypes). */
export const ERROR_TABLE = {
  CONCORD_KEY_EMPTY: failed("key is not provided", 400, 3),
  CONCORD_KEY_NOT_FOUND: failed("key not found", 404, 3),
  CONCORD_VALUE_PROVIDED: failed("value is provided", 400, 3),
  CONCORD_LEASE_PROVIDED: failed("lease is provided", 400, 3),
  CONCORD_TOO_MANY_OPERATIONS: failed("too many operations in txn request", 400, 3),
  CONCORD_DUPLICATE_KEY: failed("duplicate key given in txn request", 400, 3),
  CONCORD_INVALID_SORT_OPTION: failed("invalid sort option", 400, 3),
  CONCORD_COMPACTED: failed("mvcc: required revision has been compacted", 410, 11),
  CONCORD_FUTURE_REVISION: failed("mvcc: required revision is a future revision", 400, 11),
  CONCORD_NO_SPACE: failed("mvcc: database space exceeded", 507, 8),
  CONCORD_LEASE_NOT_FOUND: failed("requested lease not found", 404, 5),
  CONCORD_LEASE_EXISTS: failed("lease already exists", 409, 9),
  CONCORD_LEASE_TTL_TOO_LARGE: failed("too large lease TTL", 400, 11),
  CONCORD_TTL_TOO_LARGE: failed("the TTL is too large", 400, 3),
  CONCORD_IDEMPOTENCY_CONFLICT: failed("another request had the same idempotency key", 409, 9),
  CONCORD_IDEMPOTENCY_FULL: failed("too many idempotency keys", 507, 8, true),
  /**
   * A retry of a write that its client has acknowledged or abandoned, or whose response had entries that are now
   * compacted. The write may have been applied, but will not be applied again.
   */
  CONCORD_WRITE_ACKNOWLEDGED: {
    message: "the client has already acknowledged this write, or the entries in its response were compacted",
    http: 409,
    grpc: 9,
    retryable: false,
    outcome: "unknown",
  },
  CONCORD_TOO_MANY_LEASES: failed("too many leases", 429, 8),
  CONCORD_LOCK_HELD: failed("the lock is held by another", 409, 9, true),
  CONCORD_ELECTION_NO_LEADER: failed("election: no leader", 404, 2),
  CONCORD_ELECTION_NOT_LEADER: failed("election: not leader", 409, 2),
  CONCORD_ELECTION_HELD: failed("election: another candidate is the leader", 409, 9, true),
  CONCORD_ELECTION_KEY_MISSING: failed('"leader" field must be provided', 400, 2),
  CONCORD_REQUEST_TOO_LARGE: failed("request is too large", 413, 3),
  CONCORD_TOO_MANY_REQUESTS: failed("too many requests", 429, 8, true),
  CONCORD_NO_LEADER: failed("no leader", 503, 14, true),
  CONCORD_NOT_LEADER: failed("not leader", 503, 9, true),
  CONCORD_LEADER_CHANGED: failed("leader changed", 503, 14, true),
  CONCORD_FOUNDING: failed("the cluster is bootstrapping: not all initial members are voters yet", 503, 14, true),
  CONCORD_WAITING: failed("this member has not joined a cluster yet", 503, 14, true),
  CONCORD_STOPPED: failed("server stopped", 503, 14, true),
  CONCORD_UNHEALTHY: failed("unhealthy cluster", 503, 14, true),
  /** A read, or a write that was certainly not proposed, ran out of time. */
  CONCORD_TIMEOUT: failed("request timed out", 504, 14, true),
  /** A write was proposed, and its outcome is unknown. */
  CONCORD_OUTCOME_UNKNOWN: { message: "request timed out", http: 504, grpc: 14, retryable: false, outcome: "unknown" },
  CONCORD_CANCELLED: failed("request canceled", 499, 1),
  CONCORD_MEMBER_NOT_FOUND: failed("member not found", 404, 5),
  CONCORD_MEMBER_EXISTS: failed("member ID already exist", 409, 9),
  CONCORD_MEMBER_NOT_LEARNER: failed("can only promote a learner member", 409, 9),
  CONCORD_LEARNER_NOT_READY: failed("can only promote a learner member which is in sync with leader", 409, 9, true),
  CONCORD_LEARNER_UNSUPPORTED: failed("rpc not supported for learner", 503, 9, true),
  CONCORD_CHANGE_IN_PROGRESS: failed("another membership change is in progress", 409, 9, true),
  CONCORD_WOULD_LOSE_QUORUM: failed("re-configuration failed due to not enough started members", 409, 9, true),
  CONCORD_TRANSFER_FAILED: failed("leadership was not transferred in time", 504, 14, true),
  CONCORD_BAD_LEADER_TRANSFEREE: failed("bad leader transferee", 409, 9),
  CONCORD_MEMBER_URLS_INVALID: failed("given member URLs are invalid", 400, 3),
  CONCORD_PEER_URL_EXISTS: failed("Peer URLs already exists", 409, 9),
  CONCORD_DOWNGRADE_VERSION_FORMAT: failed("wrong downgrade target version format", 400, 3),
  CONCORD_DOWNGRADE_TARGET_INVALID: failed("invalid downgrade target version", 400, 3),
  CONCORD_ALREADY_FOUNDED: failed("the cluster is founded already", 409, 9),
  CONCORD_CLUSTER_MISMATCH: failed("cluster ID mismatch", 409, 9),
  CONCORD_PEER_NOT_EMPTY: failed("the member to add is not an empty, waiting member", 409, 9),
  CONCORD_PEER_UNREACHABLE: failed("the member to add is not responding", 503, 14, true),
  /** The connection failed, or closed before the response to a read-only request. */
  CONCORD_UNREACHABLE: failed("the member is not responding", 503, 14, true),
  /** A precondition of the request (If-Match, If-None-Match) does not hold. */
  CONCORD_CONDITION_FAILED: failed("the condition of the request does not hold", 412, 9),
  /** A filter or a sort exceeded a limit for some keys, and the request did not accept a partial result. */
  CONCORD_ROWS_UNREAD: failed("some keys are too large for the filter or the sort", 400, 9),
  /** Only the library raises this, when it validates a value that it has read. */
  CONCORD_VALUE_INVALID: failed("the stored value is not JSON, or does not match the schema", 500, 9),
  /** Concerns a file that a command reads or writes, not a member's data. */
  CONCORD_FILE_FAILED: failed("a file could not be read or written", 500, 15),
  CONCORD_USAGE: failed("the command line is invalid", 400, 3),
  CONCORD_INVALID_ARGUMENT: failed("invalid argument", 400, 3),
  CONCORD_URI_TOO_LONG: failed("the request URI is too long", 414, 3),
  CONCORD_NOT_FOUND: failed("not found", 404, 5),
  /** A session begins as a WebSocket handshake. */
  CONCORD_UPGRADE_REQUIRED: failed("a session requires a WebSocket upgrade", 426, 3),
  CONCORD_METHOD_NOT_ALLOWED: failed("method not allowed", 405, 12),
  /** The request itself took too long to arrive. */
  CONCORD_REQUEST_TOO_SLOW: failed("the request did not arrive in time", 408, 4, true),
  CONCORD_HEADERS_TOO_LARGE: failed("the request headers are too large", 431, 3),
  CONCORD_UNSUPPORTED_MEDIA_TYPE: failed("unsupported media type", 415, 3),
  /** A client sent a name and a password while auth is off. */
  CONCORD_AUTH_NOT_ENABLED: failed("authentication is not enabled", 409, 9),
  CONCORD_UNAUTHENTICATED: failed("a client certificate is required", 401, 16),
  CONCORD_PERMISSION_DENIED: failed("permission denied", 403, 7),
  /** Auth is on, and the request has neither a token nor a certificate. */
  CONCORD_CREDENTIALS_MISSING: failed("user name is empty", 401, 3),
  /** Unknown, expired or revoked, or its user is disabled. */
  CONCORD_TOKEN_INVALID: failed("invalid auth token", 401, 16),
  CONCORD_LOGIN_FAILED: failed("authentication failed, invalid user ID or password", 401, 3),
  CONCORD_TOO_MANY_LOGINS: failed("too many logins", 429, 14, true),
  CONCORD_USER_NOT_FOUND: failed("user name not found", 404, 9),
  CONCORD_USER_EXISTS: failed("user name already exists", 409, 9),
  CONCORD_ROLE_NOT_FOUND: failed("role name not found", 404, 9),
  CONCORD_ROLE_EXISTS: failed("role name already exists", 409, 9),
  CONCORD_ROLE_NAME_EMPTY: failed("role name is empty", 400, 3),
  CONCORD_ROLE_NOT_GRANTED: failed("role is not granted to the user", 409, 9),
  CONCORD_PERMISSION_NOT_GIVEN: failed("permission not given", 400, 3),
  CONCORD_PERMISSION_NOT_GRANTED: failed("permission is not granted to the role", 409, 9),
  CONCORD_ISSUER_NOT_FOUND: failed("issuer not found", 404, 5),
  CONCORD_ISSUER_UNREACHABLE: failed("cannot fetch the issuer's keys", 502, 14),
  CONCORD_SUBJECT_TAKEN: failed("another user has one of these subjects", 409, 9),
  CONCORD_TOKEN_NOT_FOUND: failed("token not found", 404, 5),
  CONCORD_ROOT_USER_MISSING: failed("root user does not exist", 409, 9),
  CONCORD_ROOT_ROLE_MISSING: failed("root user does not have root role", 409, 9),
  /** While auth is on, the root user cannot be deleted or disabled, or lose the root role. */
  CONCORD_ROOT_REQUIRED: failed("invalid auth management", 409, 3),
  CONCORD_ACCESS_CHANGED: failed("users, roles or tokens were changed concurrently", 409, 9, true),
  CONCORD_ACCESS_FULL: failed("the limit on users, roles or tokens has been reached", 507, 8),
  CONCORD_TENANT_NOT_FOUND: failed("tenant not found", 404, 5),
  CONCORD_TENANT_EXISTS: failed("tenant already exists", 409, 9),
  /** Tenant prefixes cannot overlap or change, and the role with a tenant's name belongs to that tenant. */
  CONCORD_TENANT_CONFLICT: failed("the change conflicts with a tenant", 409, 9),
  CONCORD_TENANT_FULL: failed("the write would exceed the tenant's limit of keys or bytes", 507, 8),
  CONCORD_MEMBERS_TOO_OLD: failed("not every member is known to support the newer machine version", 409, 9),
  CONCORD_UNIMPLEMENTED: failed("not implemented", 501, 12),
  CONCORD_DATA_DIR_LOCKED: failed("the data directory is in use by another process", 500, 9),
  CONCORD_MEMBER_REMOVED: failed("the member has been removed from the cluster", 410, 9),
  CONCORD_MEMBER_LOST_DATA: failed("this member lost its data; replace it", 500, 9),
  CONCORD_SECOND_CLUSTER: failed("this member has given way to another cluster with the same secret", 500, 9),
  CONCORD_DATA_NEWER: failed("this member's data was written by a newer version of Concord", 500, 9),
  CONCORD_RESTORE_UNFINISHED: failed("the data directory contains an unfinished restore", 500, 9),
  CONCORD_CONFIGURATION_INVALID: failed("the configuration is invalid", 500, 3),
  CONCORD_ADDRESS_UNAVAILABLE: failed("this machine does not have the address to listen on", 503, 14),
  CONCORD_STORAGE_FAILED: failed("this member's storage failed", 500, 13),
  CONCORD_STORAGE_DAMAGED: failed("this member's data is damaged", 500, 15),
  CONCORD_INTERNAL: failed("internal error", 500, 13),
} as const satisfies Record<string, ErrorRow>;

export type ErrorCode = keyof typeof ERROR_TABLE;

/** Exit statuses by gRPC status, following sysexits.h where it defines one. */
const EXIT_BY_GRPC: Readonly<Record<number, number>> = {
  1: 130, // cancelled
  2: 65, // etcd's elections
  3: 64, // bad input: EX_USAGE
  4: 75,
  5: 1, // not found
  7: 77, // not permitted: EX_NOPERM
  8: 75, // a limit was reached: EX_TEMPFAIL
  9: 65, // the state does not allow it: EX_DATAERR
  11: 65,
  12: 64,
  13: 70, // EX_SOFTWARE
  14: 69, // EX_UNAVAILABLE
  15: 74, // EX_IOERR
  16: 77,
};

/** 76: the write may have happened; read before trying again. */
const EXIT_BY_CODE: Readonly<Partial<Record<ErrorCode, number>>> = {
  CONCORD_OUTCOME_UNKNOWN: 76,
  CONCORD_KEY_NOT_FOUND: 1,
  CONCORD_CREDENTIALS_MISSING: 77,
  CONCORD_LOGIN_FAILED: 77,
  /** Another member can serve the request. */
  CONCORD_LEARNER_UNSUPPORTED: 69,
  CONCORD_CONFIGURATION_INVALID: 78,
  CONCORD_MEMBER_LOST_DATA: 78,
  CONCORD_SECOND_CLUSTER: 78,
  CONCORD_DATA_NEWER: 78,
  CONCORD_RESTORE_UNFINISHED: 78,
  CONCORD_STORAGE_FAILED: 74,
  /** A removed member has nothing left to do, so it exits successfully. */
  CONCORD_MEMBER_REMOVED: 0,
};

/** Exit status of a process that ends with this error. */
export function exitStatus(code: ErrorCode): number {
  return EXIT_BY_CODE[code] ?? EXIT_BY_GRPC[ERROR_TABLE[code].grpc] ?? 70;
}

/** Returns whether a value, such as one from a response or a log, is a known error code. */
export function isErrorCode(text: unknown): text is ErrorCode {
  return typeof text === "string" && Object.hasOwn(ERROR_TABLE, text);
}

/**
 * Returns the code to put in responses, which a client falls back on if it does not know the exact code. The exact code
 * is sent separately.
 */
export function generalCode(code: ErrorCode): ErrorCode {
  if (code === "CONCORD_ROWS_UNREAD") return "CONCORD_INVALID_ARGUMENT";
  return code === "CONCORD_CREDENTIALS_MISSING" ? "CONCORD_UNAUTHENTICATED" : code;
}

const BRAND = Symbol.for("concord.error");

/** A failed operation. Branch on `code`, never on the message. */
export class ConcordError extends Error {
  readonly code: ErrorCode;
  readonly details: Readonly<Record<string, unknown>>;
  readonly [BRAND] = true;

  constructor(code: ErrorCode, message?: string, options: { cause?: unknown; details?: Record<string, unknown> } = {}) {
    super(message ?? ERROR_TABLE[code].message, options.cause === undefined ? {} : { cause: options.cause });
    this.name = "ConcordError";
    this.code = code;
    this.details = options.details ?? {};
  }

  get retryable(): boolean {
    return ERROR_TABLE[this.code].retryable;
  }

  /** `unknown`: the write may have been applied. */
  get outcome(): "failed" | "unknown" {
    return ERROR_TABLE[this.code].outcome;
  }

  /** True for a ConcordError of any copy of this package. */
  static is(value: unknown): value is ConcordError {
    return typeof value === "object" && value !== null && (value as Record<symbol, unknown>)[BRAND] === true;
  }
}

/** Whether the store or a tenant has no space for a write. */
export const isStoreFull = (error: unknown): error is ConcordError =>
  ConcordError.is(error) && (error.code === "CONCORD_NO_SPACE" || error.code === "CONCORD_TENANT_FULL");

/** Limits on what is stored. They end when something is deleted or expires, which a single request does not wait for. */
const EXHAUSTED: readonly ErrorCode[] = ["CONCORD_NO_SPACE", "CONCORD_TENANT_FULL", "CONCORD_TOO_MANY_LEASES"];

/**
 * Whether an error is about the present state of the store, and not about the request or its caller. Whatever runs for a
 * long time waits and tries again after these, and only with requests that are safe to repeat.
 */
export const isTemporary = (error: unknown): error is ConcordError =>
  ConcordError.is(error) && (error.retryable || error.outcome === "unknown" || EXHAUSTED.includes(error.code));

export const invalidArgument = (message: string): ConcordError => new ConcordError("CONCORD_INVALID_ARGUMENT", message);

export const invalidConfiguration = (message: string, cause?: unknown): ConcordError =>
  new ConcordError("CONCORD_CONFIGURATION_INVALID", message, { cause });

export const usageError = (message: string): ConcordError => new ConcordError("CONCORD_USAGE", message);

/** The HTTP status that metrics record for a success. The error table has those of errors. */
export const STATUS_OK = 200;
