import { setTimeout as delay } from "node:timers/promises";
import { residentBytesOf } from "../../../bench/system.ts";
import { HUB_ENV, Load, type LoadOptions } from "./load.ts";
import type { FaultPeriod, Period, Result } from "./ledger.ts";
import { Deployment } from "../deployment/deployment.ts";
import type { Host } from "../deployment/network.ts";

/** Every fault as "<action> <target>". A target without a number is a whole service. */
export const STEPS = [
  ...["stop hub", "kill hub", "pause hub", "cut hub"],
  ...["member", "broker"].flatMap((role) => [`kill ${role}`, `pause ${role}`, `cut ${role}`]),
]
  .flatMap((kind) => [1, 2, 3].map((number) => `${kind} ${number}`))
  .concat("kill brokers", "cut brokers", "kill members", "cut members", "cut bucket");

export interface ScaleOptions extends LoadOptions {
  readonly journal: "kafka" | "concord";
  readonly steps: readonly string[];
  /** The length of an outage of a whole service. */
  readonly seconds: number;
}

/** A fault of one process lasts longer than a hub's lease, and than the session of a broker. */
const FAULT_MS = 10_000;
/** This limit only detects hangs. Gaps are reported, not checked. */
const RECOVERY_MAX_MS = 60_000;
const UNCONFIRMED_MAX = 300;
const TOPIC = "chaos";
const PARTITIONS = 12;

interface Target {
  readonly host: Host;
  stop(signal: "SIGKILL" | "SIGTERM"): Promise<unknown>;
  start(): Promise<unknown>;
}

/** Runs three hubs, three members and optionally three brokers under load, fails them in turn, and checks the ledger. */
export async function runAtScale(options: ScaleOptions): Promise<Result> {
  const { directory, journal, steps } = options;
  const hasKafka = journal === "kafka";
  await using parts = new AsyncDisposableStack();
  const flags = ["--flush-after=1s", `--partitions=${PARTITIONS}`, ...(hasKafka ? [`--kafka-topic=${TOPIC}`] : [])];
  const deployment = parts.use(
    await Deployment.start({
      directory,
      flags,
      hubs: 3,
      members: 3,
      history: "bucket",
      proxies: true,
      env: HUB_ENV,
      kafka: hasKafka ? { brokers: 3 } : undefined,
    }),
  );
  const load = await Load.open(parts, deployment.hubs, options);
  const faults = new Faults(deployment, load, options);
  const calm = await load.period("Without faults", () => delay(3000));
  load.isBroken = load.isStormy = true;
  const inTurn = async (): Promise<void> => {
    try {
      for (const step of steps) await faults.inject(step);
    } finally {
      load.isStormy = false;
    }
  };
  await load.period("With faults", inTurn, UNCONFIRMED_MAX);
  return await load.finish({ periods: {}, faults: [{ kind: "no fault", ...calm }, ...faults.periods] });
}

class Faults {
  readonly periods: FaultPeriod[] = [];
  readonly #deployment: Deployment;
  readonly #load: Load;
  readonly #options: ScaleOptions;

