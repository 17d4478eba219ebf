import { oneAtATime, settle } from "./isolation.ts";
import type { Load } from "./load.ts";
import {
  fill,
  measure,
  measureWatches,
  type Median,
  median,
  type Measurement,
  VALUE_BYTES,
  withDeferred,
} from "./measurement.ts";
import type { Subject } from "./subjects.ts";

/** One line of a comparison. With `watchers`, the operations are the events that reach them. */
export interface Row extends Pick<Load, "kind" | "api" | "connections" | "inFlight"> {
  readonly label: string;
  readonly watchers?: number;
}

export interface Timing {
  readonly rounds: number;
  /** The duration of each load. The default is `SECONDS`. */
  readonly seconds: number | undefined;
}

/** The functions that start the clusters, by the name of the system. */
export type Starts = ReadonlyMap<string, () => Promise<Subject>>;

/** Puts run for about as long as Concord takes at full load to fill the log of one checkpoint. */
export const SECONDS = { put: 10, read: 4 };
/** V8 compiles the code of an API during the first 30,000 or so requests. */
export const WARM_UP_SECONDS = 3;
/** Each load has a new generator, which has to warm up too. */
export const GENERATOR_WARM_UP_MS = 500;
export const DATA = { keys: 20_000, valueBytes: VALUE_BYTES };
/** etcd has neither Concord's REST API nor its client, so it is measured through its closest equivalents. */
const ETCD_API = { grpc: "grpc", gateway: "gateway", rest: "gateway", client: "etcd3", etcd3: "etcd3" } as const;
const LABEL_WIDTH = 20;

/** Measures the rows on a new cluster of each system in each round. Prints the medians, and returns them by row. */
export async function compare(starts: Starts, rows: readonly Row[], timing: Timing): Promise<Map<string, Median>[]> {
  const measured = await oneAtATime([...starts], timing.rounds, async ([, start]) => {
    const subject = await start();
    try {
      return await measureRows(subject, rows, timing);
    } finally {
      await subject.stop();
    }
  });
  printLine("load", "", ["/s", "min", "max", "p50 ms", "p99 ms", "server µs", "deferred s", "other CPU"]);
  return rows.map(({ label }, at) => {
    const medians = new Map([...measured].map(([[name], rounds]) => [name, median(rounds.map((round) => round[at]!))]));
    print(label, medians);
    return medians;
  });
}

async function measureRows(subject: Subject, rows: readonly Row[], { seconds }: Timing): Promise<Measurement[]> {
  await fill(subject, DATA.keys);
  for (const row of rows) await run(subject, row, Math.min(WARM_UP_SECONDS, seconds ?? Infinity));
  await settle(subject.pids);
  const measured: Measurement[] = [];
  for (const row of rows) {
    const isPut = row.kind === "put";
    const result = await run(subject, row, seconds ?? (isPut ? SECONDS.put : SECONDS.read));
    measured.push(isPut ? withDeferred(result, await settle(subject.pids)) : result);
  }
  return measured;
}

function run(subject: Subject, { api = "grpc", watchers, ...row }: Row, seconds: number): Promise<Measurement> {
  const times = { warmUpMs: GENERATOR_WARM_UP_MS, measureMs: 1000 * seconds };
  const load = { ...DATA, ...times, ...row, api: subject.name === "etcd" ? ETCD_API[api] : api };
  return watchers === undefined ? measure(subject, load) : measureWatches(subject, { ...load, watchers });
}

function print(label: string, medians: ReadonlyMap<string, Median>): void {
  for (const [name, { perSecond, spread, p50Ms, p99Ms, serverUs, deferredSeconds, otherCores }] of medians) {
    const rates = [perSecond, ...spread].map((rate) => rate.toFixed(0));
    printLine(label, name, [
      ...rates,
      ...[p50Ms, p99Ms, serverUs, deferredSeconds, otherCores].map((figure) => figure.toFixed(2)),
    ]);
  }
  const [first, ...others] = medians;
  if (first === undefined) return;
  const etcd = others.find(([name]) => name === "etcd");
  const pairs = others.filter((other) => other !== etcd).map((other) => [other, first] as const);
  if (etcd !== undefined) for (const other of medians) if (other[0] !== "etcd") pairs.push([other, etcd]);
  for (const [[name, one], [baseName, base]] of pairs) {
    const ratios = [
      ["throughput", one.perSecond / base.perSecond],
      ["p50", base.p50Ms / one.p50Ms],
      ["p99", base.p99Ms / one.p99Ms],
      ["server CPU", base.serverUs / one.serverUs],
    ] as const;
    const text = ratios.map(([what, ratio]) => `${what} ${ratio.toFixed(2)}x`).join(", ");
    console.log(`${label.padEnd(LABEL_WIDTH)}${name} vs. ${baseName} (above 1 is better): ${text}`);
  }
}

export function printLine(label: string, name: string, cells: readonly string[]): void {
  console.log(label.padEnd(LABEL_WIDTH) + name.padEnd(10) + cells.map((cell) => cell.padStart(11)).join(""));
}
