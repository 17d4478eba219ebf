import type { GrpcRequest, HttpRequest, SessionStep } from "./apis.ts";
import { get, json, post, put, remove } from "./http-requests.ts";
import type { Result } from "./program.ts";
import { fieldsOf, frameOf } from "./session-records.ts";

// The requests that are sent in order to each API of a new single member. `<member>`, `<cluster>` and `<revision>` (the
// store's current one) are placeholders.

const DAY = 86_400;
const LEASE = "00000000000a1ea5";

export const REST: readonly HttpRequest[] = [
  put("rest%2Fa?compress=false", "one", { "if-none-match": "*", "content-type": "text/plain" }),
  put("rest%2Fa", "two", { "if-match": '"<revision>"' }),
  put("rest%2Fa", "no", { "if-match": '"1"' }),
  put("rest%2Fa", "no", { "if-none-match": "*" }),
  put(`rest%2Fends?ttlSeconds=${DAY}`, "x", { "idempotency-key": "rest-1" }),
  put(`rest%2Fends?ttlSeconds=${DAY}`, "x", { "idempotency-key": "rest-1" }),
  get("/api/v1/idempotency/rest-1"),
  get("/api/v1/idempotency/rest-2"),
  json("PATCH", `/api/v1/kv/rest%2Fends?ttlSeconds=${2 * DAY}`),
  json("PATCH", "/api/v1/kv/rest%2Fnobody?ttlSeconds=5"),
  post("/api/v1/leases", { id: LEASE, ttlSeconds: DAY }),
  post("/api/v1/leases", { id: LEASE, ttlSeconds: DAY }),
  put(`rest%2Fleased?lease=${LEASE}`, "y"),
  put("rest%2Fleased?lease=00000000000000ff", "y"),
  get("/api/v1/leases"),
  get(`/api/v1/leases/${LEASE}?keys=true`),
  post(`/api/v1/leases/${LEASE}/keepalive`),
  get("/api/v1/kv/rest%2Fa"),
  get("/api/v1/kv/rest%2Fa?consistency=eventual&minRevision=2&maxStalenessMs=60000"),
  get("/api/v1/kv/rest%2Fa?revision=2&consistency=leader", { accept: "application/octet-stream" }),
  get("/api/v1/kv/rest%2Fnobody"),
  get("/api/v1/kv?prefix=rest%2F&limit=2"),
  get("/api/v1/kv?prefix=rest%2F&keysOnly=true&revision=3"),
  post("/api/v1/bulk/put", {
    items: [
      { keyText: "bulk/1", valueText: "1", contentType: "text/plain" },
      { key: "YnVsay8y", value: "/w==", lease: LEASE },
      { keyText: "bulk/3", valueText: "3", ttlSeconds: DAY },
    ],
  }),
  post("/api/v1/bulk/get", { keys: [{ keyText: "bulk/1" }, { key: "eA==" }], consistency: "eventual", minRevision: 1 }),
  post("/api/v1/bulk/touch", { items: [{ keyText: "bulk/3", ttlSeconds: 0 }] }),
  post("/api/v1/bulk/delete", { keys: [{ keyText: "bulk/1" }, { keyText: "bulk/x" }] }),
  post("/api/v1/txn", {
    compare: [
      { keyText: "rest/a", target: "value", valueText: "two" },
      { keyText: "rest/a", target: "version", result: "greater", version: 1 },
      { keyText: "rest/", prefix: true, target: "createRevision", result: "notEqual", createRevision: 0 },
      { keyText: "rest/leased", target: "lease", lease: LEASE },
      { keyText: "rest/nobody", target: "exists", exists: false },
    ],
    success: [
      { put: { keyText: "rest/a", valueText: "three", previous: true } },
      { put: { keyText: "rest/leased", keepValue: true, keepLease: true } },
      { get: { keyText: "rest/", rangeEndText: "rest0", sortBy: "modRevision", sortOrder: "descend", limit: 2 } },
      { get: { keyText: "rest/", prefix: true, countOnly: true, minModRevision: 2, maxCreateRevision: 100 } },
      { delete: { keyText: "bulk/2", previous: true } },
      { touch: { keyText: "rest/ends", ttlSeconds: 3 * DAY } },
      { txn: { compare: [{ keyText: "a", target: "exists", exists: true }], failure: [{ get: { keyText: "a" } }] } },
    ],
  }),
  get("/api/v1/history/rest%2Fa?limit=2"),
  get("/api/v1/history/rest%2Fa?from=2&to=3"),
  { ...get("/api/v1/watch?prefix=rest%2F&revision=2&previous=true"), messages: 4 },
  { ...get("/api/v1/watch?key=rest%2Fa&filter=nodelete", { "last-event-id": "3" }), messages: 2 },
  post("/api/v1/locks/jobs", { leaseId: LEASE, waitMs: 10 }),
  post("/api/v1/locks/jobs", { ttlSeconds: DAY, waitMs: 1 }),
  remove(`/api/v1/locks/jobs/${LEASE}`),
  post("/api/v1/elections/boss", { leaseId: LEASE, valueText: "n1" }),
  get("/api/v1/elections/boss"),
  json("PUT", `/api/v1/elections/boss/${LEASE}`, { fencingToken: "<revision>", valueText: "n2" }),
  json("PUT", `/api/v1/elections/boss/${LEASE}`, { fencingToken: 1, valueText: "n3" }),
  remove(`/api/v1/elections/boss/${LEASE}`),
  get("/api/v1/elections/boss"),
  post("/api/v1/compact", { revision: 4 }),
  post("/api/v1/compact", { revision: 2 }),
  get("/api/v1/kv/rest%2Fa?revision=2"),
  get("/api/v1/history/rest%2Fa"),
  remove("/api/v1/kv/rest%2Fa", { "if-match": '"1"' }),
  remove("/api/v1/kv/rest%2Fa"),
  remove("/api/v1/kv?key=rest%2Fends&rangeEnd=rest%2Fends0"),
  remove("/api/v1/kv?prefix=rest%2F"),
  remove(`/api/v1/leases/${LEASE}`),
  remove(`/api/v1/leases/${LEASE}`),
  put("", "no key"),
  post("/api/v1/txn", { sucess: [] }),
  get("/api/v1/nothing"),
  put("rest%2Fjson", '{"env":"prod"}', { "content-type": "application/json" }),
  get(`/api/v1/kv?prefix=rest%2F&partial=true&where=${encodeURIComponent('{"/env":"prod"}')}`),
  put("rest%2Fjson", "{}", { "x-http-method-override": "DELETE" }),
  ...[remove("/api/v1/kv?prefix="), remove("/api/v1/kv?prefix=&all=true")],
  post("/api/v1/txn", { success: [{ delete: { keyText: "", prefix: true, all: true } }] }),
  get("/api/v1/status"),
];