  constructor(deployment: Deployment, load: Load, options: ScaleOptions) {
    [this.#deployment, this.#load, this.#options] = [deployment, load, options];
  }

  /** Resolves when the fault is over and everything has recovered. */
  async inject(step: string): Promise<void> {
    const [action = "", role = "", number] = step.split(" ");
    const all = this.#targets(role);
    const targets = number === undefined ? all : [all[Number(number) - 1]!];
    const kind = `${action} ${role}`;
    const { hubs } = this.#deployment;
    // Without the store, every hub loses its lease.
    const isStalled = role === "members" || (role === "hub" && (action === "pause" || action === "cut"));
    const stalled = hubs.filter((hub) => isStalled && (role === "members" || hub === targets[0]!.host));

    this.#options.progress?.(step);
    this.#load.findings.count(`process faults: ${kind}`);
    const fromMs = performance.now();
    const repair = await this.#fail(action, targets);
    const failedMs = performance.now();
    if (number === undefined) await this.#outage(kind);
    else if (action !== "stop") await this.#failover(step);
    const failed: Period = { fromMs: failedMs, toMs: performance.now() };
    await repair();
    for (const life of stalled.map(({ pid }) => this.#load.lifeOf(pid)))
      life.stalls = [...(life.stalls ?? []), { fromMs, toMs: performance.now() }];
    await this.#until(`The hubs did not recover from "${step}"`, () => this.#hasRecovered());
    await this.#confirmed(`Requests were not confirmed after "${step}"`);
    await delay(1000);
    const isJournal = role === (this.#options.journal === "kafka" ? "brokers" : "members");
    this.periods.push({ kind, fromMs, toMs: performance.now(), withoutJournal: isJournal ? failed : undefined });
  }

  #targets(role: string): Target[] {
    const { hubs, members, kafka, bucketHost } = this.#deployment;
    if (role === "hub")
      return hubs.map((hub) => ({
        host: hub,
        stop: (signal) => this.#load.stop(hub, signal),
        start: () => hub.start(),
      }));
    if (role.startsWith("member"))
      return members.map((host) => ({ host, stop: (signal) => host.stop(signal), start: () => host.start() }));
    if (role.startsWith("broker"))
      return kafka!.brokers.map((host) => ({ host, stop: () => host.kill(), start: () => host.start() }));
    return [{ host: bucketHost } as Target];
  }

  /** Returns the repair. */
  async #fail(action: string, targets: readonly Target[]): Promise<() => unknown> {
    const { network } = this.#deployment;
    const signal = (name: string): void => targets.forEach(({ host }) => process.kill(host.pid!, name));
    if (action === "cut") {
      await network.cut(targets.map(({ host }) => host));
      return () => network.heal();
    }
    if (action === "pause") {
      signal("SIGSTOP");
      return () => signal("SIGCONT");
    }
    await Promise.all(targets.map((target) => target.stop(action === "kill" ? "SIGKILL" : "SIGTERM")));
    return () => Promise.all(targets.map((target) => target.start()));
  }

  /** The fault lasts until the others have taken over, so a repair cannot hide a missing failover. */
  async #failover(step: string): Promise<void> {
    await delay(FAULT_MS / 2);
    await Promise.all([delay(FAULT_MS / 2), this.#confirmed(`Requests were not confirmed during "${step}"`)]);
  }

  async #outage(kind: string): Promise<void> {
    const measure = (when: string): void => {
      for (const { pid } of this.#deployment.hubs)
        this.#load.findings.peak(`memory ${kind}: ${when}`, residentBytesOf(pid) / 1e6);
    };
    measure("before");
    for (let second = 0; second < this.#options.seconds; second++) await delay(1000).then(() => measure("peak"));
  }

  #confirmed(violation: string): Promise<void> {
    let isConfirmed = false;
    void this.#load.confirmed().then(() => (isConfirmed = true));
    return this.#until(violation, () => isConfirmed);
  }

  async #until(violation: string, holds: () => boolean | Promise<boolean>): Promise<void> {
    const deadline = performance.now() + RECOVERY_MAX_MS;
    while (performance.now() < deadline) {
      if (await holds()) return;
      await delay(200);
    }
    this.#load.findings.violations.push(violation);
  }

  async #hasRecovered(): Promise<boolean> {
    const { hubs, members, kafka } = this.#deployment;
    if (!hubs.every(({ isRunning }) => isRunning)) throw new Error("A hub exited by itself. See its log");
    for (const server of [...members, ...hubs]) if (!(await server.isReady())) return false;
    type Status = { hubs: { state: string; partitions: number }[] };
    const status = await hubs[0]!.json<Status>("GET", "status").catch(() => undefined);
    const owners = status?.hubs.filter(({ state, partitions }) => state === "active" && partitions > 0) ?? [];
    const owned = owners.reduce((sum, { partitions }) => sum + partitions, 0);
    if (owners.length < hubs.length || owned < PARTITIONS) return false;
    if (kafka === undefined) return true;
    const metadata = await kafka.admin((admin) => admin.metadata({ topics: [TOPIC] })).catch(() => undefined);
    return metadata?.topics.get(TOPIC)?.partitions.every(({ isr }) => isr.length === kafka.brokers.length) === true;
  }
}
