import { parseArgs } from "node:util";
import { ProcessCluster } from "./cluster.ts";
import { watchThroughFaults, type WatchRound } from "./watch-rounds.ts";
import type { WatchFaults } from "./watcher.ts";

// Watches through every API while members are killed, history is compacted and some readers are slow. The exit status
// is 1 unless every watcher received every change once, in order, and in complete txns.

const { values } = parseArgs({
  options: {
    events: { type: "string", default: "1000000" },
    kills: { type: "string", default: "20" },
    /** Keeps the members' data and logs. */
    keep: { type: "boolean", default: false },
  },
});

const count = (name: "events" | "kills"): number => {
  const number = Number(values[name]);
  if (Number.isInteger(number) && number > 0) return number;
  throw new Error(`--${name} is "${values[name]}", expected a positive integer`);
};

const FAULTS = {
  gaps: "gaps",
  duplicates: "duplicates",
  reorderings: "reorderings",
  torn: "torn txns",
  wrongLists: "wrong lists",
} as const satisfies Record<keyof WatchFaults, string>;

function report({ events, revisions, readers }: WatchRound, seconds: number): boolean {
  process.stdout.write(`${events} changes in ${revisions} txns, ${Math.round(seconds)} s\n`);
  let good = true;
  for (const { api, slow, result } of readers) {
    const faults = (Object.keys(FAULTS) as (keyof WatchFaults)[]).map((kind) => `${result[kind]} ${FAULTS[kind]}`);
    const kept = (Object.keys(FAULTS) as (keyof WatchFaults)[]).every((kind) => result[kind] === 0);
    good &&= kept;
    const way = `${result.resumed} resumes, ${result.relisted} relists that skipped ${result.skipped} txns`;
    process.stdout.write(
      `${kept ? "ok    " : "MISSED"}  ${api}, ${slow ? "slow" : "fast"}: ${result.events} changes in ` +
        `${result.revisions} txns; ${way}; ${faults.join(", ")}\n`,
    );
    for (const example of result.examples) process.stdout.write(`        ${example}\n`);
  }
  return good;
}

const began = performance.now();
const cluster = await ProcessCluster.start();
let good = false;
try {
  const round = await watchThroughFaults(cluster, count("events"), count("kills"));
  good = report(round, (performance.now() - began) / 1000);
} finally {
  await cluster.stop(values.keep || !good);
  if (values.keep || !good) process.stdout.write(`Data and logs: ${cluster.directory}\n`);
}
process.exitCode = good ? 0 : 1;
