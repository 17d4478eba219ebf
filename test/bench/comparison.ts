import type { Load } from "./load.ts";
import { fill, measure, measureWatches, type Median, median, type Measurement, VALUE_BYTES } from "./measurement.ts";
import type { Subject } from "./subjects.ts";

/** One line of a comparison. With `watchers`, the operations are the events that reach them. */
export interface Row extends Pick<Load, "kind" | "api" | "connections" | "inFlight"> {
  readonly label: string;
  readonly watchers?: number;
}

export interface Timing {
  readonly rounds: number;
  readonly warmUpMs: number;
  readonly measureMs: number;
}

export const DATA = { keys: 20_000, valueBytes: VALUE_BYTES };
/** etcd has neither Concord's REST API nor its client, so it is measured through its closest equivalents. */
const ETCD_API = { grpc: "grpc", gateway: "gateway", rest: "gateway", client: "etcd3", etcd3: "etcd3" } as const;
const LABEL_WIDTH = 20;

/** Starts and fills the clusters, and stops them after `use`. */
export async function withClusters<T>(
  starts: readonly (() => Promise<Subject>)[],
  use: (subjects: readonly Subject[]) => Promise<T>,
): Promise<T> {
  const subjects: Subject[] = [];
  try {
    for (const start of starts) subjects.push(await start());
    for (const subject of subjects) await fill(subject, DATA.keys);
    printLine("load", "", ["/s", "min", "max", "p50 ms", "p99 ms", "server µs", "other CPU"]);
    return await use(subjects);
  } finally {
    await Promise.all(subjects.map(async (subject) => subject.stop()));
  }
}

/** Measures the clusters in alternation, so that noise on the machine affects all of them. Prints the result. */
export async function compare(subjects: readonly Subject[], row: Row, timing: Timing): Promise<Map<string, Median>> {
  const own = subjects.flatMap(({ pids }) => pids);
  const measured = new Map<string, Measurement[]>(subjects.map(({ name }) => [name, []]));
  // Round 0 does not count. V8 compiles the code of an API during the first 30,000 or so requests.
  for (let round = 0; round <= timing.rounds; round += 1)
    for (const subject of subjects) {
      const { api = "grpc", watchers } = row;
      const load = { ...DATA, ...timing, ...row, api: subject.name === "etcd" ? ETCD_API[api] : api };
      const result = await (watchers === undefined
        ? measure(subject, load, own)
        : measureWatches(subject, { ...load, watchers }, own));
      if (round > 0) measured.get(subject.name)?.push(result);
    }
  const medians = new Map([...measured].map(([name, rounds]) => [name, median(rounds)]));
  print(row.label, medians);
  return medians;
}

function print(label: string, medians: ReadonlyMap<string, Median>): void {
  for (const [name, { perSecond, spread, p50Ms, p99Ms, serverUs, otherCores }] of medians) {
    const rates = [perSecond, ...spread].map((rate) => rate.toFixed(0));
    printLine(label, name, [...rates, ...[p50Ms, p99Ms, serverUs, otherCores].map((figure) => figure.toFixed(2))]);
  }
  const [first, ...others] = medians;
  if (first === undefined) return;
  for (const other of others) {
    const [[name, one], [baseName, base]] = other[0] === "etcd" ? [first, other] : [other, first];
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

function printLine(label: string, name: string, cells: readonly string[]): void {
  console.log(label.padEnd(LABEL_WIDTH) + name.padEnd(8) + cells.map((cell) => cell.padStart(10)).join(""));
}
