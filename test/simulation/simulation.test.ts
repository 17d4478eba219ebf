import { describe, expect, test } from "vitest";
import { readFileSync } from "node:fs";
import { SCENARIOS } from "./scenarios.ts";
import { CONDITIONAL_WRITES, RESTLESS_BOOTSTRAP, type Settings, SPLIT_PAGES } from "./settings.ts";
import { Simulation } from "./simulation.ts";
import { sized } from "../support/depth.ts";

interface Regression {
  readonly seed: string;
  /** The bug that the seed originally found. */
  readonly found: string;
}

const FIXED_SEEDS = sized(3, 200);
const FRESH_SEEDS = sized(2, 40);
const BOOTSTRAP_SEEDS = sized(2, 400);
const CONDITIONAL_SEEDS = sized(3, 100);
const SCENARIO_SEEDS = sized(1, 20);

const regressions = JSON.parse(readFileSync(new URL("seeds.json", import.meta.url), "utf8")) as readonly Regression[];

/** When these seeds were found, lagging members never got a snapshot. */
const FULL_LOG: Partial<Settings> = { logEntriesKept: 10_000 };

function run(seed: string, settings: Partial<Settings> = {}): void {
  const result = new Simulation(seed, { settings }).run();
  expect(result.entries).toBeGreaterThan(0);
}

test("the same seed gives the same events at the same times", () => {
  const first = new Simulation("replay").run();
  const second = new Simulation("replay").run();
  expect(second).toEqual(first);
  expect(new Simulation("another").run().traceHash).not.toBe(first.traceHash);
});

describe("regression seeds", () => {
  test.each(regressions)("$seed: $found", ({ seed }) => run(seed, FULL_LOG));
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
  for (let seed = 1; seed <= FRESH_SEEDS; seed += 1) run(String(seed), { checkpointLogBytes: 2048 });
});

// A full log requests a checkpoint long before one would be due, and waits for it.
test(`logs on small volumes, seeds 1 to ${FRESH_SEEDS}`, () => {
  for (let seed = 1; seed <= FRESH_SEEDS; seed += 1)
    run(String(seed), { segmentBytes: 16 << 10, segmentsMax: 4, checkpointEntries: 1_000_000, logEntriesKept: 10_000 });
});

test.each(SCENARIOS)("scenario $name reaches its target state without a violation", (scenario) => {
  for (let seed = 1; seed <= SCENARIO_SEEDS; seed += 1)
    expect(new Simulation(String(seed), { scenario }).run().played).toBe(true);
});

// Every run tries new seeds. Reproduce a failure with `npm run simulate -- --seeds 1 --seed <seed>`.
const fresh = Math.floor(Date.now() / 1000);
test(`${FRESH_SEEDS} fresh seeds, starting at ${fresh}`, () => {
  for (let seed = fresh; seed < fresh + FRESH_SEEDS; seed += 1) run(String(seed));
});
