import { once } from "node:events";
import { setImmediate as turn } from "node:timers/promises";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { LocalWatch } from "../../node/api/embed/local-watch.ts";
import { RequestEvents } from "../../node/api/request-events.ts";
import { Concord, type Store } from "../../node/index.ts";
import { EtcdClient, prefixEnd } from "../chaos/etcd-client.ts";
import { SessionApi } from "../chaos/session-api.ts";
import { GatewayApi, GrpcApi, RestApi, type WatchApi } from "../chaos/watch-apis.ts";
import { WATCHED_PREFIX, type WatchedEvent } from "../chaos/watch-history.ts";
import { sized } from "../support/depth.ts";
import { startTestServer, type TestServer } from "../support/test-server.ts";
import { SessionTester, watchOf } from "../support/session-tester.ts";
import { ServerCluster } from "../support/server-cluster.ts";
import { SILENT_LOGGER } from "../support/silent-logger.ts";

// These tests check the watch guarantees of every API on healthy members.

/** Longer than any test may run, so that no request times out however busy the machine is. */
const TIMEOUT_MS = 3_600_000;
const DELETES = sized(20_000, 1_000_000);
const PUTS_PER_TXN = 128;
/** Number of txns in flight at once. */
const TXNS = 16;
const KEY_DIGITS = 7;

/** Writes the watched keys. */
interface Writer {
  put(key: string): Promise<number>;
  putAll(keys: readonly string[]): Promise<unknown>;
  compact(revision: number): Promise<void>;
  deleteAll(): Promise<unknown>;
}

describe("a watch over the network", () => {
  let cluster: ServerCluster;
  let client: EtcdClient;
  let server: readonly WatchApi[];
  let writer: Writer;

  beforeAll(async () => {
    cluster = await ServerCluster.start(SILENT_LOGGER, [], ["a"]);
    const endpoints = cluster.urls;
    client = new EtcdClient(endpoints[0] ?? "");
    server = [new GrpcApi(endpoints), new GatewayApi(endpoints), new RestApi(endpoints), new SessionApi(endpoints)];
    writer = {
      put: async (key) => Number(await client.put(key, "1", TIMEOUT_MS)),
      putAll: async (keys) =>
        client.txn(
          keys.map((put) => ({ put, value: "1" })),
          TIMEOUT_MS,
        ),
      compact: async (revision) => client.compact(revision, TIMEOUT_MS),
      deleteAll: async () => client.deletePrefix(WATCHED_PREFIX, TIMEOUT_MS),
    };
  });
  afterAll(async () => {
    client.close();
    await cluster.stop();
  });

  test("continues when history is compacted up to the newest change", async () => outlivesCompaction(server, writer));

  test("receives a revision of any size in one message, without blocking others", async () => {
    const request = async (): Promise<unknown> => client.status(TIMEOUT_MS);
    const { during, messages } = await getsHugeRevision(server, writer, request);
    expect(during).toBeGreaterThan(DELETES / 10_000);
    expect(messages).toEqual(server.map(() => 1));
  });
});

describe("an embedded watch", () => {
  let store: Store;
  let writer: Writer;
  let api: WatchApi;

  beforeAll(async () => {
    store = await Concord.open({ memory: true });
    const put = async (key: string): Promise<number> => (await store.put(key, "1", { timeoutMs: TIMEOUT_MS })).revision;
    writer = {
      put,
      putAll: async (keys) => Promise.all(keys.map(put)),
      compact: async (revision) => store.compact(revision, { timeoutMs: TIMEOUT_MS }),
      deleteAll: async () => store.delete({ prefix: WATCHED_PREFIX }, { timeoutMs: TIMEOUT_MS }),
    };
    api = {
      name: "in process",
      open: async function* (fromRevision) {
        for await (const { revision, key } of store.watch({ prefix: WATCHED_PREFIX }, { fromRevision }))
          yield { type: "changes", events: [{ revision, key, value: undefined }] };
      },
    };
  });
  afterAll(async () => store.close());

  test("continues when history is compacted up to the newest change", async () => outlivesCompaction([api], writer));

  test("receives a revision of any size, without blocking others", async () => {
    const { during } = await getsHugeRevision([api], writer, async () => turn());
    expect(during).toBeGreaterThan(DELETES / 10_000);
  });
});

