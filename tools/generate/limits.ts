import { RESPONSE_BYTES_MAX } from "../../node/api/calls.ts";
import { HEADER_BYTES_MAX, HEADERS_MAX, URL_BYTES_MAX } from "../../node/api/http/exchange.ts";
import { STALLED_RESPONSE_MS } from "../../node/api/http/stalled-responses.ts";
import type { SettingName } from "../../node/config/schema.ts";
import {
  BULK_ITEMS_MAX,
  FOLDER_RANGES_MAX,
  KEY_BYTES_MAX,
  LIST_LIMIT_MAX,
  SEPARATOR_BYTES_MAX,
} from "../../node/contract/rest-limits.ts";
import {
  FIELDS_MAX,
  REQUEST_POOL_BYTES,
  RESPONSE_BYTES_LEAST,
  RESPONSE_POOL_BYTES,
  UPLOAD_POOL_BYTES,
} from "../../node/contract/load-limits.ts";
import { TXN_PARTS_MAX } from "../../node/contract/wire/operations.ts";
import { REPEATED_BYTES_MAX, ROW_BYTES } from "../../node/machine/reply-meter.ts";
import { REPEATED_VISITS_MAX } from "../../node/machine/write-cost.ts";
import { STALL_MS } from "../../node/service/load/load.ts";
import { ACCESS_LIMITS } from "../../node/machine/access/shape.ts";
import { LIMIT_CEILINGS } from "../../node/machine/limits.ts";
import { LEASES_MAX } from "../../node/machine/tables/leases.ts";
import { SESSION_WINDOW } from "../../node/machine/tables/write-sessions.ts";
import { SEARCH_STEPS_MAX, SEARCHED_BYTES_MAX } from "../../node/query/condition.ts";
import { JSON_BYTES_MAX, TOKENS_MAX } from "../../node/query/json-document.ts";
import { LEVELS_MAX as PATCH_LEVELS_MAX, MEMBERS_MAX } from "../../node/query/merge-patch.ts";
import { VISITS_MAX } from "../../node/query/path-scanner.ts";
import { PATTERN_SIZE_MAX } from "../../node/query/pattern.ts";
import { IN_VALUES_MAX, LEVELS_MAX, TESTS_MAX, WHERE_BYTES_MAX } from "../../node/query/where-parser.ts";
import { CORE_DEFAULTS } from "../../node/raft/config.ts";
import { ALL_TENANTS_INDEXES_MAX, INDEXES_MAX, TENANT_INDEXES_MAX } from "../../node/runtime/queries/indexes.ts";
import { SORTED_ROWS_MAX } from "../../node/runtime/queries/requests.ts";
import { LOGIN_LIMITS } from "../../node/service/access/password-checks.ts";
import { TRANSPORT_LIMITS } from "../../node/transport/tcp/limits.ts";

/** One limit of the design: what bounds it, what happens beyond it, and the metrics that show how near it is. */
export interface LimitReference {
  readonly what: string;
  /** The settings that name it; for a fixed one, its value. */
  readonly bound: readonly SettingName[] | string;
  /** Sentences. */
  readonly beyond: string;
  readonly metrics: readonly string[];
}

const REJECTED = "concord_writes_not_done_total";
const SESSION_HITS = "concord_session_limit_hits_total";
const LOAD = "concord_request_memory_bytes";
const REQUESTS = "concord_requests_total";
const UNREAD = "concord_query_unread_total";
const MIB = 1 << 20;

