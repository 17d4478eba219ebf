import assert from "node:assert/strict";
import { type ChildProcess, fork } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { createRequire } from "node:module";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { quantile } from "../support/quantile.ts";
import type { Load, Measured, SubjectName } from "./embedded-subject.ts";

// `npm run bench:embedded`: the built library beside classic-level, and beside lmdb-js if it is installed.

const { values } = parseArgs({
  options: {
    keys: { type: "string", default: "1000000" },
    rounds: { type: "string", default: "5" },
    seconds: { type: "string", default: "1" },
  },
});
const [keys, rounds, seconds] = [Number(values.keys), Number(values.rounds), Number(values.seconds)];
assert(Number.isInteger(keys) && keys >= 1000, `--keys is ${values.keys}, expected an integer from 1000`);
assert(Number.isInteger(rounds) && rounds > 0 && seconds > 0, "--rounds and --seconds must be positive");

const hotKeys = Math.min(keys, 20_000);
const LOADS: Record<string, Load> = {
  get: { kind: "get", keys, seconds },
  [`get among ${hotKeys}`]: { kind: "get", keys: hotKeys, seconds },
  "list by 100": { kind: "list", keys, seconds },
  "put, 64 at a time": { kind: "put", keys, inFlight: 64, seconds },
  "put, 256 at a time": { kind: "put", keys, inFlight: 256, seconds },
};

const directory = mkdtempSync(join(tmpdir(), "concord-embedded-"));
const subjects = new Map<SubjectName, ChildProcess>();
try {
  for (const name of ["concord", ...installedLmdb(), "classic-level"] as const) {
    const child = fork(new URL("./embedded-subject.ts", import.meta.url), [name, join(directory, name), String(keys)]);
    subjects.set(name, child);
    const { bytesForKey } = await responseOf<{ bytesForKey: number }>(child);
    console.log(`${name}: ${Math.round(bytesForKey)} resident bytes for a key after the fill`);
  }
  console.log(`${"keys a second".padEnd(36)}${["median", "least", "most", "CPU µs", "Concord ÷"].map(cell).join("")}`);
  for (const [label, load] of Object.entries(LOADS)) await compare(label, load);
} finally {
  const running = [...subjects.values()].filter(({ connected }) => connected);
  await Promise.all(running.map((child) => (child.disconnect(), once(child, "exit"))));
  rmSync(directory, { recursive: true });
}

/** The stores take turns, so that a disturbance of the machine affects all of them. The first round warms them up. */
async function compare(label: string, load: Load): Promise<void> {
  const measured = new Map([...subjects.keys()].map((name) => [name, [] as Measured[]]));
  for (let round = 0; round <= rounds; round += 1)
    for (const [name, child] of subjects) {
      child.send(load);
      const result = await responseOf<Measured>(child);
      if (round > 0) measured.get(name)?.push(result);
    }
  let own: number | undefined;
  for (const [name, results] of measured) {
    const rates = results.map(({ perSecond }) => perSecond);
    const median = quantile(rates, 0.5);
    const cpuUs = quantile(
      results.map((each) => each.cpuUs),
      0.5,
    );
    const figures = [median, Math.min(...rates), Math.max(...rates)].map((rate) => rate.toFixed(0));
    const ratio = own === undefined ? "" : (own / median).toFixed(2);
    console.log(`${label.padEnd(21)}${name.padEnd(15)}${[...figures, cpuUs.toFixed(2), ratio].map(cell).join("")}`);
    own ??= median;
  }
}

function responseOf<Response>(child: ChildProcess): Promise<Response> {
  return new Promise((resolve, reject) => {
    const onExit = (): void => reject(new Error("A store has exited. Its error is above"));
    child.once("exit", onExit).once("message", (response) => {
      child.off("exit", onExit);
      resolve(response as Response);
    });
  });
}

function installedLmdb(): "lmdb"[] {
  try {
    createRequire(import.meta.url).resolve("lmdb");
    return ["lmdb"];
  } catch {
    console.log("To measure lmdb-js too, run: npm install --no-save lmdb");
    return [];
  }
}

function cell(text: string): string {
  return text.padStart(11);
}
