/** These tests run real members with a small quota, which the tenants shop and blog share. */
import { randomBytes } from "node:crypto";
import { describe, expect, onTestFinished, test } from "vitest";
import { AdminClient } from "../../../node/client/admin-client.ts";
import { connect } from "../../../node/client/connect.ts";
import type { ConcordError } from "../../../common/errors.ts";
import { SILENT_LOGGER } from "../../support/silent-logger.ts";
import { ServerCluster } from "../../support/server-cluster.ts";
import { until } from "../../support/wait.ts";
import { EventRecorder } from "../../support/event-recorder.ts";

const [KIB, MIB] = [1 << 10, 1 << 20];
const LONG_TIMEOUT = { timeoutMs: 60_000 };
const DENIED = { code: "CONCORD_PERMISSION_DENIED" };
const KEEP_ALL = "--auto-compaction-retention=0";
const FULL = { code: "CONCORD_TENANT_FULL" };

async function started(names: string[], quotaBytes: number, ...flags: string[]) {
  const cluster = await ServerCluster.start(SILENT_LOGGER, [`--quota-backend-bytes=${quotaBytes}`, ...flags], names);
  onTestFinished(() => cluster.stop());
  await using setup = new AdminClient(cluster.urls[0]!, LONG_TIMEOUT);
  const tokens: Record<string, string> = {};
  for (const name of ["shop", "blog", "root"]) {
    const user = name === "root" ? name : `${name}/web`;
    if (name !== "root") await setup.access.putTenant(name, { prefix: `${name}/` });
    await setup.access.putUser(user, { roles: [name] });
    tokens[name] = (await setup.access.tokens.create({ user })).token;
  }
  const credentials = (name: string) => ({ credentials: { token: tokens[name]! }, ...LONG_TIMEOUT });
  const admins = cluster.urls.map((url) => new AdminClient(url, credentials("root")));
  onTestFinished(async () => {
    await Promise.all(admins.map((each) => each.close()));
  });
  const admin = admins[0]!;
  await admin.access.setAuth({ mode: "on" });
  const storeOf = async (name: string, at = 0, transport: "session" | "rest" = "session") => {
    const store = await connect({ endpoints: [cluster.urls[at]!], transport, ...credentials(name) });
    onTestFinished(() => store.close());
    return store;
  };
  const historyAt = async (at = 0) => (await admins[at]!.access.tenant("shop")).usage.historyBytes;
  const compact = async () => admin.compact((await admin.status()).revision);
  return { cluster, tokens, admin, admins, storeOf, historyAt, compact };
}

/** Overwrites one key with concurrent puts until one is rejected. */
async function flood(store: Awaited<ReturnType<typeof connect>>, valueBytes: number): Promise<ConcordError> {
  for (;;) {
    const results = await Promise.allSettled(
      Array.from({ length: 32 }, () => store.put("shop/k", randomBytes(valueBytes))),
    );
    const rejected = results.find((result) => result.status === "rejected");
    if (rejected !== undefined) return rejected.reason as ConcordError;
  }
}

