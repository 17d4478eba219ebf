import { once } from "node:events";
import { createServer, request, type Server, type ServerResponse } from "node:http";
import type { AddressInfo } from "node:net";
import { beforeEach, describe, expect, onTestFinished, test } from "vitest";
import {
  type Client,
  type ConcordError,
  connect,
  type ConnectOptions,
  op,
  when,
  type WriteOptions,
} from "../../../node/client/index.ts";
import { FaultProxy } from "../../support/network/fault-proxy.ts";
import { freePort, freeUrl } from "../../support/free-port.ts";
import { LocalNode } from "../../support/local-node.ts";
import type { TestServer } from "../../support/test-server.ts";
import { until } from "../../support/wait.ts";
import { collectWarnings } from "../../support/warnings.ts";
import { closeAfterTest, serverForTest } from "../fixtures.ts";

describe.each(["session", "rest"] as const)("over %s", (transport) => {
  let server: TestServer;
  let proxy: FaultProxy;
  let client: Client;

  beforeEach(async () => {
    server = await serverForTest({ maxSessionRequests: 20 });
    proxy = await proxyTo(() => server.port);
    // After a stall of the machine, the client must not give up on a member whose responses a test holds back.
    client = await connectTo({ endpoints: [proxy.url], connectTimeoutMs: 60_000 });
  });

  /** A JSON replacer for comparing responses. It drops `ttlMs`, which entries in a replayed response do not have. */
  const replies = (name: string, value: unknown): unknown =>
    typeof value === "bigint" ? String(value) : name === "ttlMs" ? undefined : value;

  const connectTo = async (options: ConnectOptions): Promise<Client> =>
    closeAfterTest(await connect({ timeoutMs: 20_000, transport, ...options }));
  const proxyTo = async (port: () => number): Promise<FaultProxy> => closeAfterTest(await FaultProxy.open(port));

  /** Simulates another member with a second server in front of the same state. */
  const anotherMember = (): Promise<TestServer> => serverForTest({ node: server.node });

  async function applied(revision: number, at = server): Promise<void> {
    await until(() => at.node.machine.revision >= revision, { intervalMs: 1 });
  }

  describe("a client", () => {
    test("reports the consistency of a page, the member's status, and the oldest revision in an error", async () => {
      for (const key of ["a", "b"]) await client.put(key, "1");
      expect((await client.get("a"))?.text()).toBe("1");
      const page = await client.page({ prefix: "" }, { limit: 1, consistency: "leader" });
      expect(page).toMatchObject({ count: 2, more: true, revision: 3, consistency: "leader", term: 2 });
      const sorted = await client.list({ prefix: "" }, { sortBy: "create", sortOrder: "descend", keysOnly: true });
      expect(sorted[0]?.key).toBe("b");
      expect(await client.delete("a")).toEqual({ revision: 4, deleted: 1 });
      expect(await client.status()).toMatchObject({ role: "leader", revision: 4 });
      await client.compact(4);
      await expect(client.list({ prefix: "" }, { revision: 2 })).rejects.toMatchObject({
        code: "CONCORD_COMPACTED",
        details: { compactRevision: 4 },
      });
    });

    test("sends any number of concurrent requests, even above the session's in-flight limit", async () => {
      const done = await Promise.all(Array.from({ length: 300 }, (_, at) => client.put(`k${at % 7}`, String(at))));
      const revisions = done.map(({ revision }) => revision);
      // Only a session guarantees that writes are applied in the order in which they were sent.
      if (transport === "rest") revisions.sort((a, b) => a - b);
      expect(revisions).toEqual(Array.from({ length: 300 }, (_, at) => at + 2));
    });

    if (transport === "session")
      test("keeps deduplication state in the cluster in proportion to its concurrent writes, not its total writes", async () => {
        const many = await serverForTest({ maxSessionRequests: 3000 });
        const writer = await connectTo({ endpoints: [many.url] });
        const write = async (count: number): Promise<void> => {
          await Promise.all(Array.from({ length: count }, (_, at) => writer.put("k", String(at))));
        };
        // These writes exceed one write session, so the client starts more sessions and later reuses them.
        await write(3000);
        const { sessions, recordBytes } = many.node.machine.stats();
        expect(sessions).toBe(3);
        await write(3000);
        expect(many.node.machine.stats()).toMatchObject({ sessions, records: 0, recordBytes });
        for (let at = 0; at < 3; at += 1) await write(1);
        expect(many.node.machine.stats().recordBytes).toBeLessThan(recordBytes);
      });

    test("rejects a malformed request and continues with the others", async () => {
      const rejected = client.put("k", new Uint8Array(3_000_000));
      const good = client.put("k", "v");
      await expect(rejected).rejects.toMatchObject({ code: "CONCORD_REQUEST_TOO_LARGE" });
      await expect(good).resolves.toEqual({ revision: 2 });
      await expect(client.list({ key: "k" }, { limit: -1 })).rejects.toMatchObject({
        code: "CONCORD_INVALID_ARGUMENT",
      });
      await expect(client.put("", "v")).rejects.toMatchObject({ code: "CONCORD_KEY_EMPTY" });
      await expect(client.put("k", "v", { ttlMs: 1.5 })).rejects.toMatchObject({ code: "CONCORD_INVALID_ARGUMENT" });
    });

    test("rejects new requests and ends pending ones after it is closed", async () => {
      const watch = client.watch({ key: "k" });
      const pending = watch.next();
      await watch.started;
      await client.close();
      expect(await pending).toMatchObject({ done: true });
      await expect(client.put("k", "v")).rejects.toMatchObject({ code: "CONCORD_STOPPED" });
    });
  });

  describe("finding a member", () => {
    test("fails over from a member that hangs", async () => {
      const hanging = await proxyTo(() => server.port);
      const other = await anotherMember();
      const both = await connectTo({ endpoints: [hanging.url, other.url], connectTimeoutMs: 300 });
      hanging.answersToPass = 0;
      // This works whichever member the client is connected to.
      const read = (): Promise<unknown> => both.read("a", { timeoutMs: 200 }).then(() => "done", String);
      await expect.poll(read).toBe("done");
    });

    test("fails over from a member that is partitioned from the others", async () => {
      // The second server has a state of its own, which the client takes for a rollback.
      using _warnings = collectWarnings();
      const majority = await serverForTest();
      const target = { port: server.port };
      const balancer = await proxyTo(() => target.port);
      const balanced = await connectTo({ endpoints: [balancer.url], connectTimeoutMs: 300 });
      await balanced.put("a", "1");
      target.port = majority.port;
      server.node.situation.leaderless = true;
      expect(await balanced.put("b", "1")).toEqual({ revision: 2 });
      expect(majority.node.machine.revision).toBe(2);
    });

    test("connects even if this process stalls for longer than the connect timeout", async () => {
      const connecting = connectTo({ endpoints: [server.url], connectTimeoutMs: 1_000 });
      await new Promise(setImmediate);
      Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 2_100);
      await expect(connecting).resolves.toBeDefined();
    });

    test("tries the next endpoint if nothing is listening", async () => {
      const nobody = await freeUrl();
      const found = await connectTo({ endpoints: [nobody, nobody, server.url] });
      expect(await found.put("a", "1")).toEqual({ revision: 2 });
    });

    test("reports why no member is reachable", async () => {
      const port = await freePort();
      await expect(connect({ transport, endpoints: [`http://127.0.0.1:${port}`] })).rejects.toMatchObject({
        code: "CONCORD_UNREACHABLE",
        message: expect.stringContaining(`http://127.0.0.1:${port} is not responding: connect ECONNREFUSED`) as string,
      });
      await expect(connect({ transport, endpoints: [] })).rejects.toMatchObject({ code: "CONCORD_INVALID_ARGUMENT" });
      await expect(connect({ transport, endpoints: ["ftp://x"] })).rejects.toMatchObject({
        code: "CONCORD_INVALID_ARGUMENT",
      });
      await expect(connect({ transport, endpoints: [server.metricsUrl] })).rejects.toMatchObject({
        code: "CONCORD_NOT_FOUND",
      });
    });

    test("never switches to another cluster", async () => {
      const otherCluster = await serverForTest({ node: new LocalNode({ clusterId: "c000000000000002" }) });
      const target = { port: server.port };
      const switchingProxy = await proxyTo(() => target.port);
      const pinned = await connectTo({ endpoints: [switchingProxy.url] });
      await pinned.put("a", "1");
      target.port = otherCluster.port;
      switchingProxy.cut();
      await expect(pinned.read("a")).rejects.toMatchObject({ code: "CONCORD_CLUSTER_MISMATCH" });
    });

    test("fails over from a stopping member without losing a request", async () => {
      const other = await anotherMember();
      const both = await connectTo({ endpoints: [proxy.url, other.url] });
      const writes = Array.from({ length: 50 }, (_, at) => both.put("k", String(at)));
      proxy.cut();
      expect(await Promise.all(writes)).toHaveLength(50);
      expect(server.node.machine.revision).toBe(51);
    });
  });

  describe("the outcome of a write", () => {
    test("is recovered if the response was lost, and the write is applied once", async () => {
      proxy.answersToPass = 0;
      const write = client.put("a", "1");
      await applied(2);
      proxy.answersToPass = Infinity;
      proxy.cut();
      expect(await write).toEqual({ revision: 2 });
      expect(server.node.machine.revision).toBe(2);
      const idempotencyKey = Buffer.from("mine");
      await client.put("a", "2", { idempotencyKey });
      expect(await client.writeRevision(idempotencyKey)).toBe(3);
    });

    test("is unknown if the idempotency table was full and the response was lost", async () => {
      const full = await serverForTest({ idempotency: { ttlMs: 86_400_000, budgetBytes: 0 } });
      const between = await proxyTo(() => full.port);
      const writer = await connectTo({ endpoints: [between.url] });
      expect(await writer.put("a", "1")).toEqual({ revision: 2 });
      // Without space for idempotency keys, every first attempt is rejected. That response passes the proxy, but the
      // response to the second attempt does not.
      between.answersToPass = 1;
      const write = writer.put("a", "2");
      const outcome = expect(write).rejects.toMatchObject({ code: "CONCORD_OUTCOME_UNKNOWN", outcome: "unknown" });
      await applied(3, full);
      between.cut();
      await outcome;
    });

    test("is unknown if no response arrives in time, and failed if it was never sent", async () => {
      proxy.answersToPass = 0;
      await expect(client.put("a", "1", { timeoutMs: 200 })).rejects.toMatchObject({ code: "CONCORD_OUTCOME_UNKNOWN" });
      await expect(client.read("a", { timeoutMs: 200 })).rejects.toMatchObject({ code: "CONCORD_TIMEOUT" });
      const stop = new AbortController();
      const aborted = client.put("a", "2", { signal: stop.signal });
      const read = client.read("a", { signal: stop.signal });
      setImmediate(() => stop.abort());
      await expect(aborted).rejects.toMatchObject({ code: "CONCORD_OUTCOME_UNKNOWN" });
      await expect(read).rejects.toMatchObject({ code: "CONCORD_CANCELLED" });
      await expect(client.put("a", "3", { signal: AbortSignal.abort() })).rejects.toMatchObject({
        code: "CONCORD_CANCELLED",
        outcome: "failed",
      });
      await proxy.close();
      await expect(client.read("a", { timeoutMs: 300 })).rejects.toMatchObject({ code: "CONCORD_UNREACHABLE" });
      await expect(client.put("a", "4", { timeoutMs: 500 })).rejects.toMatchObject({
        code: "CONCORD_UNREACHABLE",
        outcome: "failed",
      });
    });

    // Over REST, a write waits for an HTTP connection instead, and so does its sequence number.
    if (transport === "session")
      test("is failed if it timed out while queued, and it is not sent afterwards", async () => {
        proxy.answersToPass = 0;
        const writes = await Promise.allSettled(
          Array.from({ length: 25 }, (_, at) => client.put("a", String(at), { timeoutMs: 200 })),
        );
        const codes = writes.map((write) => (write.status === "rejected" ? (write.reason as ConcordError).code : ""));
        // The member accepts 20 requests at a time.
        expect(codes.slice(0, 20)).toEqual(new Array(20).fill("CONCORD_OUTCOME_UNKNOWN"));
        expect(codes.slice(20)).toEqual(new Array(5).fill("CONCORD_TIMEOUT"));
        proxy.answersToPass = Infinity;
        proxy.cut();
        await client.put("a", "last");
        expect(server.node.machine.revision).toBe(22);
      });

    test("is failed if no leader is elected in time", async () => {
      server.node.situation.leaderless = true;
      // The timeout can also expire while an attempt is in flight.
      await expect(client.put("a", "1", { timeoutMs: 300 })).rejects.toMatchObject({
        code: expect.stringMatching(/^CONCORD_(NO_LEADER|OUTCOME_UNKNOWN)$/) as string,
      });
      const write = client.put("b", "1");
      server.node.situation.leaderless = false;
      const { revision } = await write;
      expect(await client.read("b")).toMatchObject({ version: 1, modRevision: revision });
    });
  });

  test("an idempotency key identifies the same write over either transport", async () => {
    const other = await connectTo({ endpoints: [server.url], transport: transport === "rest" ? "session" : "rest" });
    const then = [op.put("c", "1"), op.get({ prefix: "" }, { sortBy: "mod", limit: 1 }), op.touch("a", 1500)];
    const writes: readonly ((store: Client, options: WriteOptions) => Promise<unknown>)[] = [
      (store, options) => store.put("a", "1", { ...options, ttlMs: 1_234_567, contentType: "text/plain" }),
      (store, options) => store.touch("a", 5_000_500, options),
      (store, options) => store.txn({ if: [when.exists("a")], then, else: [op.delete({ key: "a" })] }, options),
      (store, options) => store.delete({ prefix: "a" }, options),
      (store, options) => store.delete("c", options),
      async (store, options) => (await store.lease(100, options)).id,
      (store, options) => store.compact(2, options),
    ];
    for (const [at, write] of writes.entries()) {
      // An idempotency key can be any bytes, although HTTP headers are text.
      const options = { idempotencyKey: Uint8Array.of(0, 255, 10, at) };
      const first = await write(client, options);
      const { revision } = server.node.machine;
      const again = await write(other, options);
      expect(JSON.stringify(again, replies)).toBe(JSON.stringify(first, replies));
      expect(server.node.machine.revision).toBe(revision);
    }
  });

  describe("a watch", () => {
    const valuesOf = async (watch: AsyncIterable<{ readonly revision: number }>, last: number): Promise<number[]> => {
      const seen: number[] = [];
      for await (const { revision } of watch) {
        seen.push(revision);
        if (revision >= last) break;
      }
      return seen;
    };
    const from = (first: number, last: number): number[] =>
      Array.from({ length: last - first + 1 }, (_, at) => first + at);

    test("survives reconnections without missing or repeating a change", async () => {
      const writer = await connectTo({ endpoints: [server.url] });
      const watch = client.watch({ prefix: "k" });
      await watch.started;
      const seen = valuesOf(watch, 201);
      let connectionsAtCut = 0;
      for (let at = 0; at < 200; at += 1) {
        await writer.put("k", String(at));
        if (at % 23 !== 0) continue;
        // The writer can outrun the client's backoff, and a cut would then find no connection.
        await until(() => proxy.connections > connectionsAtCut);
        connectionsAtCut = proxy.connections;
        proxy.cut();
      }
      expect(await seen).toEqual(from(2, 201));
      expect(proxy.connections).toBeGreaterThan(9);
    });

    test("starts before the program's next request", async () => {
      const watch = client.watch({ key: "k" });
      const { revision } = await client.put("k", "1");
      expect(await watch.next()).toMatchObject({ value: { revision } });
      expect(await watch.started).toBe(2);
      await watch.return?.();
    });

    test("keeps a bounded queue for a slow consumer, and misses nothing", async () => {
      const watch = client.watch({ key: "k" });
      await watch.started;
      const value = new Uint8Array(500_000);
      for (let at = 0; at < 40; at += 1) await client.put("k", value);
      expect(await valuesOf(watch, 41)).toEqual(from(2, 41));
    });

    test("ends with its signal", async () => {
      const stop = new AbortController();
      const watch = client.watch({ key: "k" }, { signal: stop.signal });
      const pending = watch.next();
      stop.abort();
      expect(await pending).toMatchObject({ done: true });
      expect(await client.watch({ key: "k" }, { signal: AbortSignal.abort() }).next()).toMatchObject({ done: true });
    });

    test("resumes on another member when its member stops", async () => {
      const other = await anotherMember();
      const both = await connectTo({ endpoints: [server.url, other.url] });
      const watch = both.watch({ key: "k" });
      await watch.started;
      await both.put("k", "1");
      server.node.endWatches();
      await both.put("k", "2");
      expect(await valuesOf(watch, 3)).toEqual([2, 3]);
    });
  });

  describe("leases and locks", () => {
    test("a lease that is gone fails its renewals, and can still be disposed of", async () => {
      const lease = await client.lease(2);
      const stop = new AbortController();
      const lost = lease.keepAlive(stop.signal);
      await client.leaseOf(lease.id, 2).revoke();
      await expect(lost).rejects.toMatchObject({ code: "CONCORD_LEASE_NOT_FOUND" });
      await expect(lease.renew()).rejects.toMatchObject({ code: "CONCORD_LEASE_NOT_FOUND" });
      await lease[Symbol.asyncDispose]();
      const other = await client.lease(60);
      const kept = other.keepAlive(stop.signal);
      stop.abort();
      await kept;
    });

    test("a lease with a TTL of years is not renewed immediately", async () => {
      const warnings: string[] = [];
      const note = (warning: Error): void => void warnings.push(warning.name);
      process.on("warning", note);
      const stop = new AbortController();
      const [long, short] = [await client.lease(300_000_000), await client.lease(1)];
      // The short lease is renewed after a third of a second, which gives the long one time to try as well.
      await Promise.all([long.keepAlive(stop.signal), short.keepAlive(stop.signal, () => stop.abort())]);
      const lock = await fetch(`${server.url}/api/v1/locks/years`, {
        method: "POST",
        headers: { "content-type": "application/json" },
        body: JSON.stringify({ ttlSeconds: 300_000_000 }),
      });
      expect(lock.status).toBe(200);
      process.off("warning", note);
      expect(warnings).not.toContain("TimeoutOverflowWarning");
      await long.revoke();
    });

    test("a lock has one holder at a time, including over REST", async () => {
      const first = await client.lock("jobs");
      await expect(client.lock("jobs")).rejects.toMatchObject({ code: "CONCORD_LOCK_HELD" });
      const rest = await fetch(`${server.url}/api/v1/locks/jobs`, {
        method: "POST",
        headers: { "content-type": "application/json" },
        body: JSON.stringify({ ttlSeconds: 10 }),
      });
      expect(rest.status).toBe(409);
      const waiting = client.lock("jobs", { waitMs: 20_000 });
      await first.release();
      const second = await waiting;
      expect(second.fencingToken).toBeGreaterThan(first.fencingToken);
      const stop = new AbortController();
      const given = client.lock("jobs", { waitMs: 20_000, signal: stop.signal });
      stop.abort();
      await expect(given).rejects.toMatchObject({ code: "CONCORD_CANCELLED" });
      await second[Symbol.asyncDispose]();
      const lease = await client.lease(60);
      {
        await using lock = await client.lock("jobs", { lease });
        expect(lock.lease.id).toBe(lease.id);
      }
      expect(await lease.timeToLive({ keys: true })).toMatchObject({ keys: [] });
    });
  });

  describe("elections", () => {
    const contenders = async (name: string): Promise<number> =>
      (await client.page({ prefix: `${name}/` }, { limit: 1 })).count;

    test("one candidate leads, and the others observe it and its proclamations", async () => {
      const seen: string[] = [];
      const stop = new AbortController();
      const observing = (async () => {
        for await (const leader of client.observe("e", { signal: stop.signal }))
          seen.push(`${leader.fencingToken} ${leader.text()}`);
      })();
      const first = await client.campaign("e", "ann");
      await expect(client.campaign("e", "bob", { waitMs: 0 })).rejects.toMatchObject({ code: "CONCORD_ELECTION_HELD" });
      await expect.poll(() => seen).toEqual([`${first.fencingToken} ann`]);
      await first.proclaim("ann, busy");
      expect(await client.leader("e")).toMatchObject({ lease: first.lease.id, fencingToken: first.fencingToken });
      const next = client.campaign("e", "bob");
      await expect.poll(() => contenders("e")).toBe(2);
      await first.resign();
      const second = await next;
      await expect(first.proclaim("ann again")).rejects.toMatchObject({ code: "CONCORD_ELECTION_NOT_LEADER" });
      await expect
        .poll(() => seen)
        .toEqual([`${first.fencingToken} ann`, `${first.fencingToken} ann, busy`, `${second.fencingToken} bob`]);
      stop.abort();
      await observing;
      await second.resign();
      expect(await client.leader("e")).toBeUndefined();
      expect(await client.leases()).toEqual([]);
    });

    test("a waiting candidate continues after losing its lease, and leaves no keys when it cancels", async () => {
      const lease = await client.lease(60);
      const leading = await client.campaign("e", "ann", { lease });
      const stop = new AbortController();
      const [longTimeout, impatient] = [
        client.campaign("e", "bob"),
        client.campaign("e", "eve", { signal: stop.signal }),
      ];
      await expect.poll(() => contenders("e")).toBe(3);
      stop.abort();
      await expect(impatient).rejects.toMatchObject({ code: "CONCORD_CANCELLED" });
      await expect.poll(() => contenders("e")).toBe(2);
      const [waiting] = (await client.leases()).filter((id) => id !== lease.id);
      await client.leaseOf(waiting!, 60).revoke();
      await leading.resign();
      expect((await longTimeout).lease.id).not.toBe(waiting);
      await (await longTimeout).resign();
      expect(await lease.timeToLive({ keys: true })).toMatchObject({ keys: [] });
    });

    test("observers end when the client closes", async () => {
      const leader = client.observe("e").next();
      await client.close();
      expect(await leader).toMatchObject({ done: true });
    });
  });
});

