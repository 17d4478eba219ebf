/** These tests cover workers whose jobs the store chooses, as it does from machine version 3 on. */
import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { describe, expect, onTestFinished, test, vi } from "vitest";
import { ConcordError, isStoreFull } from "../../../common/errors.ts";
import { connect } from "../../../node/client/connect.ts";
import type { KeyValueStore } from "../../../node/client/store/store.ts";
import { Concord, type JobHandler, op, type WorkOptions } from "../../../node/index.ts";
import { KvService } from "../../../node/service/kv.ts";
import { openServer } from "../../conformance/apis/member.ts";
import { EventRecorder } from "../../support/event-recorder.ts";
import { ServerCluster } from "../../support/server-cluster.ts";
import { SessionTester } from "../../support/session-tester.ts";
import { SILENT_LOGGER } from "../../support/silent-logger.ts";
import { storeForTest } from "../fixtures.ts";

async function clientOf(url: string, transport: "session" | "rest" = "session"): Promise<KeyValueStore> {
  const client = await connect({ endpoints: [url], transport, timeoutMs: 60_000 });
  onTestFinished(() => client.close());
  return client;
}

async function serverUrl(): Promise<string> {
  const server = await openServer();
  onTestFinished(() => server.close());
  return server.url;
}

function work(store: KeyValueStore, handler: JobHandler<unknown>, options: WorkOptions = {}): unknown[] {
  const stop = new AbortController();
  const errors: unknown[] = [];
  const onError = (error: unknown) => void errors.push(error);
  const done = store.queue("q/").work(handler, { ttlSeconds: 600, onError, signal: stop.signal, ...options });
  onTestFinished(() => (stop.abort(), done));
  return errors;
}

/** Counts the requests that have begun at any member, by their operations. */
function countRequests() {
  const recorder = new EventRecorder();
  onTestFinished(() => recorder.stop());
  const begun = (...operations: string[]) =>
    recorder.of("started").filter(({ operation }) => operations.includes(operation)).length;
  const ended = (operation: string) => recorder.of("finished").filter(({ request }) => request.operation === operation);
  return { begun, waiting: () => begun("awaitJobs") - ended("awaitJobs").length };
}

async function addJobs(store: KeyValueStore, count: number): Promise<void> {
  const queue = store.queue("q/");
  for (let at = 0; at < count; at += 20) {
    const jobs = await Promise.all(Array.from({ length: 20 }, (_, each) => queue.prepare(at + each)));
    await store.txn({ then: jobs.flat() });
  }
}

describe("the requests for each job", () => {
  const JOBS = 1000;

  test.for([
    { workers: 1, concurrency: 20, perJobMax: 0.15 },
    { workers: 20, concurrency: 5, perJobMax: 0.5 },
  ])(
    "are few in a backlog with $workers workers of $concurrency slots",
    async ({ workers, concurrency, perJobMax }) => {
      const url = await serverUrl();
      const stores = await Promise.all(Array.from({ length: workers }, () => clientOf(url)));
      await addJobs(stores[0]!, JOBS);
      const { begun, waiting } = countRequests();
      const seen: unknown[] = [];
      for (const store of stores) work(store, ({ value }) => seen.push(value), { concurrency });
      await expect.poll(() => [seen.length, waiting()]).toEqual([JOBS, workers]);
      expect(begun("claimJobs", "awaitJobs", "txn") / JOBS).toBeLessThan(perJobMax);
      expect(new Set(seen).size).toBe(JOBS);
      await expect.poll(() => stores[0]!.count({ prefix: "q/" })).toBe(0);
    },
  );

  test("do not grow with the idle workers, none of which watches the queue", async () => {
    const store = await storeForTest({ memory: true });
    const { begun, waiting } = countRequests();
    let runs = 0;
    for (let count = 0; count < 20; count += 1) work(store, () => (runs += 1));
    await expect.poll(waiting).toBe(20);
    const before = begun("claimJobs", "awaitJobs");
    for (let added = 1; added <= 10; added += 1) {
      await store.queue("q/").add(added);
      await expect.poll(() => [runs, waiting()], { interval: 1 }).toEqual([added, 20]);
    }
    // A job takes a claim, a completion and a new wait. On a stalled machine, a reminder can add to that.
    expect((begun("claimJobs", "awaitJobs") - before) / 10).toBeLessThan(5);
  });
});

test("a job wakes another worker if the first one does not claim it", async () => {
  const url = await serverUrl();
  const store = await clientOf(url);
  const { waiting } = countRequests();
  const silent = await SessionTester.connect(url);
  onTestFinished(() => silent.close());
  const { revision } = await store.put("other", "");
  const woken = silent.request({ type: "awaitJobs", prefix: Buffer.from("q/"), revision });
  await expect.poll(waiting).toBe(1);
  work(store, () => undefined);
  await expect.poll(waiting).toBe(2);
  await store.queue("q/").add(1);
  expect(await woken).toMatchObject({ reply: { type: "awaitJobs" } });
  await expect.poll(() => store.count({ prefix: "q/" }), { timeout: 20_000 }).toBe(0);
});