export const ADMIN: readonly HttpRequest[] = [
  get("/admin/v1/status"),
  get("/admin/v1/hash?revision=<revision>"),
  post("/admin/v1/transfer", { to: "" }),
  post("/admin/v1/transfer", { to: "00000000000000ff" }),
  post("/admin/v1/members/00000000000000ff/promote"),
  post("/admin/v1/members/<member>/promote"),
  remove("/admin/v1/members/00000000000000ff"),
  remove("/admin/v1/members/<member>"),
  post("/admin/v1/grant", { clusterId: "00000000000000c1", clusterUid: "u", size: 1, memberName: "n1" }),
  get("/livez?verbose"),
  get("/readyz?verbose"),
  get("/startupz"),
  get("/health"),
  get("/version"),
];

const text = (value: string): string => Buffer.from(value).toString("base64");
const gateway = (method: string, body: object): HttpRequest => post(`/v3/${method}`, body);

export const GATEWAY: readonly HttpRequest[] = [
  gateway("kv/put", { key: text("g/a"), value: text("1") }),
  gateway("kv/put", { key: text("g/a"), value: text("2"), prev_kv: true }),
  gateway("kv/range", { key: text("g/"), range_end: text("g0"), sort_order: "DESCEND", sort_target: "MOD" }),
  gateway("kv/txn", {
    compare: [{ key: text("g/a"), result: "EQUAL", target: "VERSION", version: "2" }],
    success: [{ requestPut: { key: text("g/b"), value: text("3") } }, { requestRange: { key: text("g/a") } }],
    failure: [{ requestDeleteRange: { key: text("g/a") } }],
  }),
  { ...gateway("watch", { create_request: { key: text("g/a"), start_revision: "1" } }), messages: 1 },
  gateway("lease/grant", { TTL: DAY, ID: 77 }),
  gateway("lease/timetolive", { ID: 77, keys: true }),
  gateway("lease/leases", {}),
  gateway("lease/keepalive", { ID: 77 }),
  gateway("lock/lock", { name: text("gate"), lease: 77 }),
  gateway("election/campaign", { name: text("chair"), lease: 77, value: text("n1") }),
  gateway("election/leader", { name: text("chair") }),
  gateway("lease/revoke", { ID: 77 }),
  gateway("kv/lease/revoke", { ID: 77 }),
  gateway("kv/deleterange", { key: text("g/"), range_end: text("g0"), prev_kv: true }),
  gateway("election/leader", { name: text("chair") }),
  gateway("cluster/member/list", {}),
  gateway("maintenance/status", {}),
  gateway("maintenance/alarm", { action: "GET" }),
  gateway("kv/range", { key: 7 }),
];

