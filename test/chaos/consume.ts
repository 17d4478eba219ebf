import assert from "node:assert/strict";
import { appendFileSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { connect, op } from "../../node/client/index.ts";
import { Child } from "../support/child.ts";
import { Prng } from "../support/prng.ts";
import { until } from "../support/wait.ts";
import { PATIENCE_MS, type ProcessCluster } from "./cluster.ts";
import { type Report, runRounds, runScenario } from "./driver.ts";

// Kills the process of a durable watch at random, while members are killed too. No change may be missing, out of order,
// or delivered again after its `done()`.

/** The changes that the consumers must receive, as recorded by the writer. */
const expected: string[] = [];
const state = { isOver: false };

await runScenario({ kills: 15, seed: "1" }, async (cluster, { kills, seed }, report) => {
  const prng = new Prng(seed);
  const file = join(cluster.directory, "consumed");
  const lines = (): string[] => readFileSync(file, "utf8").trimEnd().split("\n");

  /** Starts a consumer, and kills it `afterMs` after its output satisfies `isReached`. */
  async function consumeUntil(isReached: (since: readonly string[]) => boolean, afterMs: number): Promise<void> {
    appendFileSync(file, "start\n");
    const before = lines().length;
    const args = [join(import.meta.dirname, "consumer.ts"), file, prng.pick(["session", "rest"]), ...cluster.endpoints];
    await using child = Child.node(args);
    const wait = { what: "the consumer's progress", timeoutMs: PATIENCE_MS, intervalMs: 50 };
    await until(() => !child.isRunning || isReached(lines().slice(before)), wait);
    await delay(afterMs);
    assert(child.isRunning, `The consumer has failed: ${child.err}`);
  }

  async function killConsumers(): Promise<void> {
    for (let kill = 0; kill < kills && !state.isOver; kill += 1)
      await consumeUntil((since) => since.some((line) => line !== "start"), prng.below(2000));
  }

  await consumeUntil((since) => since.some((line) => line.startsWith("done")), 0);
  const random = prng.fork("members");
  const outages = runRounds(cluster, {
    count: Infinity,
    isOver: () => state.isOver,
    victims: (leader) => [random.chance(0.5) ? leader : random.pick(cluster.members)],
    whileDown: () => delay(random.below(1000)),
    after: () => cluster.healthy().then(() => delay(random.below(3000))),
  });
  const works = [write(cluster, prng.fork("writes")), outages, killConsumers()];
  const results = await Promise.allSettled(works.map((work) => work.finally(() => (state.isOver = true))));
  for (const result of results) if (result.status === "rejected") throw result.reason;
  await consumeUntil(() => lines().includes(expected.at(-1) ?? ""), 0);
  report.note(`${kills} consumers and ${(await outages).length} members killed`);
  check(lines(), report);
});

async function write(cluster: ProcessCluster, random: Prng): Promise<void> {
  await using store = await connect({ endpoints: cluster.endpoints, timeoutMs: PATIENCE_MS });
  const keys = Array.from({ length: 20 }, (_, n) => `orders/${n}`);
  const wasPaid = new Map<string, boolean>();
  while (!state.isOver) {
    const orders = random
      .shuffle(keys)
      .slice(0, random.between(1, 4))
      .map((key) => ({ key, paid: random.chance(0.5) }));
    const then = orders.map(({ key, paid }) =>
      paid || random.chance(0.5) ? op.put(key, JSON.stringify({ paid })) : op.delete({ key }),
    );
    const { revision } = await store.txn({ then });
    for (const { key, paid } of orders) {
      if (wasPaid.get(key) === true) expected.push(`${revision} ${key} ${paid ? "change" : "leave"}`);
      else if (paid) expected.push(`${revision} ${key} enter`);
      wasPaid.set(key, paid);
    }
    await delay(20);
  }
}

function check(lines: readonly string[], report: Report): void {
  const places = new Map(expected.map((line, at) => [line, at]));
  const faults = { missing: 0, "out of order": 0, "never written": 0, "repeated after done()": 0, resyncs: 0 };
  const seen = new Set<number>();
  let [delivered, done] = [0, 0];
  /** This is undefined when a consumer has just started, and may repeat earlier changes. */
  let last: number | undefined;
  for (const line of lines) {
    const position = places.get(line);
    if (line === "start") last = undefined;
    else if (line === "resync") faults.resyncs += Number(done > 0);
    else if (line.startsWith("done ")) done = Number(line.slice("done ".length));
    else if (position === undefined) faults["never written"] += 1;
    else {
      faults["out of order"] += Number(last === undefined ? position > seen.size : position !== last + 1);
      faults["repeated after done()"] += Number(parseInt(line) <= done);
      delivered += 1;
      seen.add(position);
      last = position;
    }
  }
  faults.missing = expected.length - seen.size;
  report.note(`${expected.length} changes, ${delivered - seen.size} delivered again`);
  for (const [name, count] of Object.entries(faults)) report.check(name, String(count), count === 0);
}
