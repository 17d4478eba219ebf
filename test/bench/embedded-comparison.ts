import { rmSync } from "node:fs";
import { createRequire } from "node:module";
import { join } from "node:path";
import { temporaryFolder } from "../support/folder.ts";
import type { Child } from "../support/child.ts";
import { ask, startScript } from "./child.ts";
import type { Load, Measured, SubjectName } from "./embedded-subject.ts";
import { medianOf, oneAtATime, settle } from "./isolation.ts";

export interface EmbeddedOptions {
  readonly keys: number;
  readonly rounds: number;
  /** The duration of each load. The default is `SECONDS`. */
  readonly seconds: number | undefined;
  /** Selects loads by their label. */
  readonly only?: RegExp;
  /** Selects stores by their name. */
  readonly stores?: RegExp;
}

interface Round {
  /** The growth of the resident memory during the fill. */
  readonly bytesForKey: number;
  /** The figures of each load, by its label. */
  readonly loads: ReadonlyMap<string, Figures>;
}

interface Figures {
  readonly perSecond: number;
  /** The CPU time of all threads for one key. */
  readonly cpuUs: number;
  /** The time that the store took after the load to finish its deferred work. The other figures include it. */
  readonly deferredSeconds: number;
}

const SECONDS = { put: 10, read: 2, warmUp: 1 };

/** Each store is compared with the Concord before it, whose values have the same form. */
const SUBJECTS: readonly SubjectName[] = [
  "concord",
  "lmdb",
  "classic-level",
  "concord text",
  "lmdb text",
  "concord pooled",
  "lmdb pooled",
];

/** Prints a row for each load and store, and returns their medians in keys per second. */
export async function compareEmbedded(options: EmbeddedOptions): Promise<Map<string, Map<SubjectName, number>>> {
  const { keys, rounds, only = /^/, stores = /^/ } = options;
  const loads = Object.entries(loadsOf(options)).filter(([label]) => only.test(label));
  const names = installed().filter((name) => stores.test(name) && loads.some(([, load]) => takesPart(name, load)));
  const measured = await oneAtATime(names, rounds, (name) => measureStore(name, keys, loads));
  for (const [name, results] of measured) {
    const bytes = medianOf(results.map(({ bytesForKey }) => bytesForKey));
    console.log(`${name}: ${Math.round(bytes)} resident bytes per key after the fill`);
  }
  printRow("keys per second", "", ["median", "min", "max", "CPU µs", "deferred s", "Concord ÷"]);
  return new Map(loads.map(([label]) => [label, report(label, measured)]));
}

function loadsOf({ keys, seconds }: EmbeddedOptions): Record<string, Load> {
  const hotKeys = Math.min(keys, 20_000);
  const [read, put] = [seconds ?? SECONDS.read, seconds ?? SECONDS.put];
  return {
    get: { kind: "get", keys, seconds: read },
    [`get among ${hotKeys}`]: { kind: "get", keys: hotKeys, seconds: read },
    "list by 100": { kind: "list", keys, seconds: read },
    "put, 64 at a time": { kind: "put", keys, inFlight: 64, seconds: put },
    "put, 256 at a time": { kind: "put", keys, inFlight: 256, seconds: put },
  };
}

/** The form in which values are read makes no difference to writes. */
function takesPart(name: SubjectName, load: Load): boolean {
  return load.kind !== "put" || !name.includes(" ");
}

async function measureStore(name: SubjectName, keys: number, loads: readonly [string, Load][]): Promise<Round> {
  const directory = temporaryFolder();
  const script = join(import.meta.dirname, "embedded-subject.ts");
  const child = startScript(script, name, join(directory, name), String(keys));
  try {
    const { bytesForKey } = await child.message<{ bytesForKey: number }>();
    await settle([child.pid]);
    const figures = new Map<string, Figures>();
    for (const [label, load] of loads) if (takesPart(name, load)) figures.set(label, await measure(child, load));
    return { bytesForKey, loads: figures };
  } finally {
    await child.stop();
    rmSync(directory, { recursive: true });
  }
}

async function measure(child: Child, load: Load): Promise<Figures> {
  const run = async (loadSeconds: number): Promise<Figures> => {
    const { operations, seconds, cpuSeconds } = await ask<Measured>(child, { ...load, seconds: loadSeconds });
    const deferred = load.kind === "put" ? await settle([child.pid]) : { seconds: 0, cpuSeconds: 0 };
    return {
      perSecond: operations / (seconds + deferred.seconds),
      cpuUs: (1e6 * (cpuSeconds + deferred.cpuSeconds)) / operations,
      deferredSeconds: deferred.seconds,
    };
  };
  await run(Math.min(SECONDS.warmUp, load.seconds));
  return run(load.seconds);
}

function report(label: string, measured: ReadonlyMap<SubjectName, Round[]>): Map<SubjectName, number> {
  const medians = new Map<SubjectName, number>();
  for (const [name, rounds] of measured) {
    const results = rounds.flatMap(({ loads }) => loads.get(label) ?? []);
    if (results.length === 0) continue;
    const rates = results.map(({ perSecond }) => perSecond);
    const median = medianOf(rates);
    const own = medians.get(name.replace(/^\S+/, "concord") as SubjectName);
    const figures = [median, Math.min(...rates), Math.max(...rates)].map((rate) => rate.toFixed(0));
    const costs = [results.map((each) => each.cpuUs), results.map((each) => each.deferredSeconds)].map(medianOf);
    const ratio = own === undefined ? "" : (own / median).toFixed(2);
    printRow(label, name, [...figures, ...costs.map((cost) => cost.toFixed(2)), ratio]);
    medians.set(name, median);
  }
  return medians;
}

function printRow(label: string, name: string, cells: readonly string[]): void {
  console.log(`${label.padEnd(21)}${name.padEnd(15)}${cells.map((cell) => cell.padStart(11)).join("")}`);
}

function installed(): readonly SubjectName[] {
  try {
    createRequire(import.meta.url).resolve("lmdb");
    return SUBJECTS;
  } catch {
    console.log("To measure lmdb-js too, run: npm install --no-save lmdb");
    return SUBJECTS.filter((name) => !name.startsWith("lmdb"));
  }
}