const request = (service: string, method: string, ...messages: readonly object[]): GrpcRequest => ({
  service: `etcdserverpb.${service}`,
  method,
  messages,
});
const ALL = { key: text("e/"), range_end: text("e0") };

export const ETCD: readonly GrpcRequest[] = [
  request("KV", "Put", { key: text("e/a"), value: text("1") }),
  request("KV", "Put", { key: text("e/a"), value: text("2"), prev_kv: true }),
  { ...request("KV", "Put", { key: text("e/b"), value: text("3") }), metadata: { "idempotency-key": "e-1" } },
  { ...request("KV", "Put", { key: text("e/b"), value: text("3") }), metadata: { "idempotency-key": "e-1" } },
  request("KV", "Put", { key: text("e/a"), ignore_value: true, ignore_lease: true }),
  request("KV", "Put", { key: text("e/c"), value: text("4"), lease: "12345" }),
  request("KV", "Put", { value: text("no key") }),
  request("KV", "Range", ALL),
  request("KV", "Range", { ...ALL, limit: 1, keys_only: true, sort_order: "DESCEND", sort_target: "VALUE" }),
  request("KV", "Range", {
    ...ALL,
    serializable: true,
    count_only: true,
    min_mod_revision: 1,
    max_create_revision: 9999,
  }),
  request("KV", "Range", { ...ALL, revision: 999_999 }),
  request("KV", "RangeStream", ALL),
  request("KV", "Txn", {
    compare: [
      { key: text("e/a"), target: "VALUE", result: "EQUAL", value: text("2") },
      { ...ALL, target: "CREATE", result: "GREATER", create_revision: 0 },
      { key: text("e/a"), target: "MOD", result: "NOT_EQUAL", mod_revision: 1 },
      { key: text("e/a"), target: "LEASE", result: "LESS", lease: 1 },
    ],
    success: [
      { request_put: { key: text("e/a"), value: text("5"), prev_kv: true } },
      { request_delete_range: { key: text("e/b"), prev_kv: true } },
      { request_txn: { failure: [], success: [{ request_range: ALL }] } },
    ],
  }),
  {
    ...request("Watch", "Watch", { create_request: { ...ALL, start_revision: "<revision>", prev_kv: true } }),
    answers: 2,
  },
  {
    ...request("Watch", "Watch", { create_request: { ...ALL, watch_id: 7 } }, { cancel_request: { watch_id: 7 } }),
    answers: 2,
  },
  request("Lease", "LeaseGrant", { TTL: DAY, ID: 4711 }),
  request("Lease", "LeaseGrant", { TTL: DAY, ID: 4711 }),
  request("KV", "Put", { key: text("e/leased"), value: text("6"), lease: 4711 }),
  request("Lease", "LeaseTimeToLive", { ID: 4711, keys: true }),
  request("Lease", "LeaseTimeToLive", { ID: 4712 }),
  request("Lease", "LeaseLeases", {}),
  { ...request("Lease", "LeaseKeepAlive", { ID: 4711 }, { ID: 4712 }), answers: 2 },
  { service: "v3lockpb.Lock", method: "Lock", messages: [{ name: text("lock"), lease: 4711 }] },
  { service: "v3lockpb.Lock", method: "Unlock", messages: [{ key: text("lock/1267") }] },
  {
    service: "v3electionpb.Election",
    method: "Campaign",
    messages: [{ name: text("boss"), lease: 4711, value: "eA==" }],
  },
  { service: "v3electionpb.Election", method: "Leader", messages: [{ name: text("boss") }] },
  { service: "v3electionpb.Election", method: "Observe", messages: [{ name: text("boss") }], answers: 1 },
  request("Lease", "LeaseRevoke", { ID: 4711 }),
  request("Lease", "LeaseRevoke", { ID: 4711 }),
  { service: "v3electionpb.Election", method: "Leader", messages: [{ name: text("boss") }] },
  request("KV", "Compact", { revision: "<revision>", physical: true }),
  request("KV", "Compact", { revision: 1 }),
  request("KV", "Range", { ...ALL, revision: 2 }),
  { ...request("Watch", "Watch", { create_request: { ...ALL, start_revision: 2 } }), answers: 2 },
  request("KV", "DeleteRange", { ...ALL, prev_kv: true }),
  request("Cluster", "MemberList", { linearizable: true }),
  request("Cluster", "MemberPromote", { ID: 5 }),
  request("Maintenance", "Status", {}),
  request("Maintenance", "Alarm", { action: "GET" }),
  request("Maintenance", "Defragment", {}),
  request("Maintenance", "HashKV", {}),
  request("Auth", "AuthStatus", {}),
];

