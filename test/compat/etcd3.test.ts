import { once } from "node:events";
import { setTimeout as delay } from "node:timers/promises";
import { Etcd3, EtcdLeaseInvalidError, EtcdLockFailedError, type IKeyValue, type Lock } from "etcd3";
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, test } from "vitest";
import { ProcessCluster } from "../chaos/cluster.ts";
import { LeaderKills } from "./kills.ts";

// Tests the npm package etcd3 as users run it, with its own retries.

const WAIT = { timeout: 60_000, interval: 20 };
const RETRY_MS = 50;
/** A lease is renewed after a third of this. The rest outlasts a pause of the machine and an election. */
const LEASE_SECONDS = 24;
/** This is longer than any test, so a lock becomes free only by being released. */
const LOCK_SECONDS = 600;

let cluster: ProcessCluster;
let kills: LeaderKills;
let etcd: Etcd3;

beforeAll(async () => {
  cluster = await ProcessCluster.start();
  kills = new LeaderKills(cluster);
});

afterAll(async () => {
  await cluster.stop();
});

beforeEach(async () => {
  await kills.healthy();
  etcd = new Etcd3({ hosts: cluster.endpoints });
});

afterEach(() => {
  etcd.close();
});

/** Retries until the attempt succeeds, because a cluster rejects requests while it has no leader. */
async function retry<T>(attempt: () => PromiseLike<T>): Promise<T> {
  for (const deadline = performance.now() + WAIT.timeout; ;) {
    try {
      return await attempt();
    } catch (error) {
      if (performance.now() > deadline) throw error;
      await delay(RETRY_MS);
    }
  }
}

/**
 * An `acquire` that fails without a response may still have taken the lock. etcd3 then keeps renewing its lease, and
 * the lock stays held until the caller releases it.
 */
async function acquire(name: string): Promise<Lock> {
  const lock = etcd.lock(name).ttl(LOCK_SECONDS);
  try {
    return await lock.acquire();
  } catch (error) {
    await retry(async () => lock.release());
    throw error;
  }
}

/** Counts the open watches of all members. */
async function openWatches(): Promise<number> {
  let count = 0;
  for (const url of cluster.endpoints) {
    const metrics = await (await fetch(`${url}/metrics`)).text();
    count += Number(/^concord_watches_open\S* (\d+)/m.exec(metrics)?.[1]);
  }
  return count;
}

describe("keys", () => {
  test("reads strings, numbers, JSON and missing keys", async () => {
    await etcd.put("kv/text").value("ä\u{1F511}");
    await etcd.put("kv/number").value(7);
    await etcd.put("kv/json").value('{"a":[1]}');
    expect(await etcd.get("kv/text").string()).toBe("ä\u{1F511}");
    expect(await etcd.get("kv/number").number()).toBe(7);
    expect(await etcd.get("kv/json").json()).toEqual({ a: [1] });
    expect(await etcd.get("kv/none")).toBeNull();
    expect(await etcd.get("kv/none").exists()).toBe(false);
    const previous = await etcd.put("kv/number").value(8).getPrevious();
    expect(previous).toMatchObject({ value: Buffer.from("7"), version: "1" });
    expect(await etcd.get("kv/number").revision(previous.mod_revision).number()).toBe(7);
  });

  test("lists, limits, sorts and deletes ranges", async () => {
    for (const key of ["a", "b", "c", "d"]) await etcd.put(`range/${key}`).value(key);
    await etcd.put("range/a").value("z");
    expect(await etcd.getAll().prefix("range/").strings()).toEqual({
      "range/a": "z",
      "range/b": "b",
      "range/c": "c",
      "range/d": "d",
    });
    expect(await etcd.getAll().prefix("range/").sort("Mod", "Descend").limit(2).keys()).toEqual(["range/a", "range/d"]);
    expect(await etcd.getAll().inRange({ start: "range/b", end: "range/d" }).count()).toBe(2);
    expect(await etcd.delete().inRange({ start: "range/b", end: "range/d" }).getPrevious()).toHaveLength(2);
    expect((await etcd.delete().prefix("range/")).deleted).toBe("2");
  });

  test("a namespace sees only its own keys", async () => {
    const [one, other] = [etcd.namespace("ns/1/"), etcd.namespace("ns/2/")];
    await one.put("key").value("one");
    await other.put("key").value("other");
    expect(await one.getAll().keys()).toEqual(["key"]);
    expect(await etcd.get("ns/1/key").string()).toBe("one");
    await one.delete().all();
    expect(await other.get("key").string()).toBe("other");
  });

  test("comparisons decide which branch runs", async () => {
    const write = async (expected: string) =>
      etcd
        .if("if/a", "Value", "==", expected)
        .and("if/none", "Create", "==", 0)
        .then(etcd.put("if/a").value("new"))
        .else(etcd.get("if/a"))
        .commit();
    await etcd.put("if/a").value("old");
    expect(await write("other")).toMatchObject({ succeeded: false, responses: [{ response_range: { count: "1" } }] });
    expect(await write("old")).toMatchObject({ succeeded: true });
    expect(await etcd.get("if/a").string()).toBe("new");
  });
});

