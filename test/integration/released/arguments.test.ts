/* oxlint-disable typescript/no-explicit-any, typescript/no-unsafe-return, typescript/no-unsafe-call, typescript/no-unsafe-member-access, typescript/no-unsafe-argument -- these arguments come from JavaScript programs and do not match the types */
import { afterAll, beforeAll, beforeEach, describe, expect, test } from "vitest";
import { AdminClient, connect, HttpConnection, type KeyValueStore, type Row } from "../../../node/client/index.ts";
import { Concord, op } from "../../../node/index.ts";
import { openServer } from "../../conformance/apis/member.ts";
import { freePort } from "../../support/free-port.ts";
import { startTestServer } from "../../support/test-server.ts";
import { serverTls } from "../../support/server-tls.ts";
import { collectWarnings } from "../../support/warnings.ts";

// Arguments that the first release accepted keep working, even where the types do not allow them.

type Loose = any;
const LONG_TIMEOUT = { timeoutMs: 60_000 };
let server: Awaited<ReturnType<typeof openServer>>;
let warnings: ReturnType<typeof collectWarnings>;

beforeAll(async () => {
  server = await openServer();
});
afterAll(() => server.close());
beforeEach(() => {
  warnings = collectWarnings();
  return () => warnings[Symbol.dispose]();
});

const texts = (rows: readonly Row[]): string => rows.map((row) => row.text()).join("");
const AB = [65, 66];

/** Each call starts with `k/a` = 2 and `k/b` = 1. */
const CALLS: readonly (readonly [form: string, call: (store: Loose) => unknown, result: unknown])[] = [
  [
    "an index in place of options",
    async (s) => texts(await Promise.all(["k/b", "k/a"].map<Promise<Row>>(s.read.bind(s)))),
    "12",
  ],
  ["options of list for read", async (s) => (await s.read("k/a", { keysOnly: true })).text(), ""],
  ["inherited options", async (s) => texts(await s.list({ prefix: "k/" }, Object.create({ limit: 1 }))), "2"],
  ["a selection with another field", async (s) => texts(await s.list({ prefix: "k/", label: "x" })), "21"],
  ["a selection with key and prefix", async (s) => (await s.delete({ key: "k/a", prefix: "k/" })).deleted, 1],
  ["a selection with from and prefix", async (s) => texts(await s.list({ from: "k/b", to: "l", prefix: "" })), "1"],
  ["a txn with another field", async (s) => (await s.txn({ then: [op.get({ key: "k" })], id: 1 })).replies.length, 1],
  ["unknown options of op", () => (op as Loose).put("k", "v", LONG_TIMEOUT), op.put("k", "v")],
  ["a timeout as a string", async (s) => (await s.read("k/a", { timeoutMs: "60000" })).text(), "2"],
  ["a timeout of NaN", async (s) => (await s.read("k/a", { timeoutMs: NaN })).text(), "2"],
  ["an unknown consistency", async (s) => (await s.page({ key: "k" }, { consistency: "x" })).consistency, "leader"],
  ["an unknown order", async (s) => texts(await s.list({ prefix: "k/" }, { sortBy: "x", sortOrder: 1 })), "21"],
  ["a revision as a bigint", async (s) => (await s.read("k/a", { minRevision: 1n })).text(), "2"],
  ["unbounded staleness", async (s) => (await s.read("k/a", { maxStalenessMs: Infinity })).text(), "2"],
  ["a fraction of a millisecond", async (s) => (await s.read("k/a", { maxStalenessMs: 1000.5 })).text(), "2"],
  ["bounds of history", async (s) => (await s.history("k/a", { limit: "1", fromRevision: -1 })).changes.length, 1],
  ["no TTL for leaseOf", async (s) => s.leaseOf((await s.lease(60)).id).revoke(), 0],
  ["a wait as a string", async (s) => (await s.lock("l", { waitMs: "1000", lease: null })).release(), undefined],
  ["a number as a name", async (s) => (await s.lock(7, { waitMs: null, signal: false })).release(), undefined],
  ["bytes as a name", (s) => s.leader(Buffer.from("nobody")), undefined],
];