const ID = 0x5e55n;
const row = (key: string, ...more: Parameters<typeof fieldsOf>[0]): Buffer => fieldsOf([[1, key], ...more]);
const one = (frame: string): SessionStep => ({ frame, records: 1 });
const RANGE = [
  [1, "s/"],
  [2, "s0"],
] as const;

export const SESSION: readonly SessionStep[] = [
  one(frameOf(0x40, 0, [1, 1])),
  // This frame creates a watch and makes a put, which the watch reports.
  {
    frame: frameOf(0x20, 9, ...RANGE, [4, ""]) + frameOf(0x02, 1, [1, "s/a"], [3, "v1"], [9, "text/plain"]),
    records: 3,
  },
  { frame: frameOf(0x02, 1, [1, "s/a"], [3, "v2"], [5, ""], [8, DAY * 1000], [35, "key"], [128, 1]), records: 2 },
  { frame: frameOf(0x22, 9), records: 1 },
  { frame: frameOf(0x21, 9), records: 1 },
  one(frameOf(0x02, 1, [1, "s/a"], [3, "v2"], [5, ""], [8, DAY * 1000], [35, "key"], [128, 1])),
  one(frameOf(0x07, 2, [1, "key"])),
  one(frameOf(0x04, 3, [1, "s/a"], [3, 2 * DAY * 1000])),
  one(frameOf(0x10, 4, [1, ID], [2, DAY])),
  one(
    frameOf(
      0x02,
      5,
      [1, "s/b"],
      [3, "x"],
      [4, ID],
      [
        37,
        fieldsOf([
          [1, "write-session-id"],
          [2, 1],
          [3, 1],
        ]),
      ],
    ),
  ),
  one(frameOf(0x01, 6, ...RANGE, [3, 1], [5, 3], [6, 2], [32, 2], [33, 1], [34, 60_000], [36, 5000])),
  one(frameOf(0x01, 7, ...RANGE, [7, ""])),
  one(frameOf(0x01, 8, ...RANGE, [8, ""], [9, 1], [10, 9999], [11, 1], [12, 9999])),
  one(
    frameOf(
      ...([0x05, 10] as const),
      [1, row("s/a", [3, 3], [5, "v2"])],
      [1, row("s/b", [3, 4], [5, ID])],
      [1, row("s/", [2, "s0"], [4, 1])],
      [2, Buffer.concat([Buffer.of(2), row("s/b", [5, ""], [6, ""], [7, ""])])],
      [2, Buffer.concat([Buffer.of(1), row("s/", [2, "s0"])])],
      [2, Buffer.concat([Buffer.of(3), row("s/a", [3, ""])])],
      [3, Buffer.concat([Buffer.of(1), row("s/b")])],
    ),
  ),
  one(frameOf(0x09, 11, [1, "s/a"], [4, 2])),
  one(frameOf(0x12, 12, [1, ID])),
  one(frameOf(0x13, 13, [1, ID], [2, ""])),
  one(frameOf(0x14, 14)),
  one(frameOf(0x15, 15, [1, "work"], [2, ID], [4, 1])),
  one(frameOf(0x16, 16, [1, "work"], [2, ID])),
  one(frameOf(0x17, 17, [1, "chief"], [2, ID], [5, ""], [6, "n7"])),
  one(frameOf(0x1a, 18, [1, "chief"])),
  one(frameOf(0x18, 19, [1, "chief"], [2, ID], [3, 1], [4, "n8"])),
  one(frameOf(0x19, 20, [1, "chief"], [2, ID])),
  one(frameOf(0x11, 21, [1, ID])),
  one(frameOf(0x11, 22, [1, ID])),
  one(frameOf(0x03, 23, ...RANGE, [3, ""])),
  one(frameOf(0x06, 24, [1, 3])),
  one(frameOf(0x08, 25)),
  one(frameOf(0x01, 26, [77, "unknown"])),
];

