import { describe, expect, test } from "vitest";
import { readFileSync } from "node:fs";
import { type Counts, Coverage, GROUPS, type Occurrence } from "./coverage.ts";
import { SCENARIOS } from "./scenarios.ts";
import {
  CONDITIONAL_WRITES,
  KINDS,
  RESTLESS_BOOTSTRAP,
  type Settings,
  SPLIT_PAGES,
  STEADY_MACHINES,
} from "./settings.ts";
import { Simulation } from "./simulation.ts";
import { IS_DEEP, sized } from "../support/depth.ts";

interface Regression {
  readonly seed: string;
  /** The bug that the seed originally found. */
  readonly found: string;
}

const FIXED_SEEDS = sized(3, 200);
const FRESH_SEEDS = sized(2, 40);
const BOOTSTRAP_SEEDS = sized(2, 400);
const CONDITIONAL_SEEDS = sized(5, 100);
const TENANT_SEEDS = sized(3, 60);
const QUEUE_SEEDS = sized(3, 60);
const DOWNTIME_SEEDS = sized(3, 80);
const STORM_SEEDS = sized(5, 400);
const SCENARIO_SEEDS = sized(1, 20);

const regressions = JSON.parse(readFileSync(new URL("seeds.json", import.meta.url), "utf8")) as readonly Regression[];

/** When these seeds were found, lagging members never got a snapshot, and machines had no faults of their own. */
const FULL_LOG: Partial<Settings> = { ...STEADY_MACHINES, logEntriesKept: 10_000 };

function run(seed: string, settings: Partial<Settings> = {}): Counts {
  const result = new Simulation(seed, { settings }).run();
  expect(result.entries).toBeGreaterThan(0);
  return result.counts;
}

/** Runs the first seeds, and returns the faults and states that occurred in none of them. */
function missingIn(seeds: number, settings?: Partial<Settings>): Occurrence[] {
  const coverage = new Coverage();
  for (let seed = 1; seed <= seeds; seed += 1) coverage.add(run(String(seed), settings));
  return coverage.missing;
}

test("the same seed gives the same events at the same times", () => {
  const first = new Simulation("replay").run();
  const second = new Simulation("replay").run();
  expect(second).toEqual(first);
  expect(new Simulation("another").run().traceHash).not.toBe(first.traceHash);
});

describe("regression seeds", () => {
  test.each(regressions)("$seed: $found", ({ seed }) => void run(seed, FULL_LOG));
});

test(`seeds 1 to ${FIXED_SEEDS}`, () => {
  for (let seed = 1; seed <= FIXED_SEEDS; seed += 1) run(String(seed));
});

test(`${BOOTSTRAP_SEEDS} bootstraps under load, with members that start late, stall and are killed`, () => {
  for (let seed = 1; seed <= BOOTSTRAP_SEEDS; seed += 1) run(String(seed), RESTLESS_BOOTSTRAP);
});

test(`conditional writes take effect once and only on matching keys, seeds 1 to ${CONDITIONAL_SEEDS}`, () => {
  const outcomes = new Set<string>();
  for (let seed = 1; seed <= CONDITIONAL_SEEDS; seed += 1) {
    const simulation = new Simulation(String(seed), { settings: CONDITIONAL_WRITES });
    simulation.run();
    for (const outcome of simulation.conditional.outcomes) outcomes.add(outcome);
  }
  expect([...outcomes]).toEqual(
    expect.arrayContaining(["add ok", "update ok", "update failed", "merge ok", "merge failed", "delete ok"]),
  );
});

test(`split pages survive crashes and snapshots, seeds 1 to ${FIXED_SEEDS}`, () => {
  for (let seed = 1; seed <= FIXED_SEEDS; seed += 1) run(String(seed), SPLIT_PAGES);
});

test(`checkpoints that replace each other survive crashes and snapshots, seeds 1 to ${FRESH_SEEDS}`, () => {
  for (let seed = 1; seed <= FRESH_SEEDS; seed += 1) run(String(seed), KINDS["replaced-checkpoints"]);
});

test(`logs on small volumes, seeds 1 to ${FRESH_SEEDS}`, () => {
  const missing = missingIn(FRESH_SEEDS, KINDS["small-volumes"]);
  if (IS_DEEP) expect(missing).not.toContain("a log is full");
});

test(`members catch up over links that stay slow, seeds 1 to ${FRESH_SEEDS}`, () => {
  const missing = missingIn(FRESH_SEEDS, KINDS["slow-links"]);
  if (IS_DEEP) expect(missing).not.toContain("a link stays slow");
});

test(`tenants keep their quotas and permissions under faults, seeds 1 to ${TENANT_SEEDS}`, () => {
  expect(missingIn(TENANT_SEEDS, KINDS["tenants"]).filter((name) => /tenant|quota|limit/.test(name))).toEqual([]);
});

test(`all members choose the same jobs under faults, seeds 1 to ${QUEUE_SEEDS}`, () => {
  const missing = missingIn(QUEUE_SEEDS, KINDS["queue"]);
  expect(GROUPS.Queue.filter((name) => missing.includes(name))).toEqual([]);
});

test(`keys expire neither early nor late across stops and wrong clocks, seeds 1 to ${DOWNTIME_SEEDS}`, () => {
  const missing = missingIn(DOWNTIME_SEEDS, { ...KINDS["downtime"], ...(IS_DEEP ? {} : { machineVersion: 3 }) });
  expect(missing).not.toContain("a key that expired during a stop is not served");
  if (IS_DEEP) expect([...GROUPS.Versions, ...GROUPS.Downtime].filter((name) => missing.includes(name))).toEqual([]);
});

test(`storms inject every fault, seeds 1 to ${STORM_SEEDS}`, () => {
  const expected = new Set<string>([...GROUPS.Faults, ...GROUPS.Consensus]);
  const missing = missingIn(STORM_SEEDS, KINDS["storm"]);
  if (IS_DEEP) expect(missing.filter((name) => expected.has(name))).toEqual([]);
});

test("the report names a state that never occurred", () => {
  const coverage = new Coverage();
  coverage.add({ kill: 2 });
  coverage.add({ kill: 3 });
  expect(String(coverage)).toMatch(/^ +2 +5 +kill\n +NEVER +0 +power loss$/m);
});

test.each(SCENARIOS)("scenario $name reaches its target state without a violation", (scenario) => {
  for (let seed = 1; seed <= SCENARIO_SEEDS; seed += 1)
    expect(new Simulation(String(seed), { scenario }).run().played).toBe(true);
});

// Every deep run tries new seeds. Reproduce a failure with `npm run simulate -- --seeds 1 --seed <seed>`.
const fresh = Math.floor(Date.now() / 1000);
test.runIf(IS_DEEP)(`${FRESH_SEEDS} fresh seeds, starting at ${fresh}`, () => {
  for (let seed = fresh; seed < fresh + FRESH_SEEDS; seed += 1) run(String(seed));
});
