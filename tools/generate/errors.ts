import { adviceFor } from "../../node/contract/advice.ts";
import { ERROR_TABLE, type ErrorCode, exitStatus } from "../../common/errors.ts";
import { code, item, section, sentence } from "./markdown.ts";

/** The error codes in the order of the reference, each with an optional explanation in addition to its message. */
const GROUPS: readonly (readonly [title: string, codes: Readonly<Partial<Record<ErrorCode, string>>>])[] = [
  [
    "The cluster is temporarily unavailable",
    {
      CONCORD_NO_LEADER: "A majority of the members must be running and able to reach each other.",
      CONCORD_NOT_LEADER: "Another member is the leader now.",
      CONCORD_LEADER_CHANGED: "The write was not applied.",
      CONCORD_UNHEALTHY: "",
      CONCORD_UNREACHABLE: "The connection failed, or it closed before a read got its response.",
      CONCORD_TIMEOUT: "The request was a read, or a write that was certainly not applied.",
      CONCORD_STOPPED: "Try another member.",
      CONCORD_FOUNDING: "",
      CONCORD_WAITING: "",
      CONCORD_LEARNER_UNSUPPORTED: "Send the request to a voting member.",
    },
  ],
  [
    "The outcome of a write is unknown",
    {
      CONCORD_OUTCOME_UNKNOWN:
        "The write may have been applied, or may still be: " +
        "[repeat it safely](../develop/writes.md#retry-a-write-safely).",
      CONCORD_WRITE_ACKNOWLEDGED:
        "This is a late retry of a write that may have been applied, and will not be applied again. " +
        "Read the keys to learn their state.",
    },
  ],
  [
    "A limit was reached",
    {
      CONCORD_NO_SPACE:
        "The store has reached its quota: see [what to do](../operate/troubleshooting.md#the-store-is-full).",
      CONCORD_TOO_MANY_REQUESTS:
        "The member has reached its limit on requests, watches or sessions. Retry with backoff.",
      CONCORD_REQUEST_TOO_LARGE: "A request, key, value or response is larger than the [limits](limits.md) allow.",
      CONCORD_TOO_MANY_OPERATIONS: "Split the transaction.",
      CONCORD_TOO_MANY_LEASES: "",
      CONCORD_IDEMPOTENCY_FULL: "Retries with existing idempotency keys still work.",
      CONCORD_URI_TOO_LONG: "",
      CONCORD_HEADERS_TOO_LARGE: "",
      CONCORD_REQUEST_TOO_SLOW: "",
    },
  ],
  [
    "Keys, revisions and conditions",
    {
      CONCORD_KEY_NOT_FOUND: "",
      CONCORD_CONDITION_FAILED: "The key is not at the expected revision, or exists although it should not.",
      CONCORD_ROWS_UNREAD:
        "Narrow the selection, or [skip those keys](../develop/queries.md#skipped-keys) with `partial`. REST reports this code in `type`, and `CONCORD_INVALID_ARGUMENT` in `code`.",
      CONCORD_VALUE_INVALID:
        "Raised by a [typed view](../develop/typed-json.md#invalid-values). Replace or delete the key.",
      CONCORD_COMPACTED: "That part of the history was discarded. Read the current keys, and watch from there.",
      CONCORD_FUTURE_REVISION: "",
      CONCORD_KEY_EMPTY: "",
      CONCORD_DUPLICATE_KEY: "A transaction may write each key only once.",
      CONCORD_IDEMPOTENCY_CONFLICT: "Use a new idempotency key for each write.",
      CONCORD_VALUE_PROVIDED: "A put that keeps the current value must not include a value.",
      CONCORD_LEASE_PROVIDED: "A put that keeps the current lease must not include a lease.",
      CONCORD_INVALID_SORT_OPTION: "",
      CONCORD_TTL_TOO_LARGE: "",
    },
  ],
  [
    "Leases, locks and elections",
    {
      CONCORD_LEASE_NOT_FOUND: "The lease has expired, was revoked, or never existed.",
      CONCORD_LEASE_EXISTS: "",
      CONCORD_LEASE_TTL_TOO_LARGE: "",
      CONCORD_LOCK_HELD: "",
      CONCORD_ELECTION_HELD: "",
      CONCORD_ELECTION_NO_LEADER: "",
      CONCORD_ELECTION_NOT_LEADER: "The caller is no longer the leader of this election.",
      CONCORD_ELECTION_KEY_MISSING: "",
    },
  ],
  [
    "Invalid requests",
    {
      CONCORD_INVALID_ARGUMENT: "The message names the argument and what was expected.",
      CONCORD_USAGE: "",
      CONCORD_FILE_FAILED: "This concerns a file that a command uses, not a member's data.",
      CONCORD_NOT_FOUND: "",
      CONCORD_METHOD_NOT_ALLOWED: "",
      CONCORD_UNSUPPORTED_MEDIA_TYPE: "",
      CONCORD_UPGRADE_REQUIRED: "",
      CONCORD_UNIMPLEMENTED: "",
      CONCORD_CANCELLED: "The client cancelled the request.",
    },
  ],
  [
    "Authentication and permissions",
    {
      CONCORD_UNAUTHENTICATED: "",
      CONCORD_CREDENTIALS_MISSING:
        "Auth is on, and the request has neither a token nor a certificate. REST reports this code in `type`, and `CONCORD_UNAUTHENTICATED` in `code`.",
      CONCORD_TOKEN_INVALID: "The token is unknown, expired or revoked, or its user is disabled.",
      CONCORD_LOGIN_FAILED: "",
      CONCORD_TOO_MANY_LOGINS: "See [Wrong passwords](../secure/users.md#failed-logins).",
      CONCORD_PERMISSION_DENIED:
        "The user lacks [a permission](../secure/users.md#permissions-and-capabilities), the request needs " +
        "[an administrator](../secure/security.md#administrators), or it comes from " +
        "[a web page](../secure/security.md#cross-origin-requests) that is not allowed.",
      CONCORD_AUTH_NOT_ENABLED: "",
    },
  ],
  [
    "Managing users, roles and tokens",
    {
      CONCORD_USER_NOT_FOUND: "",
      CONCORD_USER_EXISTS: "",
      CONCORD_ROLE_NOT_FOUND: "",
      CONCORD_ROLE_EXISTS: "",
      CONCORD_ROLE_NAME_EMPTY: "",
      CONCORD_ROLE_NOT_GRANTED: "",
      CONCORD_PERMISSION_NOT_GIVEN: "",
      CONCORD_PERMISSION_NOT_GRANTED: "",
      CONCORD_TENANT_NOT_FOUND: "",
      CONCORD_TENANT_EXISTS: "",
      CONCORD_TENANT_CONFLICT: "See [Tenants](../secure/tenants.md#add-a-tenant).",
      CONCORD_TENANT_FULL: "See [Tenants](../secure/tenants.md#limits).",
      CONCORD_ISSUER_NOT_FOUND: "",
      CONCORD_ISSUER_UNREACHABLE: "See [JWTs](../secure/jwt.md#refresh-signing-keys).",
      CONCORD_SUBJECT_TAKEN: "A JWT subject can belong to only one user.",
      CONCORD_TOKEN_NOT_FOUND: "",
      CONCORD_ROOT_USER_MISSING: "",
      CONCORD_ROOT_ROLE_MISSING: "",
      CONCORD_ACCESS_CHANGED: "",
      CONCORD_ROOT_REQUIRED: "The change would lock root out.",
      CONCORD_ACCESS_FULL: "See [Limits](limits.md#users-and-logins).",
      CONCORD_MEMBERS_TOO_OLD: "See [Raise the machine version](../operate/upgrading.md#raise-the-machine-version).",
    },
  ],
  [
    "Membership changes",
    {
      CONCORD_CHANGE_IN_PROGRESS: "Only one membership change runs at a time.",
      CONCORD_WOULD_LOSE_QUORUM: "",
      CONCORD_MEMBER_NOT_FOUND: "",
      CONCORD_MEMBER_EXISTS: "",
      CONCORD_PEER_URL_EXISTS: "",
      CONCORD_MEMBER_URLS_INVALID: "",
      CONCORD_PEER_UNREACHABLE: "",
      CONCORD_PEER_NOT_EMPTY: "",
      CONCORD_MEMBER_NOT_LEARNER: "",
      CONCORD_LEARNER_NOT_READY: "",
      CONCORD_TRANSFER_FAILED: "",
      CONCORD_BAD_LEADER_TRANSFEREE: "The target is not a voting member.",
      CONCORD_ALREADY_FOUNDED: "",
      CONCORD_CLUSTER_MISMATCH:
        "The member belongs to another cluster. See [Clients after a restore](../operate/restore.md#clients-after-a-restore).",
      CONCORD_DOWNGRADE_VERSION_FORMAT: "",
      CONCORD_DOWNGRADE_TARGET_INVALID: "There is no older data version to downgrade to.",
    },
  ],
  [
    "A member fails to start or run",
    {
      CONCORD_CONFIGURATION_INVALID: "The message names the setting, and the line in the file.",
      CONCORD_ADDRESS_UNAVAILABLE: "At boot, it may still come, so a service manager should restart the server.",
      CONCORD_DATA_DIR_LOCKED: "",
      CONCORD_DATA_NEWER: "Start the version that wrote it, or a newer one.",
      CONCORD_MEMBER_LOST_DATA: "",
      CONCORD_MEMBER_REMOVED: "",
      CONCORD_RESTORE_UNFINISHED: "",
      CONCORD_SECOND_CLUSTER: "See [A second cluster](../operate/joining.md#prevent-a-second-cluster).",
      CONCORD_STORAGE_FAILED: "",
      CONCORD_STORAGE_DAMAGED: "See [Damaged data](../operate/troubleshooting.md#damaged-data).",
      CONCORD_INTERNAL: "This is a bug in Concord. The member's log has the details.",
    },
  ],
];

