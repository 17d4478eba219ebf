import { randomInt } from "node:crypto";
import { parseArgs } from "node:util";
import { Prng } from "../../../support/prng.ts";
import { runMutant } from "../../../support/mutant.ts";
import type { Trace } from "../../../chaos/power-cuts/trace.ts";
import { Cutter, killsOf, newTally, type Tally } from "./cuts.ts";
import { Flipper, isCheap, type KindName, KINDS } from "./flips.ts";
import { SKIPPED_CHECKSUM, SKIPPED_SYNCS } from "./mutants.ts";
import { type Workload, WORKLOADS } from "./workloads.ts";

// npm run chaos -- hub-power-cuts [--only=REGEX] [--per-cut=20] [--recoveries=2] [--flips=100] [--seed=N]
// README.md describes the checks. --only selects lines of the output by their name, such as "cut erasure" or "^flip".

const { values } = parseArgs({
  options: {
    only: { type: "string", default: "" },
    "per-cut": { type: "string", default: "20" },
    recoveries: { type: "string", default: "2" },
    flips: { type: "string", default: "100" },
    seed: { type: "string", default: String(randomInt(1, 1e6)) },
  },
});
const [perCut, recoveries, flips] = (["per-cut", "recoveries", "flips"] as const).map((name) => {
  if (/^\d+$/.test(values[name])) return Number(values[name]);
  console.error(`--${name} is "${values[name]}". Pass a non-negative integer`);
  return process.exit(64);
}) as [number, number, number];
const { seed } = values;
const [only, prng] = [new RegExp(values.only), new Prng(seed)];
/** A state of these workloads takes this many times as long to check, so they get fewer. */
const COSTS: Partial<Record<Workload, number>> = { "first start": 5, backup: 4, restore: 10 };
const totals = { states: 0, flips: 0, violations: 0 };

function print(name: string, figures: string, violations: readonly string[]): void {
  console.log(`${name.padEnd(60)} ${figures}, ${violations.length} violations`);
  for (const violation of violations.slice(0, 3)) console.log(`  ${violation}`);
  totals.violations += violations.length;
}

function printCuts(name: string, { cuts, exhaustiveCuts, states, hubStates, violations }: Tally): void {
  totals.states += states;
  print(name, `${cuts} cuts (${exhaustiveCuts} exhaustive), ${states} states (${hubStates} for the hub)`, violations);
}

async function cutPower(): Promise<void> {
  await using cutter = await Cutter.open(seed);
  const traces = new Map<Workload, Trace>();
  const traceOf = async (name: Workload): Promise<Trace> =>
    traces.get(name) ?? traces.set(name, await cutter.record(name)).get(name)!;
  for (const name of Object.keys(WORKLOADS) as Workload[])
    if (name !== "recovery" && only.test(`cut ${name}`))
      printCuts(`cut ${name}`, await cutter.check(name, await traceOf(name), Math.ceil(perCut / (COSTS[name] ?? 1))));
  for (const name of ["first start of the library", "flushes", "merge", "attachments", "erasure"] as const) {
    if (only.test(`kill, then cut ${name}`)) {
      const tally = newTally();
      const [first, ...others] = killsOf(await traceOf(name));
      for (const killed of [first!, ...prng.shuffle(others)].slice(0, recoveries))
        await cutter.check("recovery", await cutter.record("recovery", killed), Math.ceil(perCut / 4), tally);
      printCuts(`kill, then cut ${name}`, tally);
    }
    if (only.test(`cut twice ${name}`)) {
      const tally = newTally();
      for (const state of prng
        .shuffle([...cutter.statesOf(await traceOf(name), 4).states])
        .slice(0, Math.ceil(recoveries / 2)))
        await cutter.check("recovery", await cutter.recover(state), Math.ceil(perCut / 4), tally);
      printCuts(`cut twice ${name}`, tally);
    }
  }
  for (const [name, { workload, skip, violation }] of Object.entries(SKIPPED_SYNCS)) {
    if (!only.test(`bug: no sync of ${name}`)) continue;
    const { violations } = await cutter.check(workload, skip(await traceOf(workload)), 2, newTally(), 1);
    printBug(
      `bug: no sync of ${name}`,
      violations.find((each) => violation.test(each)),
    );
  }
}

function printBug(name: string, violation: string | undefined): void {
  console.log(
    `${name.padEnd(60)} ${violation === undefined ? "NOT FOUND" : `found: ${violation.split("\n")[0]!.trim()}`}`,
  );
  if (violation === undefined) totals.violations += 1;
}

async function flipBits(format: 1 | 2, encryption: boolean): Promise<void> {
  const nameOf = (kind: string): string => `flip format ${format}, ${encryption ? "encrypted" : "plain"}: ${kind}`;
  const kinds = (Object.keys(KINDS) as KindName[]).filter((kind) => only.test(nameOf(kind)));
  if (kinds.length === 0) return;
  using flipper = await Flipper.open({ format, encryption }, seed);
  for (const kind of kinds) {
    // A flip of the other kinds needs a start of the hub, and one of the statistics also two SQL processes.
    const share = isCheap(kind) ? 1 : kind === "Parquet time statistics" ? 50 : 10;
    const count = kind === "Parquet format number" ? Math.min(8, flips) : Math.ceil(flips / share);
    const { harmless, reported, violations } = await flipper.flip(kind, count);
    const made = harmless + reported + violations.length;
    totals.flips += made;
    print(nameOf(kind), `${made} flips: ${reported} reported, ${harmless} harmless`, violations);
  }
}

console.log(`Seed ${seed}`);
await cutPower();
for (const format of [2, 1] as const) for (const encryption of [true, false]) await flipBits(format, encryption);
if (only.test("bug: no checksum")) {
  const script = [
    "test/hub/chaos/power-cuts/power-cuts.ts",
    "--only=format 1, plain: Parquet pages",
    "--flips=100",
    `--seed=${seed}`,
  ];
  const output = await runMutant(SKIPPED_CHECKSUM, script);
  printBug("bug: no checksum", /^ +(The (answer|backup|messages)|A merge|An error) .*/m.exec(output)?.[0]);
}
const { user, system } = process.cpuUsage();
const seconds = Math.round((user + system) / 1e6);
console.log(`${totals.states} states, ${totals.flips} flips, ${totals.violations} violations, ${seconds} s of CPU`);
if (totals.violations > 0) process.exitCode = 1;