test("a job whose delay has ended runs after the jobs that were ready before", async () => {
  const store = await storeForTest({ memory: true });
  const queue = store.queue("q/");
  await queue.add(0, { id: "delayed", delayMs: 3_600_000 });
  await queue.add(0, { id: "z" });
  await queue.promote("delayed");
  await queue.add(0, { id: "a" });
  const seen: string[] = [];
  work(store, ({ id }) => seen.push(id));
  await expect.poll(() => seen).toEqual(["z", "delayed", "a"]);
});

test("the signal of a deleted job aborts, and that of its neighbor does not", async () => {
  const store = await clientOf(await serverUrl());
  const queue = store.queue("q/");
  for (const id of ["deleted", "kept"]) await queue.add(0, { id });
  const signals = new Map<string, AbortSignal>();
  const handler: JobHandler<unknown> = async ({ id, signal }) => {
    signals.set(id, signal);
    await once(signals.get("deleted")!, "abort");
  };
  const errors = work(store, handler, { concurrency: 2 });
  await expect.poll(() => signals.size).toBe(2);
  await queue.delete("deleted");
  await expect.poll(() => [errors.length, signals.get("deleted")?.aborted]).toEqual([1, true]);
  await expect.poll(() => queue.count()).toBe(0);
  expect(errors).toMatchObject([{ code: "CONCORD_CONDITION_FAILED" }]);
  expect([signals.get("deleted")?.reason, signals.get("kept")?.aborted]).toMatchObject([
    { code: "CONCORD_LEASE_NOT_FOUND" },
    false,
  ]);
});

test("large and compressed values, and attempts after the fifth, reach their workers", async () => {
  const store = await clientOf(await serverUrl());
  const value = JSON.stringify("x".repeat(600_000));
  for (const id of ["a", "b", "c", "d"]) {
    await store.put(`q/values/${id}`, value, { compress: id === "a" });
    await store.put(`q/state/jobs/${id}`, id === "d" ? "6" : "0");
  }
  const seen: string[] = [];
  const handler: JobHandler<unknown> = (job) => seen.push(`${job.id} ${job.attempt} ${String(job.value).length}`);
  work(store, handler, { concurrency: 4, maxAttempts: 10 });
  await expect.poll(() => seen.toSorted()).toEqual(["a 1 600000", "b 1 600000", "c 1 600000", "d 7 600000"]);
});

test("at twice the quota, a job that may not repeat does not hold up the jobs behind it", async () => {
  const quotaBytes = 1 << 19;
  await using store = await Concord.open({
    memory: true,
    quotaBytes,
    autoCompaction: { mode: "off" },
    logger: SILENT_LOGGER,
  });
  await store.txn({ then: [op.put("q/values/sixth", "0"), op.put("q/state/jobs/sixth", "5")] });
  await addJobs(store, 20);
  await store.put("large", randomBytes(2 * quotaBytes));
  await expect.poll(() => store.status().alarms).toHaveLength(1);
  const errors = work(store, () => undefined, { maxAttempts: 10 });
  await expect.poll(() => store.queue("q/").count()).toBe(1);
  expect([errors.length > 0, errors.every(isStoreFull)]).toEqual([true, true]);
});

test("a worker watches the queue once its store turns out not to choose jobs", async () => {
  const store = await clientOf(await serverUrl());
  using claimJobs = vi.spyOn(KvService.prototype, "claimJobs");
  claimJobs.mockRejectedValue(new ConcordError("CONCORD_UNIMPLEMENTED"));
  await addJobs(store, 20);
  const errors = work(store, () => undefined);
  await expect.poll(() => store.count({ prefix: "q/" })).toBe(0);
  expect([claimJobs.mock.calls.length, errors]).toEqual([1, []]);
});

test("workers at all members, and one that claims in txns, run each job once", async () => {
  const cluster = await ServerCluster.start(SILENT_LOGGER);
  onTestFinished(() => cluster.stop());
  const stores = await Promise.all([...cluster.urls.map((url) => clientOf(url)), clientOf(cluster.urls[0]!, "rest")]);
  const seen: unknown[] = [];
  const working = new Set<KeyValueStore>();
  const { promise: allWork, resolve } = Promise.withResolvers<undefined>();
  const errors = stores.map((store) =>
    work(
      store,
      ({ value }) => {
        seen.push(value);
        if (working.add(store).size === stores.length) resolve(undefined);
        return allWork;
      },
      { concurrency: 3 },
    ),
  );
  await addJobs(stores[0], 100);
  await expect.poll(() => stores[0].count({ prefix: "q/" })).toBe(0);
  expect([seen.length, new Set(seen).size, errors.flat()]).toEqual([100, 100, []]);
});