/** Lists every error code. @throws Error if a code is in no group. */
export function errorCodes(): string {
  const known = GROUPS.flatMap(([, codes]) => Object.keys(codes));
  const missing = Object.keys(ERROR_TABLE).filter((each) => !known.includes(each));
  if (missing.length > 0) throw new Error(`Errors in no group: ${missing.join(", ")}`);
  return GROUPS.map(([title, codes]) =>
    section(
      3,
      title,
      Object.entries(codes)
        .map(([each, more]) => errorItem(each as ErrorCode, more))
        .join(""),
    ),
  ).join("\n");
}

function errorItem(each: ErrorCode, more: string): string {
  const { message, grpc } = ERROR_TABLE[each];
  const advice = adviceFor(each);
  const meaning = [`"${message}".`, more, advice === undefined ? "" : sentence(advice)].filter((part) => part !== "");
  return item([`${codeWithStatuses(each, grpc)}: ${meaning.join(" ")}`]);
}

/**
 * Formats a code with its HTTP, gRPC and exit status. The gRPC status is a parameter, because the hub has its own for
 * some codes.
 */
export function codeWithStatuses(each: ErrorCode, grpc: number): string {
  const { http, retryable } = ERROR_TABLE[each];
  return `${code(each)} (${http}, ${grpc}, ${exitStatus(each)}${retryable ? ", **retry**" : ""})`;
}
