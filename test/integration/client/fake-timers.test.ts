import { randomBytes } from "node:crypto";
import { mock } from "node:test";
import { afterEach, describe, expect, test, vi } from "vitest";
import { connect } from "../../../node/client/connect.ts";
import type { Concord } from "../../../node/index.ts";
import { temporaryFolder } from "../../support/folder.ts";
import { freeUrl } from "../../support/free-port.ts";
import { storeForTest } from "../fixtures.ts";

const DAY_MS = 86_400_000;

afterEach(() => {
  vi.useRealTimers();
  mock.timers.reset();
});

const STARTS = {
  "before open": (): Promise<Concord> => (vi.useFakeTimers(), storeForTest()),
  "after open": (): Promise<Concord> => storeForTest().finally(() => vi.useFakeTimers()),
  "before open, on disk": (): Promise<Concord> => (vi.useFakeTimers(), storeForTest({ dataDir: temporaryFolder() })),
};
const BOTH_STORAGES = ["before open", "before open, on disk"] as const;
/** Each installs fake timers, and returns the function that advances them. */
const FRAMEWORKS: Record<string, () => (ms: number) => unknown> = {
  vitest: () => (vi.useFakeTimers(), MOVES.advanceTimersByTime),
  "node:test": () => (mock.timers.enable(), (ms) => mock.timers.tick(ms)),
};
const MOVES = {
  advanceTimersByTime: (ms: number): unknown => vi.advanceTimersByTime(ms),
  advanceTimersByTimeAsync: (ms: number): unknown => vi.advanceTimersByTimeAsync(ms),
  setSystemTime: (ms: number): unknown => vi.setSystemTime(Date.now() + ms),
};

for (const [when, start] of Object.entries(STARTS))
  describe.each(Object.entries(MOVES))(`fake timers ${when}, moved with %s`, (_, move) => {
    test("keys and leases expire after their TTL, and not before", async () => {
      const store = await start();
      const lease = await store.lease(60);
      await store.put("leased", "1", { lease: lease.id });
      await store.put("timed", "1", { ttlMs: 30 * DAY_MS });
      await move(60_000);
      expect(await store.readText("leased")).toBe("1");
      await move(1);
      expect(await store.readText("leased")).toBeUndefined();
      expect((await store.read("timed"))?.ttlMs).toBeCloseTo(30 * DAY_MS - 60_000, -1);
      await move(30 * DAY_MS);
      expect(await store.readText("timed")).toBeUndefined();
    });

    test("a lock is kept while the library renews it, and expires with a lease that is not renewed", async () => {
      const store = await start();
      const kept = await store.lock("kept");
      await store.lock("abandoned", { lease: await store.lease(10) });
      const next = store.lock("abandoned", { waitMs: Infinity });
      await move(30 * DAY_MS);
      expect((await next).name).toBe("abandoned");
      await expect(store.lock("kept")).rejects.toMatchObject({ code: "CONCORD_LOCK_HELD" });
      await kept.lease.revoke();
      await move(20_000);
      expect(await kept.lost).toMatchObject({ code: "CONCORD_LEASE_NOT_FOUND" });
    });

    test("a worker runs a job that was delayed by 30 days", async () => {
      const queue = (await start()).queue<string>("jobs/");
      const { promise: ran, resolve } = Promise.withResolvers<number>();
      const stop = new AbortController();
      const onError = vi.fn<() => void>();
      const working = queue.work(() => resolve(Date.now()), { signal: stop.signal, onError });
      const addedAt = Date.now();
      await queue.add("later", { delayMs: 30 * DAY_MS });
      await move(29 * DAY_MS);
      expect(await queue.count()).toBe(1);
      await move(DAY_MS + 1);
      expect(await ran).toBe(addedAt + 30 * DAY_MS + 1);
      stop.abort();
      await working;
      expect(onError).not.toHaveBeenCalled();
    });
  });

test.each(BOTH_STORAGES)(
  "an asynchronous advance runs each retry at its time, and updates get and live maps (%s)",
  async (when) => {
    const store = await STARTS[when]();
    await store.put("flags/a", "1", { ttlMs: 5000 });
    using flags = await store.live("flags/");
    const [began, times] = [Date.now(), [] as number[]];
    const fail = (): never => {
      times.push(Date.now() - began);
      throw new Error("failed");
    };
    const queue = store.queue("jobs/");
    void queue.work(fail, { maxAttempts: 3, onError: () => undefined });
    await queue.add(1);
    await vi.advanceTimersByTimeAsync(DAY_MS);
    expect([times.length, times[0], store.get("flags/a"), flags.size]).toEqual([3, 0, undefined, 0]);
    expect(times[2]).toBeLessThan(3010);
  },
);

test("what began under real timers follows the fake ones, and time goes on after them", async () => {
  const store = await storeForTest();
  await store.lock("kept");
  await store.put("hour", "1", { ttlMs: 3_600_000 });
  await store.put("day", "1", { ttlMs: DAY_MS });
  vi.useFakeTimers({ now: 0 });
  vi.advanceTimersByTime(3_600_001);
  expect(await store.readText("hour")).toBeUndefined();
  vi.useRealTimers();
  await store.put("moment", "1", { ttlMs: 1 });
  await expect.poll(() => store.get("moment")).toBeUndefined();
  expect(await store.readText("day")).toBe("1");
  await expect(store.lock("kept")).rejects.toMatchObject({ code: "CONCORD_LOCK_HELD" });
});

