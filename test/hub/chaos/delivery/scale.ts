import { setTimeout as delay } from "node:timers/promises";
import { residentBytesOf } from "../../../bench/system.ts";
import type { Period } from "../calls.ts";
import type { Host } from "../deployment/network.ts";
import type { Run, Scenario } from "../driver.ts";
import type { FaultPeriod } from "./ledger.ts";
import { Load } from "./load.ts";

/** Every fault as "<action> <target>". A target without a number is a whole service. */
export const STEPS = [
  ...["stop hub", "kill hub", "pause hub", "cut hub"],
  ...["member", "broker"].flatMap((role) => [`kill ${role}`, `pause ${role}`, `cut ${role}`]),
]
  .flatMap((kind) => [1, 2, 3].map((number) => `${kind} ${number}`))
  .concat("kill brokers", "cut brokers", "kill members", "cut members", "cut bucket");

/** A fault of one process lasts longer than a hub's lease, and than the session of a broker. */
const FAULT_MS = 10_000;
/** This limit only detects hangs. Gaps are reported, not checked. */
const RECOVERY = { timeoutMs: 60_000, intervalMs: 200 };
const UNCONFIRMED_MAX = 300;
const PARTITIONS = 12;

interface Target {
  readonly host: Host;
  stop(signal: "SIGKILL" | "SIGTERM"): Promise<unknown>;
  start(): Promise<unknown>;
}

/**
 * Runs the load against three hubs, three members and, for Kafka, three brokers, and fails them in turn.
 *
 * @param outageSeconds - the length of an outage of a whole service
 */
export const atScale = (steps: readonly string[], outageSeconds: number): Scenario => ({
  deployment: {
    flags: ["--flush-after=1s", `--partitions=${PARTITIONS}`],
    members: 3,
    kafka: { brokers: 3 },
    history: "bucket",
    proxies: true,
  },
  async play(run) {
    const load = await Load.open(run);
    const calm = await load.period("Without faults", () => run.offered(3 * run.options.rate));
    const faults: FaultPeriod[] = [{ kind: "no fault", ...calm }];
    load.isBroken = load.isStormy = true;
    const inTurn = async (): Promise<void> => {
      for (const step of steps) faults.push(await inject(run, step, outageSeconds));
      load.isStormy = false;
    };
    await load.period("With faults", inTurn, UNCONFIRMED_MAX);
    await load.finish({ periods: {}, faults });
  },
});

/** Resolves when the fault is over and everything has recovered. */
async function inject(run: Run, step: string, outageSeconds: number): Promise<FaultPeriod> {
  const [action = "", role = "", number] = step.split(" ");
  const targets = targetsOf(run, role).filter((_, at) => number === undefined || at + 1 === Number(number));
  const kind = `${action} ${role}`;
  // Without the store, every hub loses its lease.
  const isStalled = role === "members" || (role === "hub" && (action === "pause" || action === "cut"));
  const stalled = run.hubs.filter((hub) => isStalled && (role === "members" || hub === targets[0]!.host));

  run.step(step);
  const fromMs = performance.now();
  const repair = await fail(run, action, targets);
  const failedMs = performance.now();
  if (number === undefined) await measureMemory(run, kind, outageSeconds);
  else if (action !== "stop") {
    // The fault lasts until the others have taken over, so a repair cannot hide a missing failover.
    await delay(FAULT_MS / 2);
    await Promise.all([delay(FAULT_MS / 2), confirmed(run, `during "${step}"`)]);
  }
  const failed: Period = { fromMs: failedMs, toMs: performance.now() };
  await repair();
  for (const life of stalled.map(({ pid }) => run.lifeOf(pid)))
    life.stalls = [...(life.stalls ?? []), { fromMs, toMs: performance.now() }];
  await run.waitFor(`the recovery from "${step}"`, () => hasRecovered(run), RECOVERY);
  await confirmed(run, `after "${step}"`);
  await run.offered(run.options.rate);
  const isJournal = role === (run.options.journal === "kafka" ? "brokers" : "members");
  return { kind, fromMs, toMs: performance.now(), withoutJournal: isJournal ? failed : undefined };
}

function targetsOf(run: Run, role: string): Target[] {
  const { hubs, members, kafka, bucketHost } = run.cluster!;
  if (role === "hub")
    return hubs.map((host) => ({ host, stop: (signal) => run.stop(host, signal), start: () => host.start() }));
  if (role.startsWith("member"))
    return members.map((host) => ({ host, stop: (signal) => host.stop(signal), start: () => host.start() }));
  if (role.startsWith("broker"))
    return kafka!.brokers.map((host) => ({ host, stop: () => host.kill(), start: () => host.start() }));
  return [{ host: bucketHost } as Target];
}

/** Returns the repair. */
async function fail({ cluster }: Run, action: string, targets: readonly Target[]): Promise<() => unknown> {
  const signal = (name: string): void => targets.forEach(({ host }) => process.kill(host.pid!, name));
  if (action === "cut") {
    await cluster!.network.cut(targets.map(({ host }) => host));
    return () => cluster!.network.heal();
  }
  if (action === "pause") {
    signal("SIGSTOP");
    return () => signal("SIGCONT");
  }
  await Promise.all(targets.map((target) => target.stop(action === "kill" ? "SIGKILL" : "SIGTERM")));
  return () => Promise.all(targets.map((target) => target.start()));
}

async function measureMemory({ hubs, findings }: Run, kind: string, seconds: number): Promise<void> {
  const measure = (when: string): void => {
    for (const { pid } of hubs) findings.peak(`memory ${kind}: ${when}`, residentBytesOf(pid) / 1e6);
  };
  measure("before");
  for (let second = 0; second < seconds; second++) await delay(1000).then(() => measure("peak"));
}

function confirmed(run: Run, when: string): Promise<boolean> {
  let isConfirmed = false;
  void run.confirmed().then(() => (isConfirmed = true));
  return run.waitFor(`the requests to be confirmed ${when}`, () => isConfirmed, RECOVERY);
}

async function hasRecovered({ cluster }: Run): Promise<boolean> {
  const { hubs, members, kafka } = cluster!;
  if (!hubs.every(({ isRunning }) => isRunning)) throw new Error("A hub exited by itself. See its log");
  for (const server of [...members, ...hubs]) if (!(await server.isReady())) return false;
  const status = await hubs[0]!.json<{ hubs: { state: string; partitions: number }[] }>("GET", "status");
  const owners = status.hubs.filter(({ state, partitions }) => state === "active" && partitions > 0);
  const owned = owners.reduce((sum, { partitions }) => sum + partitions, 0);
  if (owners.length < hubs.length || owned < PARTITIONS) return false;
  if (kafka === undefined) return true;
  const { topics } = await kafka.admin(async (admin) => admin.metadata({ topics: await admin.listTopics() }));
  const partitions = [...topics.values()].flatMap((topic) => topic.partitions);
  return partitions.length > 0 && partitions.every(({ isr }) => isr.length === kafka.brokers.length);
}
