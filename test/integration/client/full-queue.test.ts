/** These tests fill a store or a tenant with jobs, and check that workers can empty it and that nothing else gets in. */
import { randomBytes } from "node:crypto";
import { describe, expect, onTestFinished, test } from "vitest";
import { isStoreFull } from "../../../common/errors.ts";
import { AdminClient } from "../../../node/client/admin-client.ts";
import { connect } from "../../../node/client/connect.ts";
import type { KeyValueStore } from "../../../node/client/store/store.ts";
import { keysOfJob } from "../../../node/contract/queue-layout.ts";
import { delayOf, hasWorkerMark, WORKER_LEASE_MARK } from "../../../node/contract/version2/queue-marks.ts";
import { Concord, type JobHandler, op, type Queue, when, type WorkOptions } from "../../../node/index.ts";
import { IS_DEEP } from "../../support/depth.ts";
import { EventRecorder } from "../../support/event-recorder.ts";
import { foundedAt } from "../../support/machine-version.ts";
import { ServerCluster } from "../../support/server-cluster.ts";
import { SILENT_LOGGER } from "../../support/silent-logger.ts";

const QUOTA = 1 << 19;
const NO_SPACE = { code: "CONCORD_NO_SPACE" };
const TENANT_FULL = { code: "CONCORD_TENANT_FULL" };
const payload = (bytes: number): string => randomBytes(bytes / 2).toString("hex");

/** Repeats a write until it is rejected for lack of space, and returns how many were accepted. */
async function fill(write: (at: number) => Promise<unknown>): Promise<number> {
  for (let at = 0; ; at += 1)
    try {
      await write(at);
    } catch (error) {
      if (isStoreFull(error)) return at;
      throw error;
    }
}

function work(queue: Queue<unknown>, handler: JobHandler<unknown>, options: WorkOptions = {}): unknown[] {
  const stop = new AbortController();
  const errors: unknown[] = [];
  const onError = (error: unknown) => void errors.push(error);
  const done = queue.work(handler, { retryDelayMs: 1, onError, signal: stop.signal, ...options });
  onTestFinished(async () => {
    stop.abort();
    await done;
  });
  return errors;
}

/** Compaction is off, so history keeps the alarm raised whatever is deleted. */
async function openStore(version: number): Promise<Concord> {
  const autoCompaction = { mode: "off" } as const;
  const store = await foundedAt(version, () =>
    Concord.open({ memory: true, quotaBytes: QUOTA, autoCompaction, logger: SILENT_LOGGER }),
  );
  onTestFinished(() => store.close());
  return store;
}

async function fullStore(version: number) {
  const store = await openStore(version);
  const queue = store.queue("mails/");
  const added = await fill((at) => queue.add(payload(30_000), { id: `${at}` }));
  return { store, queue, added };
}

