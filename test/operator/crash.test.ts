import { afterEach, describe, expect, test } from "vitest";
import { FakeCluster } from "../support/fake-apiserver/index.ts";
import type { JsonObject } from "../support/fake-apiserver/json.ts";
import { sized } from "../support/depth.ts";

/** Several times as many restarts as the longest operation needs. A time limit would fail on a busy machine. */
const LIVES_MAX = 1_000;

/** Repeatedly kills the operator after a number of side effects, before it sees the last response. */
class Killer {
  readonly #fake: FakeCluster;
  readonly #effectsPerLife: number;
  #effects = 0;
  #dead = false;
  deaths = 0;

  constructor(fake: FakeCluster, effectsPerLife: number) {
    this.#fake = fake;
    this.#effectsPerLife = effectsPerLife;
    fake.server.faults = () => (this.#dead ? { type: "reset", when: "before" } : undefined);
    fake.server.breakAfterEffect = ({ path }) => !path.includes("/events") && this.#lastEffect();
    fake.members.hook = (when, call) => {
      if (this.#dead) throw new Error("dead");
      if (when === "after" && !call.startsWith("GET ") && this.#lastEffect()) throw new Error("dead");
    };
  }

  /** Starts one operator after another until the condition holds. */
  async runUntil(what: string, holds: () => boolean): Promise<void> {
    for (let life = 0; !holds(); life++) {
      if (life > LIVES_MAX) throw new Error(`Gave up after ${LIVES_MAX} operator restarts while waiting for ${what}`);
      this.#effects = 0;
      this.#dead = false;
      const operator = this.#fake.startOperator();
      await this.#fake.until(what, () => this.#dead || holds(), 5);
      this.#dead = true;
      await operator.stop();
    }
  }

  #lastEffect(): boolean {
    this.#effects += 1;
    if (this.#effects < this.#effectsPerLife) return false;
    this.#dead = true;
    this.deaths += 1;
    return true;
  }
}

/** The operator's tasks other than scaling, each requested by its own object. */
const TASKS: readonly (readonly [name: string, task: (clusterID: string) => JsonObject])[] = [
  ["restart", () => ({ rollingRestart: {} })],
  ["replace", () => ({ replaceMember: { name: "demo-m1" } })],
  ["transfer", () => ({ transferLeader: {} })],
  ["compact", () => ({ compact: {} })],
  ["rotate", () => ({ rotateCA: { overlapSeconds: 0 } })],
  [
    "restore",
    (confirmClusterID) => ({
      restore: { confirmClusterID, destination: { volume: { claimName: "nas" } }, path: "demo.b.snap.zst" },
    }),
  ],
];

describe("an operator that crashes after every side effect", () => {
  let fake: FakeCluster;

  afterEach(async () => {
    await fake.close();
  });

  test("completes every operation exactly once", async () => {
    fake = await FakeCluster.open();
    const killer = new Killer(fake, 1);
    fake.createCluster("demo");
    await killer.runUntil("three members", () => fake.isReady("demo"));
    const clusterID = () => fake.status("demo")["clusterID"] as string;
    const bootstrapped = clusterID();
    for (const [name, task] of TASKS) {
      fake.createOperation(name, task(clusterID()));
      await killer.runUntil(name, () => fake.outcomeOf(name) === "True Done" && fake.isReady("demo"));
    }
    const spec = { clusterRef: { name: "demo" }, destination: { volume: { claimName: "nas" } } };
    fake.createCustom("ConcordBackup", "b", { spec });
    const backup = () => fake.get("concord.io/concordbackups", "b")?.["status"] as { revision?: number } | undefined;
    await killer.runUntil("the backup", () => backup()?.revision === 7);
    expect(clusterID()).not.toBe(bootstrapped);
    const done = fake.members.changes.filter((change) => /^(grant|remove|compact)/.test(change));
    expect(done).toEqual(["grant demo-m1", "remove demo-m1", "compact 7", "grant demo-m5"]);
    expect(fake.server.storage.list("apps/statefulsets")).toHaveLength(3);
  });

  test.each(sized([4], [1, 3]))(
    "bootstraps once and scales 3-5-3 when it survives %i side effects at a time",
    async (effects) => {
      fake = await FakeCluster.open();
      const killer = new Killer(fake, effects);
      fake.createCluster("demo", { storage: { retentionPolicy: { whenScaled: "Delete" } } });
      await killer.runUntil("three members", () => fake.isReady("demo"));
      const bootstrapped = fake.members.clusters[0];
      const bootstrapMembers = bootstrapped?.members.map(({ id }) => id);

      fake.patchCluster("demo", { spec: { replicas: 5 } });
      await killer.runUntil("five members", () => fake.isReady("demo"));
      expect(bootstrapped?.members.filter(({ learner }) => !learner)).toHaveLength(5);

      fake.patchCluster("demo", { spec: { replicas: 3 } });
      await killer.runUntil("three members again", () => fake.isReady("demo"));

      expect(killer.deaths).toBeGreaterThan(20 / effects);
      // The cluster was bootstrapped once and never replaced.
      expect(fake.members.clusters).toHaveLength(1);
      expect(fake.members.changes.filter((change) => change.startsWith("grant"))).toHaveLength(1);
      expect(fake.members.changes.filter((change) => change.startsWith("remove"))).toHaveLength(2);
      expect(bootstrapped?.members.filter(({ learner }) => !learner)).toHaveLength(3);
      expect(bootstrapMembers).toHaveLength(3);
      // Only volumes of members that had left the configuration were deleted.
      const left = new Set(bootstrapped?.members.map(({ name }) => name));
      const claims = fake.server.storage.list("/persistentvolumeclaims").map(({ metadata }) => metadata.name);
      for (const name of left)
        expect(claims.some((claim) => claim.endsWith(`-${name.slice("demo-".length)}`))).toBe(true);
    },
  );
});