test("a lock that is being acquired during an advance keeps its lease", async () => {
  const store = await STARTS["before open"]();
  await store.put("a", "1", { ttlMs: 1000 });
  const locking = store.lock("late");
  vi.advanceTimersByTime(DAY_MS);
  expect(await (await locking).lease.timeToLive()).toBeDefined();
});

test("a request sees the end of more leases and keys than one log entry can expire", async () => {
  const store = await STARTS["before open"]();
  const write = async (_: unknown, at: number): Promise<unknown> =>
    store.put(`k/${at}`, "1", at % 4 === 0 ? { lease: (await store.lease(5)).id } : { ttlMs: 5000 });
  await Promise.all(Array.from({ length: 2000 }, write));
  vi.advanceTimersByTime(5001);
  expect(await store.count({ prefix: "k/" })).toBe(0);
});

test.each(BOTH_STORAGES)(
  "conflicting updates and large values need no advance, and close leaves no timer (%s)",
  async (when) => {
    const store = await STARTS[when]();
    await Promise.all([1, 2, 3].map(() => store.update("n", (row) => `${row?.text() ?? ""}x`)));
    await store.put("large", "x".repeat(100_000), { ttlMs: 1000 });
    expect([store.getText("n"), store.getText("large")?.length]).toEqual(["xxx", 100_000]);
    await store.campaign("leader", "me");
    await store.close();
    expect(vi.getTimerCount()).toBe(0);
  },
);

test("an endless loop of requests does not block an asynchronous advance", async () => {
  const store = await STARTS["before open"]();
  await store.put("a", "1", { ttlMs: 1000 });
  const advancing = vi.advanceTimersByTimeAsync(2000);
  while ((await store.readText("a")) !== undefined);
  await advancing;
  expect(store.get("a")).toBeUndefined();
});

test.each(Object.entries(FRAMEWORKS))(
  "a store on disk checkpoints, closes and reopens under %s",
  async (_, install) => {
    const advance = install();
    const dataDir = temporaryFolder();
    const first = await storeForTest({ dataDir });
    await first.put("timed", "1", { ttlMs: 60_000 });
    // This is enough load and data for a checkpoint to pause.
    await Promise.all(Array.from({ length: 200 }, (_, at) => first.put(`large/${at}`, Buffer.alloc(16_000, at))));
    await first.purge();
    advance(40_000);
    await first.close();
    const second = await storeForTest({ dataDir });
    advance(19_000);
    expect([await second.readText("timed"), await second.count({ prefix: "large/" })]).toEqual(["1", 200]);
    advance(2_000);
    expect(await second.readText("timed")).toBeUndefined();
  },
);

test.each<[string, () => unknown]>([
  ["vitest's setImmediate", () => vi.useFakeTimers({ toFake: ["setImmediate"] })],
  ["node:test's timers without Date", () => mock.timers.enable({ apis: ["setTimeout", "setImmediate"] })],
])("a store keeps the real time under %s", async (_, install) => {
  install();
  const store = await storeForTest({ dataDir: temporaryFolder() });
  await store.put("moment", "1", { ttlMs: 1 });
  while (store.get("moment") !== undefined) await store.put("other", "1");
  expect(await store.readText("other")).toBe("1");
});

test.each(Object.entries(FRAMEWORKS))("a client reaches a store in the same test under %s", async (_, install) => {
  const store = await storeForTest({ memory: true, listenClientUrls: [await freeUrl()] });
  install();
  await using client = await connect({ endpoints: store.clientUrls });
  await client.put("a", "1");
  expect(await client.readText("a")).toBe("1");
});

test("compaction and the quota's alarm keep working while the fake clock stands still", async () => {
  const realTimeout = setTimeout;
  const eventually = async (isDone: () => Promise<boolean>) => {
    while (!(await isDone())) await new Promise((resolve) => realTimeout(resolve, 20));
  };
  const succeeds = (call: Promise<unknown>) => call.then(Boolean, () => false);
  vi.useFakeTimers();
  const pruned = await storeForTest({ memory: true, autoCompaction: { mode: "revision", revisions: 2 } });
  const { revision } = await pruned.put("key", "1");
  for (let count = 0; count < 9; count += 1) await pruned.put("key", "2");
  const readFirst = () => Promise.resolve().then(() => pruned.get("key", { revision }));
  await eventually(async () => !(await succeeds(readFirst())));
  await expect(readFirst()).rejects.toMatchObject({ code: "CONCORD_COMPACTED" });

  const full = await storeForTest({ memory: true, quotaBytes: 2 ** 20, autoCompaction: { mode: "off" } });
  while (await succeeds(full.put("key", randomBytes(20_000))));
  await full.compact((await full.read("key"))!.modRevision);
  await eventually(() => succeeds(full.put("other", "1")));
  expect(await full.readText("other")).toBe("1");
});