/** The limits of a member, in the order in which a client may meet them. */
export const LIMIT_GROUPS: readonly { readonly title: string; readonly limits: readonly LimitReference[] }[] = [
  {
    title: "Connections and sessions",
    limits: [
      {
        what: "Open connections at each client address",
        bound: ["maxConnections"],
        beyond:
          "The oldest connection that has never shown valid credentials is closed to make room. While auth is not on, " +
          "only one that has never sent a request is. If there is none, the new one is closed. The log has a warning.",
        metrics: ["concord_connections_open"],
      },
      {
        what: "Time in which an HTTP client reads nothing of its response",
        bound: `${STALLED_RESPONSE_MS / 1000} seconds`,
        beyond:
          "The newest 4 such responses keep waiting, and older ones are aborted. Watches, other streams and downloads of backups wait without a limit.",
        metrics: ["concord_connections_open"],
      },
      {
        what: "Requests that an HTTP/2 client cancels within a second, before their response",
        bound: "10000 at once and 330 a second, or a tenth of that if they are cancelled as they are sent",
        beyond:
          "The client gets GOAWAY, and its requests in flight complete. Each response allows one more cancellation.",
        metrics: ["concord_connections_open"],
      },
      {
        what: "Open sessions",
        bound: ["maxSessions"],
        beyond: "Further ones are refused with `CONCORD_TOO_MANY_REQUESTS`.",
        metrics: ["concord_sessions_open", SESSION_HITS],
      },
      {
        what: "Unanswered requests of a session",
        bound: ["maxSessionRequests"],
        beyond: "Further ones are refused with `CONCORD_TOO_MANY_REQUESTS`.",
        metrics: ["concord_session_requests_in_flight", SESSION_HITS],
      },
      {
        what: "Open watches of a session",
        bound: ["maxSessionWatches"],
        beyond: "Further ones are refused with `CONCORD_TOO_MANY_REQUESTS`.",
        metrics: ["concord_watches_open", SESSION_HITS],
      },
      {
        what: "Frame of a session, which may hold many requests",
        bound: ["maxSessionFrameBytes"],
        beyond: "The default is 512 KiB more than `--max-request-bytes`. A larger frame ends the session.",
        metrics: [SESSION_HITS],
      },
      {
        what: "Data that waits for the client of a session to read it",
        bound: ["maxSessionBufferBytes"],
        beyond: "Requests and watches pause. After 10 seconds the watches end, with the revision to resume from.",
        metrics: ["concord_session_buffered_bytes", SESSION_HITS],
      },
    ],
  },
  {
    title: "Requests",
    limits: [
      {
        what: "Request, and value",
        bound: ["maxRequestBytes"],
        beyond: "Refused with `CONCORD_REQUEST_TOO_LARGE`.",
        metrics: [REJECTED],
      },
      {
        what: "Fields of a request",
        bound: `${FIELDS_MAX}, counting list items and nested fields`,
        beyond:
          "Rejected with `CONCORD_REQUEST_TOO_LARGE`. A transaction of 500 puts has about 2,000. On etcd's API the limit " +
          `is at least 24 times \`--max-txn-ops\`. In a session, a transaction has at most ${TXN_PARTS_MAX} operations.`,
        metrics: [REQUESTS],
      },
      {
        what: "Keys that the ranges of one write pass, all together",
        bound: `${REPEATED_VISITS_MAX} more than twice the keys in the store`,
        beyond:
          "Rejected with `CONCORD_REQUEST_TOO_LARGE`, because all later writes would wait for it. A key that is sorted counts twice.",
        metrics: [REQUESTS],
      },
      {
        what: "Memory of one response",
        bound: `a quarter of the member's memory, and at least ${RESPONSE_BYTES_LEAST / MIB} MiB`,
        beyond:
          `Rejected with \`CONCORD_REQUEST_TOO_LARGE\`. Each key counts with its value and ${ROW_BYTES} bytes. A transaction ` +
          `can return at most ${REPEATED_BYTES_MAX / MIB} MiB more than the store holds. A write is checked before it is ` +
          "applied; if its response still exceeds the limit, it ends with `CONCORD_OUTCOME_UNKNOWN`.",
        metrics: [REQUESTS],
      },
      {
        what: "Key of an etcd client",
        bound: ["maxKeyBytes"],
        beyond: "The default is `--max-request-bytes`. A longer key is refused with `CONCORD_REQUEST_TOO_LARGE`.",
        metrics: [REJECTED],
      },
      {
        what: "Key over REST, in a session and in the library",
        bound: `${KEY_BYTES_MAX} bytes`,
        beyond: "Refused with `CONCORD_INVALID_ARGUMENT`.",
        metrics: ["concord_requests_total"],
      },
      {
        what: "Operations in one branch of a transaction of an etcd client",
        bound: ["maxTxnOps"],
        beyond: "Refused with `CONCORD_TOO_MANY_OPERATIONS`.",
        metrics: [REJECTED],
      },
      {
        what: "Operations in one branch of a transaction over REST, in a session and in the library",
        bound: String(BULK_ITEMS_MAX),
        beyond:
          "The same holds for the items of a bulk request. Refused with `CONCORD_TOO_MANY_OPERATIONS`, over REST with " +
          "`CONCORD_INVALID_ARGUMENT`.",
        metrics: [REJECTED],
      },
      {
        what: "Transactions inside transactions",
        bound: `${LIMIT_CEILINGS.nestingMax} levels`,
        beyond: "Refused with `CONCORD_TOO_MANY_OPERATIONS`.",
        metrics: [REJECTED],
      },
      {
        what: "Address of an HTTP request",
        bound: `${URL_BYTES_MAX / 1024} KiB`,
        beyond: "Refused with `CONCORD_URI_TOO_LONG`.",
        metrics: ["concord_requests_total"],
      },
      {
        what: "Headers of an HTTP request",
        bound: `${HEADER_BYTES_MAX / 1024} KiB, and ${HEADERS_MAX} of them`,
        beyond: "Refused with `CONCORD_HEADERS_TOO_LARGE`.",
        metrics: ["concord_requests_total"],
      },
      {
        what: "Keys and values of one answer over REST and in a session",
        bound: `${RESPONSE_BYTES_MAX / MIB} MiB`,
        beyond: "Refused with `CONCORD_REQUEST_TOO_LARGE`. Read fewer keys at a time.",
        metrics: ["concord_requests_total"],
      },
      {
        what: "Compressed values of one answer, at their original length",
        bound: "1 GiB",
        beyond: "Refused with `CONCORD_REQUEST_TOO_LARGE`. Read fewer keys at a time.",
        metrics: ["concord_requests_total"],
      },
      {
        what: "Writes in the log that are not committed yet",
        bound: `${CORE_DEFAULTS.uncommittedBytesMax / MIB} MiB, or ${CORE_DEFAULTS.uncommittedEntriesMax} writes`,
        beyond: "Further ones are refused with `CONCORD_TOO_MANY_REQUESTS`.",
        metrics: ["concord_writes_pending", REJECTED],
      },
      {
        what: "Writes that wait for a leader",
        bound: "20000",
        beyond: "Further ones are refused with `CONCORD_TOO_MANY_REQUESTS`.",
        metrics: ["concord_writes_pending", REJECTED],
      },
    ],
  },
  {
    title: "All requests together",
    limits: [
      {
        what: "Received bytes of unfinished requests",
        bound: `a quarter of the member's free memory, from ${REQUEST_POOL_BYTES / MIB} to ${UPLOAD_POOL_BYTES / MIB} MiB`,
        beyond:
          "Uploads that have been incomplete for 2 seconds are rejected with `CONCORD_TOO_MANY_REQUESTS`, or else the " +
          "new one is; a session is closed instead. Requests of up to 4 KiB are not affected.",
        metrics: [LOAD],
      },
      {
        what: "Large requests that are being decoded and handled",
        bound: `${REQUEST_POOL_BYTES / MIB} MiB`,
        beyond: "Further ones wait, and connections take turns. A larger request runs alone.",
        metrics: [LOAD],
      },
      {
        what: "Responses that are being built or sent",
        bound: `${RESPONSE_POOL_BYTES / MIB} MiB`,
        beyond:
          "Further large ones wait, and connections take turns. A larger response runs alone. While another client " +
          `waits, a connection that reads less than 256 KiB of its responses in ${STALL_MS / 1000} seconds is closed.`,
        metrics: [LOAD],
      },
    ],
  },
  {
    title: "Queries and indexes",
    limits: [
      {
        what: "A `where`",
        bound: `${WHERE_BYTES_MAX / 1024} KiB, ${TESTS_MAX} tests, ${LEVELS_MAX} levels, ${IN_VALUES_MAX} values in a list, and patterns of ${PATTERN_SIZE_MAX} parts`,
        beyond: "Refused with `CONCORD_INVALID_ARGUMENT`.",
        metrics: [REQUESTS],
      },
      {
        what: "JSON that is filtered, sorted or merged into",
        bound: `${JSON_BYTES_MAX / MIB} MiB, and ${TOKENS_MAX} names and values`,
        beyond:
          "The row is [unread](../develop/queries.md#unread-rows). A merge is refused with `CONCORD_CONDITION_FAILED`.",
        metrics: [UNREAD],
      },
      {
        what: "Fields and elements that a path passes in one row",
        bound: String(VISITS_MAX),
        beyond: "The row is unread.",
        metrics: [UNREAD],
      },
      {
        what: "Text that `contains` and `matches` search",
        bound: `${SEARCHED_BYTES_MAX / 1024} KiB, and in one row ${SEARCH_STEPS_MAX} for its length times the size of the pattern`,
        beyond: "The row is unread.",
        metrics: [UNREAD],
      },
      {
        what: "Rows of a query that is not in the order of keys",
        bound: String(SORTED_ROWS_MAX),
        beyond: "A higher `limit` is refused with `CONCORD_INVALID_ARGUMENT`.",
        metrics: [REQUESTS],
      },
      {
        what: "A page of a folder",
        bound: `${LIST_LIMIT_MAX} entries, and a separator of ${SEPARATOR_BYTES_MAX} bytes`,
        beyond: "Refused with `CONCORD_INVALID_ARGUMENT`.",
        metrics: [REQUESTS],
      },
      {
        what: "Separate ranges that a user may read within one folder",
        bound: String(FOLDER_RANGES_MAX),
        beyond: "Refused with `CONCORD_REQUEST_TOO_LARGE`. Folders further down still open.",
        metrics: [REQUESTS],
      },
      {
        what: "Patch of a merge",
        bound: `${JSON_BYTES_MAX / MIB} MiB, ${PATCH_LEVELS_MAX} levels and ${MEMBERS_MAX} fields`,
        beyond: "Refused with `CONCORD_INVALID_ARGUMENT`.",
        metrics: [REQUESTS],
      },
      {
        what: "Indexes",
        bound: `${INDEXES_MAX}, with a tenth of the quota as additional memory. Besides, ${TENANT_INDEXES_MAX} for each tenant and ${ALL_TENANTS_INDEXES_MAX} for all tenants, with 5 % of the quota`,
        beyond: "An [index](../develop/indexes.md) beyond that is `invalid` or has `noSpace`, and its queries scan.",
        metrics: ["concord_index_bytes", "concord_query_rows_looked_total"],
      },
    ],
  },
  {
    title: "Stored data",
    limits: [
      {
        what: "Data, including history",
        bound: ["quotaBackendBytes"],
        beyond:
          "By default it follows from memory and disk. Writes are refused with `CONCORD_NO_SPACE` until there is room: " +
          "[what to do](../operate/troubleshooting.md#the-store-is-full).",
        metrics: ["concord_store_bytes", "concord_store_quota_bytes", "concord_alarms_active"],
      },
      {
        what: "History",
        bound: ["autoCompactionMode", "autoCompactionRetention"],
        beyond:
          "By default one hour is kept, or everything if an `--initial-cluster` flag is given. Older history is discarded: reads and watches that begin there are refused with `CONCORD_COMPACTED`.",
        metrics: ["concord_store_revision", "concord_store_compact_revision"],
      },
      {
        what: "History for watches that are open when it is discarded",
        bound: "10 seconds",
        beyond: "A watch that has not read it by then ends with `CONCORD_COMPACTED`.",
        metrics: ["concord_watches_open", "concord_store_bytes"],
      },
      {
        what: "Values that are stored as they are",
        bound: ["compressValuesOver"],
        beyond: "Longer ones are compressed, if that saves a quarter.",
        metrics: ["concord_store_compressed_values", "concord_store_saved_bytes"],
      },
      {
        what: "Leases",
        bound: String(LEASES_MAX),
        beyond: "Further ones are refused with `CONCORD_TOO_MANY_LEASES`.",
        metrics: ["concord_store_leases", REJECTED],
      },
      {
        what: "Keys with a time to live",
        bound: ["quotaBackendBytes"],
        beyond: "They have no limit of their own.",
        metrics: ["concord_store_rows_with_end"],
      },
      {
        what: "Idempotency keys and write sessions",
        bound: ["idempotencyTtl", "idempotencyBytesMax"],
        beyond:
          "They are forgotten after that time. While there is no room, which is half of the quota by default, writes with " +
          "new ones are refused with `CONCORD_IDEMPOTENCY_FULL`.",
        metrics: ["concord_idempotency_bytes", "concord_idempotency_bytes_max", REJECTED],
      },
      {
        what: "Writes of a write session, counted from its oldest unanswered one",
        bound: String(SESSION_WINDOW),
        beyond: "The client starts another write session.",
        metrics: ["concord_idempotency_sessions"],
      },
    ],
  },
  {
    title: "Users and logins",
    limits: [
      {
        what: "Users, roles and tokens",
        bound: `${ACCESS_LIMITS.objects.user}, ${ACCESS_LIMITS.objects.role} and ${ACCESS_LIMITS.objects.token}, together ${ACCESS_LIMITS.bytes / MIB} MiB`,
        beyond: `A user has at most ${ACCESS_LIMITS.tokensOfUser} tokens. Further ones are refused with \`CONCORD_ACCESS_FULL\`.`,
        metrics: [REJECTED],
      },
      {
        what: "Permissions of a role, roles of a user, and characters of a name",
        bound: `${ACCESS_LIMITS.permissionsOfRole}, ${ACCESS_LIMITS.rolesOfUser} and ${ACCESS_LIMITS.textLength}`,
        beyond: "The change is refused with `CONCORD_INVALID_ARGUMENT`.",
        metrics: [REQUESTS],
      },
      {
        what: "Tenants, and the users, roles and tokens of one",
        bound: `${ACCESS_LIMITS.objects.tenant}, and ${ACCESS_LIMITS.objectsOfTenant} of together ${ACCESS_LIMITS.bytesOfTenant / MIB} MiB`,
        beyond: "Further ones are refused with `CONCORD_ACCESS_FULL`.",
        metrics: [REJECTED],
      },
      {
        what: "Issuers of JWTs, characters of one with its keys, and subjects of a user",
        bound: `${ACCESS_LIMITS.objects.issuer}, ${ACCESS_LIMITS.settingLength} and ${ACCESS_LIMITS.subjectsOfUser}`,
        beyond: "The change is refused.",
        metrics: [REQUESTS],
      },
      {
        what: "Passwords that wait to be checked",
        bound: `${LOGIN_LIMITS.waiting}, and ${LOGIN_LIMITS.waitingOfAddress} from one address`,
        beyond: "Further logins are refused with `CONCORD_TOO_MANY_LOGINS`.",
        metrics: [REQUESTS],
      },
      {
        what: "Requests a second of a user, at each member",
        bound: "none, unless `concord user limit` sets one",
        beyond: "Further ones are refused with `CONCORD_TOO_MANY_REQUESTS`. Starting a watch counts as a request.",
        metrics: [REQUESTS],
      },
    ],
  },
  {
    title: "Between members",
    limits: [
      {
        what: "Data that waits to be sent to another member",
        bound: `${TRANSPORT_LIMITS.bufferBytesMax / MIB} MiB`,
        beyond: "Further messages are dropped. Raft sends them again.",
        metrics: ["concord_peer_buffered_bytes", "concord_peer_dropped_frames_total"],
      },
      {
        what: "Log that a member retains for a continuous backup",
        bound: "64 MiB, and for 60 seconds after the last request for it",
        beyond: "The backup starts again with a complete one.",
        metrics: ["concord_process_resident_bytes"],
      },
      {
        what: "Members with a vote",
        bound: "3 to 7 are recommended",
        beyond: "More are possible, but every write waits for a majority of them.",
        metrics: ["concord_cluster_voters"],
      },
    ],
  },
];

export const LIMITS: readonly LimitReference[] = LIMIT_GROUPS.flatMap(({ limits }) => limits);
