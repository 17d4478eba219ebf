import { describe, expect, test } from "vitest";
import type { AcquiredLock, GrantedLease } from "../../../node/contract/rest.ts";
import { etcdClient } from "../../support/test-server.ts";
import { restForEach, serverForEach } from "../../support/server-fixture.ts";
import { closeAfterTest } from "../fixtures.ts";

const server = serverForEach();
const rest = restForEach(server);

const lock = (body: object, name = "l"): Promise<AcquiredLock> =>
  rest.post<AcquiredLock>(`/api/v1/locks/${name}`, body);
const unlock = (held: AcquiredLock): Promise<unknown> =>
  rest.send("DELETE", `/api/v1/locks/${held.name}/${held.leaseId}`);
const contenders = async (): Promise<number> =>
  (await rest.get<{ count: number }>("/api/v1/kv?prefix=l/&keysOnly=true")).count;

describe("locks over REST", () => {
  test("a lock has one holder, and the next holder gets a greater token", async () => {
    const first = await lock({ ttlSeconds: 60 });
    expect(first).toMatchObject({
      name: "l",
      fencingToken: 2,
      keyText: `l/${BigInt(`0x${first.leaseId}`).toString(16)}`,
    });
    expect(await rest.get(`/api/v1/kv/${first.keyText ?? ""}`)).toMatchObject({
      lease: first.leaseId,
      createRevision: first.fencingToken,
    });
    expect((await rest.rejection("POST", "/api/v1/locks/l", { ttlSeconds: 60 })).code).toBe("CONCORD_LOCK_HELD");
    expect(await contenders()).toBe(1);
    expect(server.node.leases()).toHaveLength(1);

    const second = lock({ ttlSeconds: 60, waitMs: 10_000 });
    await expect.poll(contenders).toBe(2);
    expect(await unlock(first)).toMatchObject({ deleted: 1 });
    expect((await second).fencingToken).toBeGreaterThan(first.fencingToken);
    expect(await unlock(first)).toMatchObject({ deleted: 0 });
  });

  test("a waiter that gives up in the middle of the queue does not let others overtake the holder", async () => {
    const first = await lock({ ttlSeconds: 60 });
    const second = rest.rejection("POST", "/api/v1/locks/l", { ttlSeconds: 60, waitMs: 100 });
    // The waiter's key exists only briefly, but the revision that created it remains.
    await expect.poll(() => server.node.info().revision, { interval: 1 }).toBeGreaterThan(first.fencingToken);
    const third = lock({ ttlSeconds: 60, waitMs: 10_000 });
    expect((await second).code).toBe("CONCORD_LOCK_HELD");
    await expect.poll(contenders).toBe(2);
    let done = false;
    void third.then(() => (done = true));
    await rest.get("/api/v1/kv?prefix=l/");
    expect(done).toBe(false);
    await unlock(first);
    expect((await third).fencingToken).toBeGreaterThan(first.fencingToken);
  });

  test("a wait fails if its lease ends", async () => {
    const first = await lock({ ttlSeconds: 60 });
    const { id } = await rest.post<GrantedLease>("/api/v1/leases", { ttlSeconds: 60 });
    const waiting = rest.rejection("POST", "/api/v1/locks/l", { leaseId: id, waitMs: 10_000 });
    await expect.poll(contenders).toBe(2);
    await rest.send("DELETE", `/api/v1/leases/${id}`);
    await unlock(first);
    expect((await waiting).code).toBe("CONCORD_LEASE_NOT_FOUND");
  });

  test("a client that disconnects leaves the queue, and the lease granted for it is revoked", async () => {
    const first = await lock({ ttlSeconds: 60 });
    const abort = new AbortController();
    const left = fetch(`${server.url}/api/v1/locks/l`, {
      method: "POST",
      headers: { "content-type": "application/json" },
      body: JSON.stringify({ ttlSeconds: 60, waitMs: 10_000 }),
      signal: abort.signal,
    }).catch((error: unknown) => error);
    await expect.poll(contenders).toBe(2);
    abort.abort();
    await left;
    await expect.poll(contenders).toBe(1);
    await expect.poll(() => server.node.leases().length).toBe(1);
    await unlock(first);
    expect(await contenders()).toBe(0);
  });

  test("a stopping server ends the wait", async () => {
    await lock({ ttlSeconds: 60 });
    const waiting = rest.rejection("POST", "/api/v1/locks/l", { ttlSeconds: 60, waitMs: 10_000 });
    await expect.poll(contenders).toBe(2);
    await server.close();
    expect(["CONCORD_STOPPED", "CONCORD_OUTCOME_UNKNOWN"]).toContain((await waiting).code);
  });

  test("an etcd client's mutex and a lock are mutually exclusive", async () => {
    const client = closeAfterTest(etcdClient(`127.0.0.1:${server.port}`));
    // Like clientv3/concurrency, this puts a key under the lock's name with the session's lease.
    await client.call("Lease", "LeaseGrant", { ID: "255", TTL: "60" });
    await client.call("KV", "Put", { key: Buffer.from("l/ff"), lease: "255" });
    expect((await rest.rejection("POST", "/api/v1/locks/l", { ttlSeconds: 60 })).code).toBe("CONCORD_LOCK_HELD");
    const waiting = lock({ ttlSeconds: 60, waitMs: 10_000 });
    await expect.poll(contenders).toBe(2);
    await client.call("KV", "DeleteRange", { key: Buffer.from("l/ff") });
    expect((await waiting).fencingToken).toBeGreaterThan(2);
  });

  test("locks whose names share a prefix are independent", async () => {
    await lock({ ttlSeconds: 60 }, "l");
    await lock({ ttlSeconds: 60 }, "ll");
    expect((await lock({ ttlSeconds: 60 }, "a%2Fb")).name).toBe("a/b");
    expect((await rest.rejection("POST", "/api/v1/locks/a%2fb", { ttlSeconds: 60 })).code).toBe("CONCORD_LOCK_HELD");
  });

  test.each<[string, "GET" | "POST" | "DELETE", string, unknown, string?]>([
    ["no lease", "POST", "l", {}],
    ["two leases", "POST", "l", { ttlSeconds: 60, leaseId: "00000000000000ff" }],
    ["an unknown lease", "POST", "l", { leaseId: "00000000000000ff" }, "CONCORD_LEASE_NOT_FOUND"],
    ["a negative wait", "POST", "l", { ttlSeconds: 60, waitMs: -1 }],
    ["a wait above the maximum", "POST", "l", { ttlSeconds: 60, waitMs: 60_001 }],
    ["an empty name", "POST", "", { ttlSeconds: 60 }, "CONCORD_KEY_EMPTY"],
    ["a name of 1008 bytes", "POST", "l".repeat(1008), { ttlSeconds: 60 }],
    ["a name that is not UTF-8", "POST", "%ff", { ttlSeconds: 60 }],
    ["a name with an unescaped slash", "POST", "a/b", { ttlSeconds: 60 }, "CONCORD_METHOD_NOT_ALLOWED"],
    ["a release without a lease", "DELETE", "l", undefined, "CONCORD_METHOD_NOT_ALLOWED"],
    ["a release with an invalid lease id", "DELETE", "l/me", undefined],
    ["a GET of a lock", "GET", "l", undefined, "CONCORD_METHOD_NOT_ALLOWED"],
  ])("%s is rejected", async (_what, method, path, body, code = "CONCORD_INVALID_ARGUMENT") => {
    const error = await rest.rejection(method, `/api/v1/locks/${path}`, body);
    expect(error.code).toBe(code);
    expect(error.message).not.toMatch(/\n|\.ts:/);
    expect(server.node.leases()).toEqual([]);
    expect(await contenders()).toBe(0);
  });
});
