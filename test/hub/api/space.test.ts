import { randomBytes } from "node:crypto";
import { readdirSync, statSync } from "node:fs";
import { join } from "node:path";
import { inspect } from "node:util";
import { expect, onTestFinished, test, vi } from "vitest";
import { ConcordError } from "../../../common/errors.ts";
import { Shares } from "../../../hub/api/shares.ts";
import { Space, type SpaceSources } from "../../../hub/load/space.ts";
import { Concord } from "../../../node/index.ts";
import { send, startTestHub, type TestHub } from "../../support/hub/hub.ts";
import { HubCluster } from "../../support/hub/cluster.ts";
import { until } from "../../support/wait.ts";

const MIB = 2 ** 20;

async function serve(hub: TestHub, store: Concord, sources: Partial<SpaceSources>) {
  const quota = () =>
    Promise.resolve({ quotaBytes: store.status().quotaBytes, usedBytes: store.status().databaseBytes });
  const defaults = { store, prefix: "hub/data/", quota, storeDir: join(hub.dataDir, "store"), historyDir: undefined };
  const space = await Space.open({ ...defaults, ...sources });
  onTestFinished(() => space.close());
  hub.engine.space = space;
  const { url } = await hub.serve({ shares: new Shares(space) });
  const { json } = await send(url, hub.token, "POST /v1/people/ann/tokens", { verbs: ["read", "write"] });
  const asRoot = async (line: string, body?: unknown) => (await send(url, hub.token, line, body)).status;
  return {
    asRoot,
    probes: () => Promise.all(["livez", "readyz", "writez"].map((path) => asRoot(`GET /${path}`))),
    /** Writes as Ann until even a small write is rejected. */
    fill: async (line: string, bodyOf: (text: string) => unknown): Promise<void> => {
      for (let bytes = 128 * 1024; bytes >= 1024;) {
        const { code } = await send(url, json["token"] as string, line, bodyOf(randomBytes(bytes / 2).toString("hex")));
        if (code === undefined) continue;
        expect(code).toBe("CONCORD_NO_SPACE");
        bytes /= 8;
      }
    },
  };
}

test("one person cannot fill the disk, and health recovers once they are erased", async () => {
  await using store = await Concord.open({ memory: true });
  await using hub = await startTestHub({ engine: { store } });
  const historyDir = join(hub.dataDir, "history");
  const usedBytes = () =>
    readdirSync(historyDir, { recursive: true, encoding: "utf8" })
      .map((name) => statSync(join(historyDir, name), { throwIfNoEntry: false }))
      .reduce((sum, file) => sum + (file?.isFile() === true ? file.size : 0), 0);
  const diskOf = () =>
    Promise.resolve({ bsize: 1, blocks: 4 * MIB, bavail: 4 * MIB - usedBytes(), files: 0, ffree: 0 });
  const { asRoot, probes, fill } = await serve(hub, store, { historyDir, diskOf });
  expect(await probes()).toEqual([200, 200, 200]);
  await fill("POST /v1/people/ann/files?name=a", String);
  expect(usedBytes()).toBeGreaterThan(2 * MIB);
  expect(usedBytes()).toBeLessThan(3.2 * MIB);
  expect(await probes()).toEqual([200, 200, 503]);
  expect(await asRoot("POST /v1/people/bob/messages", { text: "a".repeat(5000) })).toBe(201);
  expect(await asRoot("DELETE /v1/people/ann")).toBe(204);
  await expect.poll(() => asRoot("POST /v1/people/bob/files?name=a", "a".repeat(MIB))).toBe(201);
  expect(await probes()).toEqual([200, 200, 200]);
});

test("the journal leaves a small store long before it is full, and health reports when another client has filled it", async () => {
  await using store = await Concord.open({ memory: true, quotaBytes: 4 * MIB });
  await using hub = await startTestHub({ engine: { store } });
  const { asRoot } = await serve(hub, store, { storeDir: undefined });
  for (let count = 0; count < 8; count++) {
    expect(await asRoot("POST /v1/people/ann/messages", { text: randomBytes(MIB / 16).toString("hex") })).toBe(201);
    expect(hub.engine.status().journalBytes).toBeLessThan(MIB / 2);
  }
  expect(await asRoot("POST /v1/people/bob/messages", { text: "Hello" })).toBe(201);
  await until(() => hub.engine.flush().then(() => store.status().databaseBytesInUse < MIB / 2), { intervalMs: 50 });

  const unaware = await serve(hub, store, { quota: () => Promise.resolve({ quotaBytes: 0, usedBytes: 0 }) });
  await expect(async () => {
    for (let at = 0; at < 100; at++) await store.put(`filler/${at}`, randomBytes(MIB / 2));
  }).rejects.toMatchObject({ code: "CONCORD_NO_SPACE" });
  expect(await unaware.probes()).toEqual([200, 200, 503]);
  expect(await asRoot("GET /v1/people/bob/messages")).toBe(200);
  await store.compact((await store.delete({ prefix: "filler/" })).revision);
  await expect.poll(unaware.probes).toEqual([200, 200, 200]);
});

