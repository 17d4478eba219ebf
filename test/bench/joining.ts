import assert from "node:assert/strict";
import { type ChildProcess, fork } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { loadavg, tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import { parseArgs } from "node:util";
import { freePort } from "../support/free-port.ts";
import { quantile } from "../support/quantile.ts";
import { responseOf } from "./child.ts";
import { etcdBinary } from "./etcd-binary.ts";
import type { Requests, Settings } from "./joining-replica.ts";
import { startEtcd } from "./subjects.ts";

// `npm run bench -- joining`: embedded replicas with `join` and default settings, each in its own process on loopback.

const { values } = parseArgs({
  options: {
    /** The path of etcd. The default is the one on the PATH, and "none" measures only Concord. */
    etcd: { type: "string" },
    /** The parts to run. */
    kinds: { type: "string", default: "form,join,replace,write" },
    rounds: { type: "string", default: "5" },
    /** A built checkout to measure instead of this one. */
    checkout: { type: "string", default: fileURLToPath(new URL("../..", import.meta.url)) },
  },
});

const SIZE = 3;
const MANY = 20;
const KEYS = 100_000;
/** Both cluster sizes divide this number. */
const WRITERS = 60;
const SLICE_MS = 1_000;
const WARM_UP_SLICES = 2;
const POLL_MS = 50;
const WAIT_MS = 90_000;

const now = (): number => performance.timeOrigin + performance.now();
const sum = (figures: readonly number[]): number => figures.reduce((total, figure) => total + figure, 0);

async function ask<Name extends keyof Requests>(
  replica: ChildProcess,
  name: Name,
  ...parameters: Parameters<Requests[Name]>
): Promise<Awaited<ReturnType<Requests[Name]>>> {
  replica.send([name, ...parameters]);
  return responseOf<Awaited<ReturnType<Requests[Name]>>>(replica);
}

class Cluster {
  readonly replicas: ChildProcess[] = [];
  readonly #directory = mkdtempSync(join(tmpdir(), "concord-joining-"));
  readonly #addresses = Promise.all(Array.from({ length: MANY }, async () => `127.0.0.1:${await freePort()}`));

  /** Starts replicas at the same moment. The first three addresses are the seeds. */
  async start(count: number): Promise<{ startedAt: number; calledAt: number; openedAt: number }> {
    const addresses = await this.#addresses;
    const startedAt = now();
    const started = addresses.slice(this.replicas.length, this.replicas.length + count).map((address) => {
      const settings: Settings = {
        checkout: values.checkout,
        dataDir: mkdtempSync(join(this.#directory, "data-")),
        peerUrl: `https://${address}`,
        join: addresses.slice(0, SIZE),
      };
      return fork(new URL("joining-replica.ts", import.meta.url), [JSON.stringify(settings)]);
    });
    this.replicas.push(...started);
    const times = await Promise.all(started.map(async (replica) => ask(replica, "open")));
    const latest = (time: "calledAt" | "openedAt"): number => Math.max(...times.map((each) => each[time]));
    return { startedAt, calledAt: latest("calledAt"), openedAt: latest("openedAt") };
  }

  async withRole(role: "leader" | "follower"): Promise<ChildProcess> {
    return until(`a ${role}`, async () => {
      for (const replica of this.replicas)
        if (replica.connected && (await ask(replica, "status")).role === role) return replica;
      return undefined;
    });
  }

  /** Waits until exactly the running replicas are members, all have caught up, and three of them vote. */
  async settled(): Promise<void> {
    const running = this.replicas.filter(({ connected }) => connected).length;
    await until(`${running} members, of which ${SIZE} vote`, async () => {
      const { members } = await ask(await this.withRole("leader"), "status");
      const voters = members.filter(({ learner }) => !learner).length;
      return (members.length === running && voters === SIZE && members.every(({ caughtUp }) => caughtUp)) || undefined;
    });
  }

  async [Symbol.asyncDispose](): Promise<void> {
    const running = this.replicas.filter(({ connected }) => connected);
    await Promise.all(running.map(async (replica) => (replica.disconnect(), once(replica, "exit"))));
    rmSync(this.#directory, { recursive: true });
  }
}

/** Each load writes for one slice of time, and returns the number of puts. */
const LOADS: Record<string, (leader: ChildProcess, all: readonly ChildProcess[]) => Promise<number>> = {
  [`${WRITERS} writers on the leader`]: async (leader) => ask(leader, "write", WRITERS, SLICE_MS),
  [`${WRITERS} writers on all replicas`]: async (_, all) =>
    sum(await Promise.all(all.map(async (replica) => ask(replica, "write", WRITERS / all.length, SLICE_MS)))),
  "1 writer on the leader": async (leader) => ask(leader, "write", 1, SLICE_MS),
  // This leaves out the leader, whose time would include the benchmark's own messages.
  "1 writer on the others in turn": async (leader, all) => {
    const others = all.filter((replica) => replica !== leader);
    let puts = 0;
    for (const end = now() + SLICE_MS; now() < end;) puts += await ask(others[puts % others.length]!, "write", 1, 0);
    return puts;
  },
};

const PARTS: Record<string, () => Promise<void>> = {
  async form() {
    const etcd = etcdBinary(values.etcd);
    const [fromStart, fromOpen, ofEtcd]: [number[], number[], number[]] = [[], [], []];
    for (let round = 0; round < rounds; round += 1) {
      {
        await using cluster = new Cluster();
        const { startedAt, calledAt, openedAt } = await cluster.start(SIZE);
        fromStart.push(openedAt - startedAt);
        fromOpen.push(openedAt - calledAt);
      }
      if (etcd === undefined) continue;
      const startedAt = now();
      const subject = await startEtcd(etcd, SIZE);
      ofEtcd.push(now() - startedAt);
      await subject.stop();
    }
    report("Three replicas form a cluster, from their start", fromStart, 2);
    report("  from the last call of open", fromOpen, 2);
    if (etcd !== undefined) report("  etcd with a member list, until it has a leader", ofEtcd);
  },

  async join() {
    await using cluster = new Cluster();
    await cluster.start(SIZE);
    await ask(await cluster.withRole("leader"), "fill", KEYS);
    const [fromStart, fromOpen]: [number[], number[]] = [[], []];
    for (let round = 0; round < Math.min(rounds, MANY - SIZE); round += 1) {
      await cluster.settled();
      const { startedAt, calledAt } = await cluster.start(1);
      const servedAt = await ask(cluster.replicas.at(-1)!, "read", KEYS - 1);
      fromStart.push(servedAt - startedAt);
      fromOpen.push(servedAt - calledAt);
    }
    report(`A new replica serves ${KEYS} keys, from its start`, fromStart, 3);
    report("  from the call of open", fromOpen, 3);
  },

  async replace() {
    await using cluster = new Cluster();
    await cluster.start(SIZE + 2);
    for (const role of ["follower", "leader"] as const) {
      await cluster.settled();
      const victim = await cluster.withRole(role);
      const killedAt = now();
      victim.kill("SIGKILL");
      await once(victim, "close");
      await cluster.settled();
      report(`A spare replaces a killed ${role}`, [now() - killedAt], 30);
    }
  },

  // The two clusters write in alternating slices, so that other work on the machine affects them equally.
  async write() {
    await using few = new Cluster();
    await using many = new Cluster();
    for (const cluster of [few, many]) await cluster.start(SIZE);
    while (many.replicas.length < MANY) await many.start(Math.min(SIZE, MANY - many.replicas.length));
    await many.settled();
    console.log(`The leader's CPU time per put (puts per second), with ${SIZE} and ${MANY} replicas:`);
    for (const [name, load] of Object.entries(LOADS)) {
      const slices: { few: Slice; many: Slice }[] = [];
      for (let round = 0; round < WARM_UP_SLICES + rounds; round += 1)
        slices.push({ few: await slice(few, load), many: await slice(many, load) });
      const median = (figure: (pair: (typeof slices)[number]) => number): number =>
        quantile(slices.slice(WARM_UP_SLICES).map(figure), 0.5);
      const costs = (["few", "many"] as const).map((size) => {
        const [cpuUs, rate] = [median((pair) => pair[size].cpuUs), median((pair) => pair[size].perSecond)];
        return `${cpuUs.toFixed(0)} µs (${rate.toFixed(0)})`.padEnd(17);
      });
      const speed = median((pair) => pair.few.cpuUs / pair.many.cpuUs);
      console.log(
        `  ${name.padEnd(32)}${costs.join("")}${speed.toFixed(2)} as fast  ${comparisonText(speed >= 0.5, "0.5")}`,
      );
    }
  },
};

interface Slice {
  readonly cpuUs: number;
  readonly perSecond: number;
}

/** The CPU time lasts until all replicas have the writes, so that it includes the work that the leader has put off. */
async function slice(cluster: Cluster, load: (typeof LOADS)[string]): Promise<Slice> {
  const leader = await cluster.withRole("leader");
  const [beforeUs, startedAt] = [await ask(leader, "cpuUs"), now()];
  const puts = await load(leader, cluster.replicas);
  const perSecond = (1000 * puts) / (now() - startedAt);
  const { lastLogIndex } = await ask(leader, "status");
  await until("all replicas to have the writes", async () => {
    const { members } = await ask(leader, "status");
    return members.every(({ matchIndex }) => matchIndex >= lastLogIndex) || undefined;
  });
  return { cpuUs: ((await ask(leader, "cpuUs")) - beforeUs) / puts, perSecond };
}

async function until<T>(what: string, find: () => Promise<T | undefined>): Promise<T> {
  for (const deadline = now() + WAIT_MS; now() < deadline;) {
    const found = await find();
    if (found !== undefined) return found;
    await delay(POLL_MS);
  }
  throw new Error(`Waited ${WAIT_MS} ms for ${what}`);
}

function report(what: string, timesMs: readonly number[], goalSeconds?: number): void {
  const [median, min, max] = [quantile(timesMs, 0.5), Math.min(...timesMs), Math.max(...timesMs)];
  const seconds = (ms: number): string => (ms / 1000).toFixed(2);
  const range = timesMs.length > 1 ? ` (${seconds(min)} to ${seconds(max)})` : "";
  const goal = goalSeconds === undefined ? "" : comparisonText(median <= 1000 * goalSeconds, `${goalSeconds} s`);
  console.log(`${what.padEnd(54)}${`${seconds(median)} s${range}`.padEnd(28)}${goal}`.trimEnd());
}

function comparisonText(isMet: boolean, goal: string): string {
  return `${isMet ? "meets" : "MISSES"} ${goal}`;
}

const rounds = Number(values.rounds);
assert(Number.isInteger(rounds) && rounds > 0, `--rounds is ${values.rounds}, expected a positive integer`);
const parts = values.kinds
  .split(",")
  .map((kind) => PARTS[kind] ?? assert.fail(`--kinds has "${kind}", expected some of ${Object.keys(PARTS).join(",")}`));
const [loadBefore = 0] = loadavg();
for (const part of parts) await part();
console.log(`256-B values, medians of ${rounds} rounds; load average before the run ${loadBefore.toFixed(1)}`);