describe.each(["embedded", "session", "rest"] as const)("%s", (transport) => {
  let store: KeyValueStore;
  const loose = (): Loose => store;
  beforeAll(async () => {
    const endpoints = [server.url];
    store = await (transport === "embedded"
      ? Concord.open({ memory: true })
      : connect({ endpoints, transport, ...LONG_TIMEOUT }));
  });
  afterAll(() => store.close());

  test.each(CALLS)("accepts %s", async (_, call, result) => {
    await store.txn({ then: [op.put("k/a", "2"), op.put("k/b", "1")] });
    expect(await call(store)).toEqual(result);
  });

  test("one options object works for all calls, and each uses the options that it knows", async () => {
    const controller = new AbortController();
    const options = { signal: controller.signal, ...LONG_TIMEOUT, consistency: "strong", only: "all" } as Loose;
    const watch = store.watch({ key: "o" }, options);
    await watch.started;
    const { revision } = await store.put("o", "1", options);
    expect((await watch.next()).value).toMatchObject({ revision });
    expect((await store.get("o", options))?.text()).toBe("1");
    expect(await store.touch("o", 0, options)).toBe(true);
    const lease = await store.lease(60, options);
    await lease.renew(options);
    expect(await lease.timeToLive(options)).toMatchObject({ grantedSeconds: 60 });
    expect(await store.leases(options)).toContain(lease.id);
    await lease.revoke(options);
    await (await store.lock("o-lock", options)).release(options);
    const leadership = await store.campaign("o-lead", "a", options);
    await leadership.proclaim("b", options);
    expect((await store.leader("o-lead", options))?.text()).toBe("b");
    await leadership.resign(options);
    expect(await store.delete("o", options)).toMatchObject({ deleted: 1 });
    controller.abort();
    await expect(store.lock("o-lock", options)).rejects.toMatchObject({ code: "CONCORD_CANCELLED" });
  });

  test("an unknown option is reported once, without its value", async () => {
    const options = { [`ttl_${transport}`]: "s3cret" };
    for (const value of ["1", "2"]) await store.put("w", value, options);
    expect(warnings.take()).toEqual([
      `put does not accept "ttl_${transport}", so it was ignored. Expected ttlMs, contentType, lease, idempotencyKey, compress, signal, timeoutMs, where, ifRevision, ifAbsent`,
    ]);
  });

  test("a misspelled where is rejected, because ignoring it would delete every key", async () => {
    await store.put("a-kept", "1");
    for (const name of ["wher", "Where", "wehre"])
      await expect(store.delete({ prefix: "a-kept" }, { [name]: { "/n": 2 } })).rejects.toThrow(name);
    expect(await store.read("a-kept")).toBeDefined();
  });

  test("an entry or a change selects its own key, even if that is not UTF-8", async () => {
    const binary = Uint8Array.of(0x72, 0xff);
    for (const key of [binary, "r\ufffd", "r1"]) await store.put(key, "v");
    const rows = await store.list({ prefix: "r" });
    const { changes } = await store.history("r1");
    for (const selection of [rows[2], changes[0]]) await loose().delete(selection);
    expect((await store.list({ prefix: "r" })).map(({ keyBytes }) => [...keyBytes])).toEqual([
      [0x72, 0xef, 0xbf, 0xbd],
    ]);
    expect(warnings.take()).toEqual([]);
  });

  test("accepts other byte containers", async () => {
    const { buffer } = Uint8Array.from(AB);
    for (const bytes of [AB, buffer, new DataView(buffer), Int8Array.from(AB), Uint8ClampedArray.from(AB)]) {
      await loose().put(bytes, bytes, { contentType: null });
      expect(await store.read("AB")).toMatchObject({ value: Uint8Array.from(AB), contentType: undefined, version: 1 });
      await store.delete("AB");
    }
  });

  test("accepts a lease id that went through JSON", async () => {
    await using lease = await store.lease(60);
    await loose().put("leased", "v", { lease: String(lease.id) });
    expect((await store.read("leased"))?.lease).toBe(lease.id);
  });

  test("locks and leaderships outlive a pause of less than 60 s", async () => {
    await using lock = await store.lock("ttl-lock");
    await using leadership = await store.campaign("ttl-lead", "me");
    for (const { lease } of [lock, leadership]) expect((await lease.timeToLive())?.grantedSeconds).toBe(60);
  });
});

test.each<readonly [string, object]>([
  ["a computed quota", { quotaBytes: 0.1 * 2 ** 30 }],
  ["no quota", { quotaBytes: Infinity }],
  ["numbers as strings", { quotaBytes: "1000000", heartbeatMs: "50", electionTimeoutMs: "300", name: 1 }],
  ["null for defaults", { dataDir: null, name: null, logger: null, autoCompaction: null, readyTimeoutMs: null }],
  ["settings of the application", { port: 8080 }],
  ["a logger without debug", { logger: { info: () => undefined, warn: () => undefined } }],
  ["an invalid autoCompaction", { autoCompaction: "1h" }],
])("Concord.open accepts %s", async (_, options) => {
  await using store = await Concord.open({ memory: true, ...options });
  await store.put("a", "1", { idempotencyKey: "once" });
  expect(store.get("a")?.text()).toBe("1");
});

test("Concord.open accepts a member list with fields of the application", async () => {
  const members = [{ name: "a", peerUrls: [`http://127.0.0.1:${await freePort()}`], zone: "west" }];
  const cluster: Loose = { members, region: "eu", token: null };
  await using store = await Concord.open({ memory: true, name: "a", cluster });
  expect(store.status().memberName).toBe("a");
});

test("connect accepts URL objects, converts numbers, and ignores unknown options", async () => {
  const options = {
    timeoutMs: "60000",
    connectTimeoutMs: "60000",
    transport: "",
    credentials: null,
    tls: null,
    password: "s3cret",
  };
  await using client = await connect({ endpoints: [new URL(server.url)], ...options } as Loose);
  expect(client.transport).toBe("session");
  expect(warnings.take().join()).not.toContain("s3cret");
});

test("the body of a raw response can be read as JSON or text", async () => {
  const connection = new HttpConnection(server.url);
  const body = async () =>
    (await connection.send({ method: "GET", path: "/api/v1/status" }, new AbortController().signal)).body;
  try {
    expect(await (await body()).json()).toHaveProperty("revision");
    expect(await (await body()).text()).toContain('"revision"');
  } finally {
    await connection.close();
  }
});

test("TLS settings accept the formats of node:tls", async () => {
  const { tls, ca, client } = await serverTls();
  const server = await startTestServer({ tls });
  const status = async (settings: Loose): Promise<unknown> => {
    await using admin = new AdminClient(`https://localhost:${server.port}`, { tls: settings, ...LONG_TIMEOUT });
    return await admin.storeStatus().then(() => "accepted", String);
  };
  try {
    expect(await status({ ca: [(await serverTls()).ca, Buffer.from(ca)], ...client })).toBe("accepted");
    for (const key of [null, "", client.key])
      expect(await status({ ca, cert: null, key })).toContain("a client certificate is required");
  } finally {
    await server.close();
  }
});