describe("behind a proxy that rejects WebSockets", () => {
  /** Starts a proxy without WebSocket support, which forwards everything except upgrades. */
  const proxyTo = async (target: string, reject: (response: ServerResponse) => void): Promise<Server> => {
    const server = createServer((incoming, outgoing) => {
      if (incoming.headers.upgrade !== undefined) {
        reject(outgoing);
        return;
      }
      const { method, headers, url = "" } = incoming;
      const passed = request(`${target}${url}`, { method, headers }, (response) => {
        outgoing.writeHead(response.statusCode ?? 0, response.headers);
        response.pipe(outgoing);
      });
      passed.on("error", () => outgoing.destroy());
      outgoing.on("close", () => passed.destroy());
      incoming.pipe(passed);
    });
    server.listen(0, "127.0.0.1");
    await once(server, "listening");
    return server;
  };

  test.each([
    ["a clear rejection", (response: ServerResponse) => response.writeHead(400).end("<h1>Bad request</h1>")],
    ["an unspecific error", (response: ServerResponse) => response.writeHead(502).end()],
  ])("REST reaches the member after %s", async (_what, reject) => {
    const member = await serverForTest();
    const between = await proxyTo(member.url, reject);
    const url = `http://127.0.0.1:${(between.address() as AddressInfo).port}`;
    onTestFinished(() => between.close().closeAllConnections());
    await expect(connect({ endpoints: [url], transport: "session" })).rejects.toMatchObject({
      code: "CONCORD_UNREACHABLE",
    });
    await using found = await connect({ endpoints: [url] });
    expect(found.transport).toBe("rest");
    const watch = found.watch({ key: "a" });
    const { revision } = await found.put("a", "1");
    expect(await watch.next()).toMatchObject({ value: { revision } });
    await watch.return?.();
    await using direct = await connect({ endpoints: [member.url] });
    expect(direct.transport).toBe("session");
  });
});