describe.for([2, 3])("a store of machine version %i that a queue has filled", (version) => {
  test("runs, delays, retries and gives up its jobs, while the alarm stays raised", async () => {
    const store = await openStore(version);
    const queue = store.queue("mails/");
    await queue.add("late", { id: "late", delayMs: 200 });
    const added = 1 + (await fill((at) => queue.add(payload(30_000), { id: `${at}` })));
    const recorder = new EventRecorder();
    onTestFinished(() => recorder.stop());
    const completed: string[] = [];
    let isBroken = true;
    const handler: JobHandler<unknown> = ({ id, attempt }) => {
      expect(store.status().alarms).toHaveLength(1);
      if (isBroken && ["0", "1"].includes(id)) throw new Error("é".repeat(500));
      if (id === "2" && attempt === 1) throw new Error("once");
      completed.push(id);
    };
    const errors = work(queue, handler, { concurrency: 4, maxAttempts: 2 });
    await expect.poll(() => queue.count()).toBe(0);
    const failure = { attempts: 2, error: "é".repeat(115) };
    expect(await queue.failed()).toEqual(["0", "1"].map((id) => ({ id, ...failure })));

    isBroken = false;
    expect([await queue.retry("0"), await queue.retryFailed()]).toEqual([true, 1]);
    await expect.poll(() => store.count({ prefix: "mails/" })).toBe(0);
    expect([completed.length, new Set(completed).size, errors.length]).toEqual([added, added, 5]);
    expect(recorder.of("alarm")).toEqual([]);
    await expect(store.put("other", "")).rejects.toMatchObject(NO_SPACE);
  });

  test("takes the writes of a completion only if they are smaller than its job", async () => {
    const { store, queue, added } = await fullStore(version);
    const errors = work(queue, ({ id, complete }) =>
      complete([op.put(`sent/${id}`, payload(id === "0" ? 31_000 : 8))]),
    );
    await expect.poll(() => queue.count()).toBe(0);
    expect(await store.count({ prefix: "sent/" })).toBe(added - 1);
    expect(errors).toMatchObject(Array.from({ length: 5 }, () => NO_SPACE));
    expect(await queue.failed()).toMatchObject([{ id: "0" }]);
  });

  test("rejects every write that only resembles a step of a worker", async () => {
    const { store, queue } = await fullStore(version);
    const [{ job, claim, value, failed }, unknown] = [keysOfJob("mails/", "0"), keysOfJob("mails/", "unknown")];
    const unclaimed = [when.modRevision(job, (await store.read(job))!.modRevision), when.missing(claim)];
    const [get, count, running] = [op.get({ key: value }), op.put(job, "1"), op.put(claim, "running")];
    const json = { contentType: "application/json" };
    const reject = async (txns: readonly Parameters<KeyValueStore["txn"]>[0][]) => {
      for (const txn of txns) await expect(store.txn(txn)).rejects.toMatchObject(NO_SPACE);
    };
    await reject([
      { if: unclaimed, then: [get, count, op.put(claim, "data")] },
      { if: unclaimed, then: [get, count, op.put(claim, "running", { contentType: "data/data" })] },
      { if: unclaimed, then: [get, op.put(job, "0"), running] },
      { if: unclaimed, then: [get, count, op.put(unknown.claim, "running")] },
      { if: unclaimed, then: [get, count, running, op.put("other", "")] },
      { if: unclaimed, then: [get, count, running], else: [op.put("other", "")] },
      { if: unclaimed, then: [op.delete(job), op.delete(claim), op.put(failed, payload(258), json)] },
      {
        if: [when.modRevision(unknown.job, 0), when.missing(unknown.claim)],
        then: [op.get({ key: unknown.value }), op.put(unknown.job, "1"), op.put(unknown.claim, "running")],
      },
    ]);

    const { revision } = await store.txn({ if: unclaimed, then: [get, count, running] });
    expect(await store.txn({ if: unclaimed, then: [get, count, running] })).toMatchObject({ succeeded: false });
    const compares = [when.modRevision(claim, revision)];
    const completion = (key: string) => {
      const success = [...[job, claim, value].map((each) => op.delete(each)), op.put(key, payload(20_000))];
      return { type: "txn", compares, success, failure: [] } as const;
    };
    await reject([{ if: compares, then: [op.put(claim, "data")] }, { then: [completion("a"), completion("b")] }]);
    const delayed = await store.txn({ if: compares, then: [op.put(claim, "delayed")] });
    await reject([{ if: [when.modRevision(claim, delayed.revision)], then: [op.put(claim, "delayed")] }]);

    for (const write of [() => queue.add(1), () => store.lease(5), () => store.lock("lock")])
      await expect(write()).rejects.toMatchObject(NO_SPACE);
  });

  test("stops repeating jobs at twice its quota, but still runs new ones", async () => {
    const store = await openStore(version);
    const [failing, other] = [store.queue(`${"q".repeat(900)}/`), store.queue("other/")];
    for (let at = 0; at < 20; at += 1) await failing.add(at);
    await other.add(1);
    await store.put("large", randomBytes(QUOTA - 100_000));
    await store.put("larger", randomBytes(QUOTA + 20_000));
    const fail = () => Promise.reject(new Error("again"));
    const errors = work(failing, fail, { maxAttempts: 1e9, retryDelayMs: 0, concurrency: 4 });
    await expect.poll(() => errors.some(isStoreFull)).toBe(true);
    expect(store.status().databaseBytes).toBeLessThan(2.03 * QUOTA);
    work(other, () => undefined);
    await expect.poll(() => other.count()).toBe(0);
  });

  test.runIf(IS_DEEP)("grants a limited number of leases to workers", async () => {
    const { store } = await fullStore(version);
    const grant = (at: number) => store.lease(60, { id: (WORKER_LEASE_MARK << 32n) + BigInt(at) });
    const leases = await Promise.all(Array.from({ length: 4096 }, (_, at) => grant(at)));
    await expect(grant(4096)).rejects.toMatchObject(NO_SPACE);
    await leases[0]!.revoke();
    await grant(4096);
  });
});

