// The driver of the store's chaos scenarios. A scenario supplies its load, the steps of a round, and its checks.
import { renameSync } from "node:fs";
import { parseArgs } from "node:util";
import type { LocalMember } from "../../node/cli/local-cluster.ts";
import { quantile } from "../support/quantile.ts";
import { until } from "../support/wait.ts";
import { type Ended, PATIENCE_MS, ProcessCluster } from "./cluster.ts";

const EXAMPLES_MAX = 5;

/** Clients that run side by side until they are stopped or disposed of. */
export abstract class Load implements AsyncDisposable {
  protected isStopping = false;
  #running: Promise<unknown> = Promise.resolve();

  /** The number of operations that have succeeded. */
  abstract readonly done: number;

  /** Waits until `count` more operations have succeeded. */
  async advance(count: number): Promise<void> {
    await this.reached(this.done + count);
  }

  async reached(total: number): Promise<void> {
    await until(() => this.done >= total, { what: `${total} operations`, timeoutMs: PATIENCE_MS });
  }

  async stop(): Promise<void> {
    this.isStopping = true;
    await this.#running;
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.stop();
  }

  protected start(clients: number, run: (client: number) => Promise<void>): void {
    this.#running = Promise.all(Array.from({ length: clients }, (_, client) => run(client)));
  }
}

type Step = (round: number) => Promise<unknown>;

/** Each round waits for a healthy cluster, ends some members, and starts them again. */
export interface Rounds {
  readonly count: number;
  /** Ends the rounds early. */
  readonly isOver?: () => boolean;
  /** @default "SIGKILL" */
  readonly signal?: "SIGKILL" | "SIGTERM";
  /** The default is the leader. */
  readonly victims?: (leader: LocalMember, round: number) => readonly LocalMember[];
  readonly before?: Step;
  readonly whileDown?: Step;
  readonly after?: Step;
}

/** The monotonic times of a round's signal, restart and end, and how its victims exited. */
export interface Outage {
  readonly fromMs: number;
  readonly restartMs: number;
  readonly toMs: number;
  readonly ends: readonly Ended[];
}

export async function runRounds(cluster: ProcessCluster, rounds: Rounds): Promise<Outage[]> {
  const { count, isOver, signal = "SIGKILL", victims = (leader) => [leader], before, whileDown, after } = rounds;
  const outages: Outage[] = [];
  for (let round = 0; round < count && isOver?.() !== true; round += 1) {
    await cluster.healthy();
    await before?.(round);
    const members = victims(await cluster.leader(), round);
    const fromMs = performance.now();
    const ends = await Promise.all(members.map((member) => cluster.end(member, signal)));
    await whileDown?.(round);
    const restartMs = performance.now();
    for (const member of members) cluster.run(member);
    await after?.(round);
    outages.push({ fromMs, restartMs, toMs: performance.now(), ends });
  }
  return outages;
}

/** Prints a scenario's checks and figures. */
export class Report {
  isGood = true;

  check(what: string, figure: string, isGood: boolean): void {
    this.isGood &&= isGood;
    console.log(`${isGood ? "ok    " : "MISSED"}  ${what}: ${figure}`);
  }

  /** Checks that nothing was found, and otherwise prints examples. */
  none(what: string, found: readonly string[], total?: number | string): void {
    this.check(what, `${found.length}${total === undefined ? "" : ` of ${total}`}`, found.length === 0);
    for (const example of found.slice(0, EXAMPLES_MAX)) this.note(example);
  }

  /** Prints durations, and checks that the given share of them is within the target. */
  durations(what: string, ms: readonly number[], targetMs = Infinity, share = 1): void {
    const at = (part: number): number => Math.round(part === 1 ? Math.max(0, ...ms) : quantile(ms, part));
    this.check(what, `p50 ${at(0.5)} ms, p99 ${at(0.99)} ms, max ${at(1)} ms`, !(at(share) > targetMs));
  }

  note(text: string): void {
    console.log(`        ${text}`);
  }
}

/**
 * Runs a scenario as a program, on a new cluster. The exit status is 1 if a check fails. The members' data and logs are
 * then kept, as they are with `--keep`.
 *
 * @param defaults - the scenario's flags, of which the numeric ones must be non-negative integers
 */
export async function runScenario<Flags extends Record<string, number | string>>(
  defaults: Flags,
  scenario: (cluster: ProcessCluster, flags: Flags, report: Report) => Promise<void>,
): Promise<void> {
  const options = Object.fromEntries(Object.keys(defaults).map((name) => [name, { type: "string" } as const]));
  const { keep = false, ...given } = parseArgs({ options: { ...options, keep: { type: "boolean" } } }).values;
  const flags: Record<string, unknown> = { ...defaults, ...given };
  for (const [name, text] of Object.entries<string>(given)) {
    if (typeof defaults[name] !== "number") continue;
    if (!/^\d+$/.test(text)) throw new Error(`--${name} is "${text}", expected a non-negative integer`);
    flags[name] = Number(text);
  }
  const cluster = await ProcessCluster.start();
  const stop = async (isKept: boolean): Promise<void> => {
    await cluster.stop(isKept);
    if (!isKept) return;
    // Under its own name, the folder would be removed when this process ends.
    renameSync(cluster.directory, `${cluster.directory}-kept`);
    console.log(`Data and logs: ${cluster.directory}-kept`);
  };
  for (const signal of ["SIGINT", "SIGTERM"] as const)
    process.once(signal, () => void stop(keep).finally(() => process.exit(130)));
  const report = new Report();
  process.exitCode = 1;
  try {
    await cluster.healthy();
    await scenario(cluster, flags as Flags, report);
    if (report.isGood) process.exitCode = 0;
  } finally {
    await stop(keep || process.exitCode !== 0);
  }
}