export interface CommandLine {
  readonly argv: readonly string[];
  readonly stdin?: string;
}

export const commandLine = (line: string, stdin?: string): CommandLine => ({
  argv: line.split(" "),
  ...(stdin === undefined ? {} : { stdin }),
});

/** Human-readable output may change, so commands that scripts would parse are run with `-o json`. */
export const COMMANDS: readonly CommandLine[] = [
  commandLine("put c/a one"),
  commandLine("put c/a --if-revision 1 two"),
  commandLine("put c/a two --if-absent -o json"),
  commandLine("put c/a --ttl 86400 --idempotency-key c-1 -o json", "from standard input"),
  commandLine("put c/a --ttl 86400 --idempotency-key c-1 -o json", "from standard input"),
  commandLine("put c/b three --compress --timeout 5000"),
  commandLine("get c/a"),
  commandLine("get c/nobody"),
  commandLine("get c/a --revision <revision> --consistency eventual -o json"),
  commandLine("get c/ --prefix"),
  commandLine("get c/ --prefix --keys-only --limit 1"),
  commandLine("get c/ --prefix --count -o json"),
  commandLine("list c/ -o json"),
  commandLine("touch c/a 172800 -o json"),
  commandLine(
    "txn -o json",
    '{"compare":[{"keyText":"c/a","target":"exists","exists":true}],"success":[{"get":{"keyText":"c/b"}}]}',
  ),
  commandLine("watch c/ --from-revision <revision> --previous --limit 1 -o json"),
  commandLine("history c/a -o json"),
  commandLine("lease grant 86400 --id 2b -o json"),
  commandLine("put c/leased x --lease 2b"),
  commandLine("lease ttl 2b --keys -o json"),
  commandLine("lease keep-alive 2b --once -o json"),
  commandLine("lease list -o json"),
  commandLine("lock c-lock --ttl 60 -- true"),
  commandLine("elect c-boss me --ttl 60 -- true"),
  commandLine("lease revoke 2b -o json"),
  commandLine("lease revoke 2b -o json"),
  commandLine("import - --prefix c/ --format properties --dry-run --exit-code --values -o json", "url=db\\:5432"),
  commandLine("import - --prefix c/ --format yaml --document 2 -o json", "a: 1\n---\nlog: { level: warn }"),
  commandLine("export c/ --format yaml --drop-ttls"),
  commandLine('get c/ --prefix --count --partial --where {"/level":"warn"} -o json'),
  commandLine("del c/ --prefix -o json"),
  { argv: ["del", "", "--prefix", "--all", "-o", "json"] },
  commandLine("raise-version --yes -o json"),
  commandLine("compact <revision> -o json"),
  commandLine("members list -o json"),
  commandLine("members remove nobody -o json"),
  commandLine("status -o json"),
  commandLine("hash -o json"),
  commandLine("put"),
  commandLine("get c/a --consistency strange"),
];

/** Only an error's code is recorded, because its text may change. */
export const responseOfCommand = ({ status, out, err }: Result): object => ({
  status,
  code: /\bCONCORD_[A-Z_]+\b/.exec(err)?.[0] ?? "",
  out: out.split("\n").map((line) => (/^[{[]/.test(line) ? (JSON.parse(line) as unknown) : line)),
});