test("a caller's share includes copies and repeats, and channels may write after callers may not", async () => {
  await using store = await Concord.open({ memory: true });
  await using hub = await startTestHub({ engine: { store } });
  let usedBytes = 90 * MIB;
  const quota = () => Promise.resolve({ quotaBytes: 100 * MIB, usedBytes });
  const { asRoot } = await serve(hub, store, { storeDir: undefined, quota });
  const text = "a".repeat(MIB / 8);
  const members = (length: number) => Array.from({ length }, (_, at) => `member${at}`);
  expect(await asRoot("POST /v1/people/team/messages", { text, copyTo: members(30) })).toBe(507);
  expect(await asRoot("POST /v1/people/team/messages", { id: "a", text, copyTo: members(12) })).toBe(201);
  expect(await asRoot("PATCH /v1/people/team/messages/a", { metadata: { seen: "yes" } })).toBe(507);
  expect(hub.engine.space.isRefusingWrites).toBe(false);

  await asRoot("PUT /v1/accounts/try", { type: "sandbox" });
  const hook = () => asRoot("POST /v1/hooks/try", { messages: [{ from: "ann", text: "Hello" }] });
  usedBytes = 95.5 * MIB;
  await serve(hub, store, { storeDir: undefined, quota });
  expect([await asRoot("POST /v1/people/bob/messages", { text: "Hello" }), await hook()]).toEqual([507, 200]);
  await asRoot("PUT /v1/accounts/flood", { type: "sandbox" });
  const flood = () => asRoot("POST /v1/hooks/flood", { messages: [{ from: "eve", text }] });
  await expect.poll(flood, { interval: 1 }).toBe(507);
  expect(await hook()).toBe(200);
  usedBytes = 97 * MIB;
  await serve(hub, store, { storeDir: undefined, quota });
  expect([await hook(), hub.engine.space.isRefusingWrites]).toEqual([507, true]);
  expect(await asRoot("DELETE /v1/people/team/messages/a")).toBe(204);
});

test("a hub trims its journal in a store that another client has filled, and then writes again", async () => {
  await using store = await Concord.open({ memory: true, quotaBytes: 4 * MIB });
  await using hub = await startTestHub({ engine: { store } });
  const { engine, delivery } = hub;
  for (let count = 0; count < 12; count++)
    await engine.append("ann", [{ text: randomBytes(MIB / 16).toString("hex") }]);
  await delivery.accounts.put("try", { type: "sandbox" });
  // This saves the feed's position.
  await delivery.failed("try");
  await expect(async () => {
    for (let at = 0; at < 100; at++) await store.put(`filler/${at}`, randomBytes(MIB / 8));
  }).rejects.toMatchObject({ code: "CONCORD_NO_SPACE" });
  await expect(engine.append("ann", [{ text: "Lost" }])).rejects.toMatchObject({ code: "CONCORD_NO_SPACE" });
  await engine.flush();
  expect(await store.count({ prefix: "hub/data/journal/entries/" })).toBe(1);
  await store.compact(store.status().revision);
  await expect.poll(() => engine.append("ann", [{ id: "b", text: "Later" }])).toMatchObject({ added: 1 });
  expect((await engine.list("ann")).items).toHaveLength(13);
});

test("a hub on a full cluster still reads a partition whose write was rejected", async () => {
  const cluster = await HubCluster.open();
  const { engine, call } = await cluster.join();
  await engine.append("ann", [{ text: "Kept" }]);
  const txn = cluster.store.txn.bind(cluster.store);
  const full = vi
    .spyOn(cluster.store, "txn")
    .mockImplementation((request, ...rest) =>
      inspect(request).includes("'put'") ? Promise.reject(new ConcordError("CONCORD_NO_SPACE")) : txn(request, ...rest),
    );
  onTestFinished(() => full.mockRestore());
  expect((await call("POST /v1/people/ann/messages", { text: "Lost" })).code).toBe("CONCORD_NO_SPACE");
  expect((await engine.list("ann")).items).toMatchObject([{ text: "Kept" }]);
  expect((await call("GET /writez")).status).toBe(503);
  for (const probe of ["livez", "health", "readyz"]) expect((await call(`GET /${probe}`)).status).toBe(200);
  full.mockRestore();
  expect((await call("POST /v1/people/ann/messages", { text: "Later" })).status).toBe(201);
  expect((await call("GET /writez")).status).toBe(200);
});