describe("over the network", () => {
  async function started(names: string[], version: number) {
    const flags = [`--quota-backend-bytes=${QUOTA}`, "--auto-compaction-retention=0"];
    const cluster = await foundedAt(version, () => ServerCluster.start(SILENT_LOGGER, flags, names));
    onTestFinished(() => cluster.stop());
    const admin = new AdminClient(cluster.urls[0]!, { timeoutMs: 60_000 });
    onTestFinished(() => admin.close());
    const storeAt = async (at: number, options: Partial<Parameters<typeof connect>[0]> = {}) => {
      const store = await connect({ endpoints: [cluster.urls[at]!], timeoutMs: 60_000, ...options });
      onTestFinished(() => store.close());
      return store;
    };
    return { admin, storeAt, url: cluster.urls[0]! };
  }

  test("workers at all members of a full cluster run each job once across a raise, and no other put gets in", async () => {
    const { admin, storeAt } = await started(["a", "b", "c"], 2);
    const stores = [await storeAt(0), await storeAt(1), await storeAt(2, { transport: "rest" })];
    const added = await fill(() => stores[0]!.queue("mails/").add(payload(30_000)));
    await expect.poll(async () => (await admin.alarms()).alarms).toHaveLength(3);
    const seen: string[] = [];
    let raising: Promise<unknown> | undefined;
    const run: JobHandler<unknown> = async ({ id }) => {
      if (seen.push(id) > added / 2) await (raising ??= admin.raiseVersion());
    };
    const errors = stores.map((store) => work(store.queue("mails/"), run, { concurrency: 3 }));
    while ((await stores[0]!.count({ prefix: "mails/" })) > 0)
      await Promise.all(stores.map((store) => expect(store.put("other", "")).rejects.toMatchObject(NO_SPACE)));
    expect([seen.length, new Set(seen).size, errors.flat()]).toEqual([added, added, []]);
    expect((await admin.alarms()).alarms).toHaveLength(3);
    expect(await raising).toEqual({ machineVersion: 3 });
  });

  // Over REST, a worker marks its lease and its delays as it does under machine version 2.
  test.for([
    ["session", false],
    ["rest", true],
  ] as const)("a worker over %s empties a full cluster of version 3", async ([transport, hasMarks]) => {
    const { storeAt } = await started(["a"], 3);
    const store = await storeAt(0, { transport });
    const queue = store.queue("mails/");
    const added = await fill((at) => queue.add(payload(30_000), { id: `${at}` }));
    const fail: JobHandler<unknown> = ({ id }) => {
      if (id === "0") throw new Error("later");
    };
    const errors = work(queue, fail, { retryDelayMs: 3_600_000 });
    await expect.poll(() => queue.counts()).toMatchObject({ waiting: 0, running: 0, delayed: 1 });
    const claim = await store.read(keysOfJob("mails/", "0").claim);
    const marks = [(await store.leases()).some(hasWorkerMark), delayOf(claim?.contentType) !== undefined];
    expect([added > 10, errors.length, marks]).toEqual([true, 1, [hasMarks, hasMarks]]);
  });

  const LIMITS = [{ keys: 20 }, { bytes: 10_000 }, { historyBytes: 5_000 }];
  test.for(LIMITS.flatMap((limits) => [2, 3].map((version) => [limits, version] as const)))(
    "workers empty a tenant that is at its limit of %j under version %i",
    async ([limits, version]) => {
      const { admin, storeAt, url } = await started(["a"], version);
      await admin.access.putTenant("shop", { prefix: "shop/", limits });
      await admin.access.putUser("shop/web", { roles: ["shop"] });
      await admin.access.putUser("root", { roles: ["root"] });
      const { token } = await admin.access.tokens.create({ user: "shop/web" });
      const root = await admin.access.tokens.create({ user: "root" });
      const before = (await admin.access.tenant("shop")).limits;
      await admin.access.setAuth({ mode: "on" });
      const store = await storeAt(0, { credentials: { token } });
      const queue = store.queue("shop/mails/");
      for (let at = 0; at < 8; at += 1) await queue.add(payload(1000));
      const putOther = (at: number) => store.put("historyBytes" in limits ? "shop/other" : `shop/other/${at}`, "12345");
      const others = await fill(putOther);

      const seen: string[] = [];
      const errors = work(queue, async ({ id, attempt }) => {
        // Nothing has been freed yet, so the tenant is above its limit by this claim.
        if (seen.length === 0) await expect(putOther(others)).rejects.toMatchObject(TENANT_FULL);
        if (attempt === 1) throw new Error("once");
        seen.push(id);
      });
      await expect.poll(() => store.count({ prefix: queue.prefix })).toBe(0);
      expect([seen.length, new Set(errors.map(String))]).toEqual([8, new Set(["Error: once"])]);
      await using asRoot = new AdminClient(url, { credentials: { token: root.token } });
      expect((await asRoot.access.tenant("shop")).limits).toEqual(before);
    },
  );
});