describe("the history of a tenant", () => {
  test.each([0, 64 * MIB])("cannot fill the store, even with the limit %i", async (historyBytes) => {
    const { admin, storeOf, historyAt, compact } = await started(["a"], 2 * MIB, KEEP_ALL);
    await admin.access.putTenant("shop", { prefix: "shop/", limits: { historyBytes } });
    const [shop, blog] = [await storeOf("shop"), await storeOf("blog")];
    // One round of these puts is larger than the last tenth of the quota.
    expect(await flood(shop, 24 * KIB)).toMatchObject(FULL);
    await expect(shop.put("shop/k", "")).rejects.toThrow(
      /"shop" has 1.8 MiB of history.* free in the store.*concord compact/,
    );
    for (let round = 0; round < 20; round += 1) await blog.put("blog/k", randomBytes(KIB));
    expect(await admin.alarms()).toMatchObject({ alarms: [] });
    await compact();
    await expect.poll(() => historyAt()).toBe(0);
    await shop.put("shop/k", "");
  });

  test("stops no write if it is compacted early, as by default, and is not blamed for another quota in a full store", async () => {
    const { admin, storeOf, historyAt } = await started(
      ["a"],
      2 * MIB,
      "--auto-compaction-retention=1h",
      "--auto-compaction-when-full",
    );
    await admin.access.putTenant("shop", { prefix: "shop/", limits: { keys: 1 } });
    const [shop, blog] = [await storeOf("shop"), await storeOf("blog")];
    for (let count = 0; count < 120 || (await historyAt())! < 1.85 * MIB; count += 1) {
      await shop.put("shop/k", randomBytes(24 * KIB));
      await blog.put("blog/k", "");
    }
    await expect(shop.put("shop/other", "")).rejects.toThrow("uses 1 of its 1 keys");
  });

  test("stops puts at its limit, but neither deletes nor the retry of an applied write", async () => {
    const { cluster, tokens, admin, storeOf, historyAt } = await started(["a"], 64 * MIB, KEEP_ALL);
    const shop = await storeOf("shop");
    await admin.access.putTenant("shop", { prefix: "shop/", limits: { historyBytes: 100 } });
    const headers = { authorization: `Bearer ${tokens["shop"]!}`, "idempotency-key": "last", connection: "close" };
    const last = async () =>
      (await fetch(`${cluster.urls[0]!}/api/v1/kv/shop/k`, { method: "PUT", headers, body: "v" })).status;
    await shop.put("shop/k", "x".repeat(36));
    expect([await last(), await historyAt(), await last()]).toEqual([200, 100, 200]);
    await expect(shop.put("shop/new", "")).rejects.toThrow(
      /100 bytes of history.*its limit is 100 bytes.*--history-bytes/,
    );
    await expect(shop.add("shop/counter", 1)).rejects.toMatchObject(FULL);
    expect(await shop.delete("shop/k")).toMatchObject({ deleted: 1 });
    await admin.access.putTenant("shop", { prefix: "shop/", limits: { historyBytes: 0 } });
    await shop.put("shop/new", "");
  });

  test("is the same after a restart, a snapshot and a change of leader", async () => {
    const { cluster, admin, admins, storeOf, historyAt, compact } = await started(
      ["a", "b", "c"],
      16 * MIB,
      "--snapshot-count=1",
      KEEP_ALL,
    );
    const ids = await Promise.all(admins.map(async (each) => (await each.status()).id));
    await admin.transfer(ids[0]);
    const [shop, blog] = [await storeOf("shop", 1), await storeOf("blog", 1)];
    await admin.access.putTenant("shop", { prefix: "shop/", limits: { historyBytes: 4 * MIB } });
    await cluster.servers[2]!.stop();
    const recorder = new EventRecorder();
    onTestFinished(() => recorder.stop());
    const checkpoints = (name: string) =>
      recorder.of("checkpoint").filter(({ node, step }) => node.name === name && step === "written").length;
    // A pause after these writes causes a checkpoint. By the second one, the stopped member's entries have been dropped.
    for (const round of [1, 2]) {
      for (let count = 0; count < 2; count += 1) await blog.put("blog/k", randomBytes(MIB));
      await compact();
      await until(() => checkpoints("a") >= round && checkpoints("b") >= round);
    }
    expect(await flood(shop, 16 * KIB)).toMatchObject(FULL);
    const history = await historyAt();
    expect(history).toBeLessThan(4 * MIB + 32 * 17 * KIB);
    await cluster.restart(2);
    await expect.poll(() => historyAt(2)).toBe(history);
    expect(recorder.of("snapshot").map(({ step }) => step)).toContain("received");
    await cluster.servers[1]!.stop();
    await cluster.restart(1);
    await expect.poll(() => historyAt(1)).toBe(history);
    await admin.transfer(ids[2]);
    await expect(shop.put("shop/k", "")).rejects.toThrow(/its limit is 4 MiB/);
    await blog.put("blog/k", "");
    await compact();
    for (const at of [0, 1, 2]) await expect.poll(() => historyAt(at)).toBe(0);
    await shop.put("shop/k", "");
  });
});

test("a tenant has its own indexes and durable watches, over sessions and REST", async () => {
  const { admin, storeOf } = await started(["a"], 64 * MIB);
  const [root, shop, blog] = [await storeOf("root"), await storeOf("shop"), await storeOf("blog", 0, "rest")];
  for (const [store, prefix] of [
    [root, "other/"],
    [shop, "shop/"],
    [blog, "blog/"],
  ] as const) {
    await store.createIndex("by-n", { prefix, path: "/n" });
    const first = store.consume("billing", { prefix });
    await (await first.next()).value?.done();
    await first.return();
    for (let n = 0; n < 8; n += 1) await store.put(`${prefix}${n}`, JSON.stringify({ n }));
    const keys: string[] = [];
    for await (const { resync, changes, done } of store.consume("billing", { prefix })) {
      expect(resync).toBe(false);
      await done();
      if (keys.push(...changes.map(({ key }) => key)) >= 8) break;
    }
    expect(keys).toEqual(Array.from({ length: 8 }, (_, n) => `${prefix}${n}`));
  }
  await expect
    .poll(() => shop.indexes())
    .toMatchObject([{ name: "by-n", prefix: "shop/", state: "ready", entries: 8 }]);
  expect(await blog.indexes()).toMatchObject([{ name: "by-n", prefix: "blog/" }]);
  const page = await shop.page({ prefix: "shop/" }, { where: { "/n": 3 }, explain: true });
  expect(page).toMatchObject({ rows: [{ key: "shop/3" }], explanation: { index: "by-n" } });
  const names = async () => (await root.indexes()).map(({ name }) => name);
  expect(await names()).toEqual(["blog/.concord/index/by-n", "by-n", "shop/.concord/index/by-n"]);

  await expect(shop.createIndex("other", { prefix: "blog/", path: "/n" })).rejects.toThrow(/your tenant, "shop\/"/);
  await expect(shop.consume("other", { prefix: "blog/" }).next()).rejects.toMatchObject(DENIED);
  await expect(shop.consume("other", { from: "shop/", to: "z" }).next()).rejects.toMatchObject(DENIED);
  await expect(shop.deleteIndex("blog/.concord/index/by-n")).rejects.toMatchObject(DENIED);
  expect([await shop.deleteIndex("by-n"), await root.deleteIndex("blog/.concord/index/by-n")]).toEqual([true, true]);
  expect(await names()).toEqual(["by-n"]);

  await admin.access.putRole("granted", {
    permissions: [{ verbs: ["read", "write", "delete"], keyText: ".concord/", prefix: true }],
  });
  await admin.access.putUser("shop/web", { roles: ["shop", "granted"] });
  await shop.createIndex("granted", { prefix: "shop/", path: "/n" });
  expect(await names()).toEqual(["by-n", "granted"]);
});
