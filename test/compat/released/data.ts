import type { HttpRequest } from "./apis.ts";
import { base64, get, json, post, put, remove } from "./http-requests.ts";

// The writes that make a release store every kind of data that its format has. TTLs are long, because the remaining
// time is compared. Those of keys are near the limit.

const DAY = 86_400;
const CENTURIES = 100_000 * DAY;
const LEASE = "00000000000a1ea5";
const EMPTY_LEASE = "7fffffffffffffff";
const SESSION = Buffer.from("write-session-id").toString("base64");

/** Idempotent writes. Each is retried against the program that opens the data, which must recognize it. */
const repeated = (round: number): readonly HttpRequest[] => [
  put(`once/put-${round}`, "written once", { "idempotency-key": `put-${round}` }),
  post("/api/v1/txn", TXN, { "idempotency-key": `txn-${round}` }),
  remove(`/api/v1/kv?prefix=many%2F${round}%2F00`, { "idempotency-key": `delete-${round}` }),
  post("/api/v1/leases", { ttlSeconds: 3 * DAY }, { "idempotency-key": `lease-${round}` }),
  put(`once/session-${round}`, "a", { "write-session": `:${SESSION}:;number=${2 * round};acknowledged=1` }),
  put(`once/session-${round}`, "b", { "write-session": `:${SESSION}:;number=${2 * round + 1};acknowledged=1` }),
];

const TXN = {
  compare: [{ keyText: "history/a", target: "exists", exists: true }],
  success: [
    { put: { keyText: "txn/a", valueText: "1", contentType: "text/plain" } },
    { txn: { success: [{ put: { keyText: "txn/b", valueText: "2", lease: LEASE } }] } },
    { get: { keyText: "history/", prefix: true } },
  ],
};

/** @param round - 1 for data that ends up in a checkpoint, and 2 for data that only the log has */
export function writesOf(round: 1 | 2): readonly HttpRequest[] {
  const many = Array.from({ length: 60 }, (_, at) => ({
    keyText: `many/${round}/${String(at).padStart(3, "0")}`,
    valueText: `${round} ${at * at}`,
    ...(at % 7 === 0 ? { ttlSeconds: CENTURIES + at * DAY } : {}),
  }));
  const bootstrapped: readonly HttpRequest[] = [
    post("/api/v1/leases", { id: LEASE, ttlSeconds: 20 * DAY }),
    post("/api/v1/leases", { id: EMPTY_LEASE, ttlSeconds: 30 * DAY }),
    post(`/api/v1/locks/${encodeURIComponent("jobs/nightly")}`, { leaseId: LEASE }),
    post("/api/v1/elections/scheduler", { leaseId: EMPTY_LEASE, valueText: "node-7" }),
  ];
  const renewed: readonly HttpRequest[] = [
    { method: "POST", path: `/api/v1/leases/${LEASE}/keepalive` },
    json("PUT", `/api/v1/elections/scheduler/${EMPTY_LEASE}`, { fencingToken: 3, valueText: "node-7, busy" }),
  ];
  return [
    ...(round === 1 ? bootstrapped : renewed),
    post("/api/v1/bulk/put", { items: many }),
    post("/api/v1/bulk/put", {
      items: [
        { key: base64(0), value: base64(0, 1, 2, round) },
        { key: base64(0xff, 0xfe, round), value: base64(0xff) },
        { key: base64(0xc3, 0x28), valueText: "its key is no UTF-8" },
        { keyText: "größe", valueText: "größer", lease: LEASE },
      ],
    }),
    ...["one", "two", "three"].map((value) => put("history/a", `${value} of ${round}`)),
    remove("/api/v1/kv/history%2Fa"),
    put("history/a", `made again in ${round}`, { "content-type": "text/plain; charset=utf-8" }),
    put(`history/deleted-${round}`, "soon gone"),
    remove(`/api/v1/kv/${encodeURIComponent(`history/deleted-${round}`)}`),
    put("json", JSON.stringify({ round }), { "content-type": "application/json" }),
    put(`empty-${round}`, ""),
    put(`compressed-${round}?compress=true`, "a short text, again and again. ".repeat(40)),
    put(`long-${round}`, `${round} is longer than values are kept as they are. `.repeat(60)),
    put(`plain-${round}?compress=false`, "as it is, as it is. ".repeat(40)),
    put(`leased-${round}?lease=${LEASE}`, "goes with the lease"),
    put(`ends-${round}?ttlSeconds=${CENTURIES}`, "has an end"),
    put(`touched-${round}?ttlSeconds=${10 * DAY}`, "has another end"),
    { method: "PATCH", path: `/api/v1/kv/touched-${round}?ttlSeconds=${CENTURIES + 0.5}` },
    put(`stays-${round}?ttlSeconds=${DAY}`, "had an end"),
    { method: "PATCH", path: `/api/v1/kv/stays-${round}?ttlSeconds=0` },
    ...repeated(round),
  ];
}

/** Takes 1.3 MB in the log and changes nothing, because its key does not exist. */
export const FILLER: HttpRequest = post("/api/v1/txn?compress=false", {
  compare: [{ keyText: "nothing", target: "exists", exists: true }],
  success: [{ put: { keyText: "nothing", valueText: "to see here. ".repeat(100_000) } }],
});

export const compactAt = (revision: number): HttpRequest => post("/api/v1/compact", { revision });

/** Returns the reads that cover all of the data. */
export function questionsAbout(round: 1 | 2, compactRevision: number, revision: number): readonly HttpRequest[] {
  const histories = ["history/a", `history/deleted-${round}`, "json", "many/1/000", "scheduler/7fffffffffffffff"];
  return [
    get("/api/v1/kv?limit=1000"),
    get(`/api/v1/kv?limit=1000&keysOnly=true&revision=${compactRevision}`),
    get(`/api/v1/kv?limit=1000&keysOnly=true&revision=${Math.floor((compactRevision + revision) / 2)}`),
    get(`/api/v1/kv?revision=${compactRevision - 1}`),
    get(`/api/v1/kv?revision=${revision + 1}`),
    ...histories.map((key) => get(`/api/v1/history/${encodeURIComponent(key)}`)),
    get("/api/v1/kv/json", { accept: "application/octet-stream" }),
    get("/api/v1/leases"),
    get(`/api/v1/leases/${LEASE}?keys=true`),
    get(`/api/v1/leases/${EMPTY_LEASE}?keys=true`),
    get("/api/v1/elections/scheduler"),
    { ...get(`/api/v1/watch?prefix=history%2F&revision=${compactRevision + 1}&previous=true`), messages: 3 },
  ];
}

/** These requests need the idempotency records, so they do not apply to a restored backup, which has none. */
export const attemptsOf = (round: 1 | 2): readonly HttpRequest[] => [
  get("/api/v1/status"),
  ...["put", "txn", "delete", "lease"].map((name) => get(`/api/v1/idempotency/${name}-${round}`)),
  ...Array.from({ length: round }, (_, at) => repeated(at + 1)).flat(),
  put("once/put-1", "something else", { "idempotency-key": "put-1" }),
];

/** The key that is written after a restore, which only the restored cluster's backup has. */
export const CONTINUED_KEY = "continued";
