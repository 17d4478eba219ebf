import { parseArgs } from "node:util";
import { Prng } from "../../../support/prng.ts";
import { runMutant } from "../../../support/mutant.ts";
import type { Trace } from "../../../chaos/power-cuts/trace.ts";
import { integerOf, report, SEED } from "../command.ts";
import { Findings } from "../findings.ts";
import { Cutter, killsOf } from "./cuts.ts";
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
    seed: SEED,
  },
});
const perCut = integerOf("per-cut", values["per-cut"], 0);
const recoveries = integerOf("recoveries", values.recoveries, 0);
const flips = integerOf("flips", values.flips, 0);
const { seed } = values;
const [only, prng] = [new RegExp(values.only), new Prng(seed)];
/** A state of these workloads takes this many times as long to check, so they get fewer. */
const COSTS: Partial<Record<Workload, number>> = { "first start": 5, backup: 4, restore: 10 };
const totals = new Findings();

function print(name: string, { figures, violations }: Findings): void {
  const counts = Object.entries(figures).map(([label, count]) => `${count} ${label}, `);
  console.log(`${name.padEnd(60)} ${counts.join("")}${violations.length} violations`);
  for (const [label, count] of Object.entries(figures)) totals.count(label, count);
  totals.violations.push(...violations.map((violation) => `${name}:\n  ${violation}`));
}

async function cutPower(): Promise<void> {
  await using cutter = await Cutter.open(seed);
  const traces = new Map<Workload, Trace>();
  const traceOf = async (name: Workload): Promise<Trace> =>
    traces.get(name) ?? traces.set(name, await cutter.record(name)).get(name)!;
  for (const name of Object.keys(WORKLOADS) as Workload[])
    if (name !== "recovery" && only.test(`cut ${name}`))
      print(`cut ${name}`, await cutter.check(name, await traceOf(name), Math.ceil(perCut / (COSTS[name] ?? 1))));
  for (const name of ["first start of the library", "flushes", "merge", "attachments", "erasure"] as const) {
    if (only.test(`kill, then cut ${name}`)) {
      const findings = new Findings();
      const [first, ...others] = killsOf(await traceOf(name));
      for (const killed of [first!, ...prng.shuffle(others)].slice(0, recoveries))
        await cutter.check("recovery", await cutter.record("recovery", killed), Math.ceil(perCut / 4), findings);
      print(`kill, then cut ${name}`, findings);
    }
    if (only.test(`cut twice ${name}`)) {
      const findings = new Findings();
      for (const state of prng
        .shuffle([...cutter.statesOf(await traceOf(name), 4).states])
        .slice(0, Math.ceil(recoveries / 2)))
        await cutter.check("recovery", await cutter.recover(state), Math.ceil(perCut / 4), findings);
      print(`cut twice ${name}`, findings);
    }
  }
  for (const [name, { workload, skip, violation }] of Object.entries(SKIPPED_SYNCS)) {
    if (!only.test(`bug: no sync of ${name}`)) continue;
    const { violations } = await cutter.check(workload, skip(await traceOf(workload)), 2, new Findings(), 1);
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
  if (violation === undefined) totals.violations.push(`${name}: not found`);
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
    print(nameOf(kind), await flipper.flip(kind, count));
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
totals.count("seconds of CPU", Math.round((user + system) / 1e6));
report(totals);
