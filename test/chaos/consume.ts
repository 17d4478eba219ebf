import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { appendFileSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { parseArgs } from "node:util";
import { connect, op } from "../../node/client/index.ts";
import { Prng } from "../support/prng.ts";
import { ProcessCluster } from "./cluster.ts";

// Kills the process of a durable watch at random, while members are killed too. The exit status is 1 if a change is
// missing, out of order, or delivered again after its `done()`.

const { values } = parseArgs({
  options: { kills: { type: "string", default: "15" }, seed: { type: "string", default: "1" } },
});
const kills = Number(values.kills);
assert(Number.isInteger(kills) && kills > 0, `--kills is "${values.kills}", expected a positive integer`);

const WAIT_MS = 120_000;
const prng = new Prng(values.seed);
const cluster = await ProcessCluster.start();
const file = join(cluster.directory, "consumed");
const lines = (): string[] => readFileSync(file, "utf8").trimEnd().split("\n");
/** The changes that the consumers must receive, as recorded by the writer. */
const expected: string[] = [];
const state = { isOver: false, isGood: false, memberKills: 0 };

try {
  await cluster.healthy();
  await consumeUntil((since) => since.some((line) => line.startsWith("done")), 0);
  const results = await Promise.allSettled(
    [write(), killMembers(), killConsumers()].map((work) => work.finally(() => (state.isOver = true))),
  );
  for (const result of results) if (result.status === "rejected") throw result.reason;
  await consumeUntil(() => lines().includes(expected.at(-1) ?? ""), 0);
  state.isGood = report();
} finally {
  await cluster.stop(!state.isGood);
  if (!state.isGood) console.log(`Data and logs: ${cluster.directory}`);
  process.exitCode = state.isGood ? 0 : 1;
}

/** Starts a consumer, and kills it `afterMs` after its output satisfies `isReached`. */
async function consumeUntil(isReached: (since: readonly string[]) => boolean, afterMs: number): Promise<void> {
  appendFileSync(file, "start\n");
  const before = lines().length;
  const args = [join(import.meta.dirname, "consumer.ts"), file, prng.pick(["session", "rest"]), ...cluster.endpoints];
  const child = spawn(process.execPath, args, { stdio: ["pipe", "inherit", "inherit"] });
  const exited = once(child, "exit");
  try {
    const until = performance.now() + WAIT_MS;
    while (!isReached(lines().slice(before))) {
      assert(performance.now() < until && child.exitCode === null, "The consumer is making no progress");
      await delay(50);
    }
    await delay(afterMs);
    assert(child.exitCode === null, "The consumer has failed");
  } finally {
    child.kill("SIGKILL");
    await exited;
  }
}

async function killConsumers(): Promise<void> {
  for (let kill = 0; kill < kills && !state.isOver; kill += 1)
    await consumeUntil((since) => since.some((line) => line !== "start"), prng.below(2000));
}

async function killMembers(): Promise<void> {
  const random = prng.fork("members");
  for (; !state.isOver; state.memberKills += 1) {
    const member = random.chance(0.5) ? await cluster.leader() : random.pick(cluster.members);
    await cluster.end(member, "SIGKILL");
    await delay(random.below(1000));
    cluster.run(member);
    await cluster.healthy();
    await delay(random.below(3000));
  }
}

async function write(): Promise<void> {
  await using store = await connect({ endpoints: cluster.endpoints, timeoutMs: WAIT_MS });
  const random = prng.fork("writes");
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

function report(): boolean {
  const places = new Map(expected.map((line, at) => [line, at]));
  const faults = { missing: 0, "out of order": 0, "never written": 0, "repeated after done()": 0, resyncs: 0 };
  const seen = new Set<number>();
  let [delivered, done] = [0, 0];
  /** This is undefined when a consumer has just started, and may repeat earlier changes. */
  let last: number | undefined;
  for (const line of lines()) {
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
  console.log(
    `${expected.length} changes, ${delivered - seen.size} delivered again; ${kills} consumers and ${state.memberKills} members killed`,
  );
  console.log(
    Object.entries(faults)
      .map(([name, count]) => `${count} ${name}`)
      .join(", "),
  );
  return Object.values(faults).every((count) => count === 0);
}