describe("progress requested together with the watch is reported after its changes", () => {
  const ROUNDS = 50;
  let cluster: ServerCluster;
  let newest: number;

  beforeAll(async () => {
    cluster = await ServerCluster.start(SILENT_LOGGER, [], ["a"]);
    const client = new EtcdClient(cluster.urls[0] ?? "");
    for (let count = 0; count < 3; count += 1) newest = Number(await client.put(`key${count}`, "1", TIMEOUT_MS));
    client.close();
  });
  afterAll(async () => cluster.stop());

  test("over gRPC", async () => {
    const client = new EtcdClient(cluster.urls[0] ?? "");
    const range = { key: Buffer.from("key"), range_end: Buffer.from("kez"), start_revision: "2" };
    for (let round = 0; round < ROUNDS; round += 1) {
      const stream = client.stream<object, WatchResponse>("Watch", "Watch");
      stream.on("error", () => undefined);
      stream.write({ create_request: range });
      stream.write({ progress_request: {} });
      const reported: number[] = [];
      for await (const { created, header, events } of stream as AsyncIterable<WatchResponse>) {
        if (created === true) continue;
        reported.push(...events.map(({ kv }) => Number(kv.mod_revision)));
        if (events.length > 0) continue;
        expect(Number(header.revision)).toBe(newest);
        break;
      }
      expect(reported.slice(-3)).toEqual([newest - 2, newest - 1, newest]);
      stream.cancel();
    }
    client.close();
  });

  test("over a session", async () => {
    const session = await SessionTester.connect(cluster.urls[0] ?? "");
    for (let round = 0; round < ROUNDS; round += 1) {
      const id = session.id();
      const watch = watchOf("key", { rangeEnd: Buffer.from("kez"), startRevision: newest - 2 });
      session.send({ type: "watch", id, watch }, { type: "progress", id });
      expect(await session.take(id, "watching")).toMatchObject({ revision: newest });
      expect(await session.take(id, "changes", "progress")).toMatchObject({ type: "changes", revision: newest });
      expect(await session.take(id, "changes", "progress")).toMatchObject({ type: "progress", revision: newest });
    }
    const closed = once(session.socket, "close");
    session.socket.close();
    await closed;
  });
});

describe("progress is reported after changes that are waiting for buffer space", () => {
  const ROUNDS = sized(3, 20);
  /** These values together exceed the response buffer, so changes are still waiting when progress is due. */
  const VALUE = "v".repeat(200_000);
  const revisions: number[] = [];
  let server: TestServer;

  beforeAll(async () => {
    server = await startTestServer({ watchProgressNotifyIntervalMs: 1 });
    const client = new EtcdClient(server.url);
    for (let count = 0; count < 12; count += 1)
      revisions.push(Number(await client.put(`${WATCHED_PREFIX}${count}`, VALUE, TIMEOUT_MS)));
    client.close();
  });
  afterAll(async () => server.close());

  test.each([
    [
      "the JSON gateway, with progress requested together with the watch",
      (url: string) => new GatewayApi([url], [{ progress_request: {} }]),
    ],
    ["REST events, which report it at the start and when idle", (url: string) => new RestApi([url])],
    ["a session, which reports it when idle", (url: string) => new SessionApi([url])],
    ["gRPC with progress_notify", (url: string) => new GrpcApi([url], WATCHED_PREFIX, { progress_notify: true })],
    ["an embedded watch, as durable watches use it", () => requestingInProcess(server.node)],
  ])("over %s", async (_, apiAt) => {
    for (let round = 0; round < ROUNDS; round += 1) {
      const reported: number[] = [];
      let progress = 0;
      for await (const message of apiAt(server.url).open(revisions[0] ?? 0, 0)) {
        if (message.type === "changes") reported.push(...message.events.map(({ revision }) => revision));
        if (message.type !== "progress") continue;
        expect(reported).toEqual(revisions.filter((revision) => revision <= message.revision));
        progress = message.revision;
        if (reported.length === revisions.length) break;
      }
      expect(progress).toBe(revisions.at(-1));
    }
  });
});