describe("while leaders are killed", () => {
  test("a lease is kept alive, and its keys are deleted when it is revoked", async () => {
    await expect(etcd.put("lease/key").value("none").lease("4711").exec()).rejects.toThrow(EtcdLeaseInvalidError);
    const lease = etcd.lease(LEASE_SECONDS);
    const lost: unknown[] = [];
    lease.on("lost", (error) => lost.push(error));
    await lease.put("lease/key").value("kept");
    await kills.kill();
    // The first response may still come from the old leader.
    for (let renewals = 0; renewals < 2; renewals += 1) await once(lease, "keepaliveSucceeded");
    expect(lost).toEqual([]);
    expect(await retry(async () => etcd.get("lease/key").string())).toBe("kept");
    await retry(async () => lease.revoke());
    expect(await retry(async () => etcd.get("lease/key").string())).toBeNull();
  });

  test("a watch sees every acknowledged change, once and in order", async () => {
    const watcher = await etcd.watch().prefix("watch/").create();
    const seen: { key: string; revision: number }[] = [];
    const note = (row: IKeyValue): number => seen.push({ key: row.key.toString(), revision: Number(row.mod_revision) });
    watcher.on("put", note).on("delete", note);
    const reported: typeof seen = [];
    const write = async (at: number): Promise<void> => {
      const key = `watch/${at % 7}`;
      const { header } = at % 5 === 4 ? await etcd.delete().key(key) : await etcd.put(key).value(at);
      if (at % 5 !== 4) reported.push({ key, revision: Number(header.revision) });
    };
    let killing: Promise<void> | undefined;
    for (let at = 0; at < 500; at += 1) {
      if (at === 100) killing = kills.kill();
      await retry(async () => write(at));
    }
    await killing;
    await retry(async () => etcd.put("watch/end").value("").exec());
    await expect.poll(() => seen.at(-1)?.key, WAIT).toBe("watch/end");
    await watcher.cancel();
    const revisions = seen.map(({ revision }) => revision);
    expect(revisions).toEqual([...new Set(revisions)].sort((a, b) => a - b));
    const at = new Map(seen.map((each) => [each.revision, each.key]));
    expect(reported.filter(({ key, revision }) => at.get(revision) !== key)).toEqual([]);
  });

  test("a lock has one holder at a time", async () => {
    let holders = 0;
    let counted = 0;
    const count = async (): Promise<void> => {
      const lock = await retry(async () => acquire("lock"));
      holders += 1;
      expect(holders).toBe(1);
      const before = (await retry(async () => etcd.get("locked").number())) ?? 0;
      await retry(async () =>
        etcd
          .put("locked")
          .value(before + 1)
          .exec(),
      );
      holders -= 1;
      counted += 1;
      await retry(async () => lock.release());
    };
    const all = Promise.all(
      Array.from({ length: 4 }, async () => {
        for (let round = 0; round < 5; round += 1) await count();
      }),
    );
    await expect.poll(() => counted, WAIT).toBeGreaterThan(1);
    await kills.kill();
    await all;
    expect(await retry(async () => etcd.get("locked").number())).toBe(20);
    const held = await retry(async () => acquire("held"));
    await expect.poll(() => acquire("held").catch((error: unknown) => error), WAIT).toBeInstanceOf(EtcdLockFailedError);
    await retry(async () => held.release());
  });

  test("an election has one leader, and hands over", async () => {
    const election = etcd.election("office", LEASE_SECONDS);
    const first = election.campaign("first");
    await first.wait();
    const observer = await election.observe();
    expect(await election.leader()).toBe("first");
    const second = election.campaign("second");
    const errors: unknown[] = [];
    for (const each of [first, second, observer]) each.on("error", (error: unknown) => errors.push(error));
    // A campaign and an observer give up when a call fails. Only their watches survive a change of leader.
    await expect.poll(() => openWatches(), WAIT).toBe(2);
    await kills.kill();
    await kills.healthy();
    await retry(async () => first.proclaim("still the first"));
    await expect.poll(() => observer.leader(), WAIT).toBe("still the first");
    await first.resign();
    await expect.poll(() => election.leader(), WAIT).toBe("second");
    await expect.poll(() => observer.leader(), WAIT).toBe("second");
    await observer.cancel();
    await second.resign();
    expect(errors).toEqual([]);
  });

  test("software transactions lose no update", async () => {
    await etcd.put("stm").value("[]");
    const sides = ["a", "b", "c"].map((side) => Array.from({ length: 30 }, (_, round) => `${side}${round}`));
    let done = 0;
    // A commit whose response was lost may have been applied, so a second run must change nothing.
    const add = async (name: string): Promise<void> =>
      etcd.stm({ retries: 100 }).transact(async (tx) => {
        const names = (await tx.get("stm").json()) as string[];
        if (!names.includes(name)) await tx.put("stm").value(JSON.stringify([...names, name]));
      });
    const all = Promise.all(
      sides.map(async (names) => {
        for (const name of names) {
          await retry(async () => add(name));
          done += 1;
        }
      }),
    );
    await expect.poll(() => done, WAIT).toBeGreaterThan(10);
    await kills.kill();
    await all;
    const added = (await retry(async () => etcd.get("stm").json())) as string[];
    expect(added.toSorted()).toEqual(sides.flat().toSorted());
  });
});
