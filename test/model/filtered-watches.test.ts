import { expect, test } from "vitest";
import { evaluateMutant } from "../support/mutant.ts";
import { IS_DEEP, sized } from "../support/depth.ts";
import { checkFilteredWatches } from "./filtered-watches.ts";

const RUNS = sized(20, 500);
const MUTANTS = [
  ["no key leaves", "change-filter", 'fitted ? "leave" : undefined', "undefined"],
  ["a skipped key matches", "change-filter", "fits === true", "fits !== false"],
  ["values stay compressed", "change-filter", "this.#rows.plain(row, budget)", "row"],
  ["all filters share one test", "watch-group", "filterDelete, where]", "filterDelete]"],
  ["a watch begins at the compacted revision", "watch-hub", "? 0 : 1", "? 0 : 0"],
  ["previous values are not kept", "watch-hub", "oldest < this.#testable", "oldest < this.#live"],
  ["a snapshot needs no previous values", "watch-hub", " || position < this.#liveFor(cursor)", ""],
] as const;

test(`filtered watches report the keys that enter, change and leave, in ${RUNS} runs`, () =>
  checkFilteredWatches(RUNS));

test.each(IS_DEEP ? MUTANTS : [])("detects the mutant in which %s", async (name, file, find, replace) => {
  const program = `import { checkFilteredWatches } from "./test/model/filtered-watches.ts"; checkFilteredWatches(${RUNS});`;
  const mutant = { name, file: `node/runtime/watches/${file}.ts`, find, replace };
  expect(await evaluateMutant(mutant, program)).toMatch(/Property failed[^]*AssertionError/);
});