/** Requests progress before it reads each batch. */
function requestingInProcess(node: TestServer["node"]): WatchApi {
  return {
    name: "in process",
    open: async function* (startRevision) {
      const request = watchOf(WATCHED_PREFIX, { rangeEnd: prefixEnd(WATCHED_PREFIX), startRevision });
      const open = new RequestEvents(node.handle).begin("embed", "watch");
      const watch = new LocalWatch((onWake) => node.watch(request, onWake), startRevision, open);
      try {
        for (;;) {
          yield { type: "progress", revision: await watch.progress() };
          const changes = await watch.next();
          if (changes === undefined) return;
          const events = changes.map(({ row }) => ({ revision: row.modRevision, key: "", value: undefined }));
          yield { type: "changes", events };
        }
      } finally {
        watch.cancel();
      }
    },
  };
}

interface WatchResponse {
  readonly created?: boolean;
  readonly header: { readonly revision: string };
  readonly events: readonly { readonly kv: { readonly mod_revision: string } }[];
}

/** Checks that watches survive compactions that race with the writes, before any watch has seen the changes. */
async function outlivesCompaction(server: readonly WatchApi[], writer: Writer): Promise<void> {
  const ROUNDS = 50;
  const first = await writer.put(`${WATCHED_PREFIX}first`);
  const watches = server.map((api) => watchChanges(api, first, 1 + 4 * ROUNDS));
  await Promise.all(watches.map(async ({ begun }) => begun));
  let compactions = 0;
  for (let round = 0; round < ROUNDS; round += 1) {
    const puts = [1, 2, 3, 4].map(async (key) => writer.put(`${WATCHED_PREFIX}${key}`));
    // The compaction may overtake the puts, and is then rejected.
    const compacted = writer.compact(first + 4 * (round + 1)).then(
      () => (compactions += 1),
      () => undefined,
    );
    await Promise.all([...puts, compacted]);
  }
  expect(compactions).toBeGreaterThan(0);
  for (const { seen } of watches) {
    const revisions = (await seen).events.map(({ revision }) => revision);
    expect(revisions).toEqual(revisions.map((_, at) => first + at));
  }
}

/** Returns how many other requests completed while the revision was delivered, and how many messages it took. */
async function getsHugeRevision(
  server: readonly WatchApi[],
  writer: Writer,
  request: () => Promise<unknown>,
): Promise<{ readonly during: number; readonly messages: readonly number[] }> {
  await writer.deleteAll();
  const keys = Array.from({ length: DELETES }, (_, at) => `${WATCHED_PREFIX}${String(at).padStart(KEY_DIGITS, "0")}`);
  for (let at = 0; at < DELETES; at += TXNS * PUTS_PER_TXN) {
    const begins = Array.from({ length: TXNS }, (_, txn) => at + txn * PUTS_PER_TXN).filter((begin) => begin < DELETES);
    await Promise.all(begins.map(async (begin) => writer.putAll(keys.slice(begin, begin + PUTS_PER_TXN))));
  }
  const from = (await writer.put("other")) + 1;
  const watches = server.map((api) => watchChanges(api, from, DELETES).seen);
  let isOver = false as boolean;
  const all = Promise.all(watches).finally(() => (isOver = true));
  // Applying the delete may outlast the request's timeout. The watches confirm that it was applied.
  const deleted = writer.deleteAll().catch(() => undefined);
  let during = 0;
  while (!isOver) {
    await request();
    during += 1;
  }
  await deleted;
  const seen = await all;
  for (const { events } of seen)
    expect(events.every(({ revision, key }, at) => revision === from && key === keys[at])).toBe(true);
  return { during, messages: seen.map(({ messages }) => messages) };
}

interface Seen {
  readonly events: readonly WatchedEvent[];
  readonly messages: number;
}

/** Collects a number of changes from a revision. `begun` resolves when the first one arrives. */
function watchChanges(
  api: WatchApi,
  from: number,
  count: number,
): { readonly begun: Promise<unknown>; readonly seen: Promise<Seen> } {
  let begin = (): void => undefined;
  const begun = new Promise<void>((resolve) => (begin = resolve));
  const take = async (): Promise<Seen> => {
    const events: WatchedEvent[] = [];
    let messages = 0;
    for await (const message of api.open(from, 0)) {
      if (message.type === "compacted") throw new Error(`${api.name}: compacted after ${events.length} changes`);
      if (message.type !== "changes") continue;
      begin();
      messages += 1;
      for (const event of message.events) events.push(event);
      if (events.length >= count) return { events, messages };
    }
    throw new Error(`${api.name}: ended after ${events.length} changes`);
  };
  const seen = take();
  return { begun: Promise.race([begun, seen]), seen };
}
