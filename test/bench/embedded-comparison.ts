import { rmSync } from "node:fs";
import { createRequire } from "node:module";
import { join } from "node:path";
import { temporaryFolder } from "../support/folder.ts";
import { quantile } from "../support/quantile.ts";
import type { Child } from "../support/child.ts";
import { ask, startScript } from "./child.ts";
import type { Load, Measured, SubjectName } from "./embedded-subject.ts";

export interface EmbeddedOptions {
  readonly keys: number;
  readonly rounds: number;
  readonly seconds: number;
  /** Selects loads by their label. */
  readonly only?: RegExp;
  /** Selects stores by their name. */
  readonly stores?: RegExp;
}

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
  const directory = temporaryFolder();
  const subjects = new Map<SubjectName, Child>();
  try {
    for (const name of names) {
      const script = join(import.meta.dirname, "embedded-subject.ts");
      const child = startScript(script, name, join(directory, name), String(keys));
      subjects.set(name, child);
      const { bytesForKey } = await child.message<{ bytesForKey: number }>();
      console.log(`${name}: ${Math.round(bytesForKey)} resident bytes per key after the fill`);
    }
    printRow("keys per second", "", ["median", "min", "max", "CPU µs", "Concord ÷"]);
    const medians = new Map<string, Map<SubjectName, number>>();
    for (const [label, load] of loads) medians.set(label, report(label, await measure(subjects, load, rounds)));
    return medians;
  } finally {
    await Promise.all([...subjects.values()].map((child) => child.stop()));
    rmSync(directory, { recursive: true });
  }
}

function loadsOf({ keys, seconds }: EmbeddedOptions): Record<string, Load> {
  const hotKeys = Math.min(keys, 20_000);
  return {
    get: { kind: "get", keys, seconds },
    [`get among ${hotKeys}`]: { kind: "get", keys: hotKeys, seconds },
    "list by 100": { kind: "list", keys, seconds },
    "put, 64 at a time": { kind: "put", keys, inFlight: 64, seconds },
    "put, 256 at a time": { kind: "put", keys, inFlight: 256, seconds },
  };
}

/** The form in which values are read makes no difference to writes. */
function takesPart(name: SubjectName, load: Load): boolean {
  return load.kind !== "put" || !name.includes(" ");
}

/** The stores take turns, so that a disturbance of the machine affects all of them. The first round warms them up. */
async function measure(
  subjects: ReadonlyMap<SubjectName, Child>,
  load: Load,
  rounds: number,
): Promise<Map<SubjectName, Measured[]>> {
  const taking = [...subjects].filter(([name]) => takesPart(name, load));
  const measured = new Map(taking.map(([name]) => [name, [] as Measured[]]));
  for (let round = 0; round <= rounds; round += 1)
    for (const [name, child] of taking) {
      const result = await ask<Measured>(child, load);
      if (round > 0) measured.get(name)?.push(result);
    }
  return measured;
}

function report(label: string, measured: ReadonlyMap<SubjectName, Measured[]>): Map<SubjectName, number> {
  const medians = new Map<SubjectName, number>();
  for (const [name, results] of measured) {
    const rates = results.map(({ perSecond }) => perSecond);
    const cpuUs = results.map((each) => each.cpuUs);
    const median = quantile(rates, 0.5);
    const own = medians.get(name.replace(/^\S+/, "concord") as SubjectName);
    const figures = [median, Math.min(...rates), Math.max(...rates)].map((rate) => rate.toFixed(0));
    const ratio = own === undefined ? "" : (own / median).toFixed(2);
    printRow(label, name, [...figures, quantile(cpuUs, 0.5).toFixed(2), ratio]);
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
