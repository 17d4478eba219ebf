import { expect, test } from "vitest";
import { evaluateMutant, verified } from "../support/mutant.ts";
import { sized } from "../support/depth.ts";
import { MUTANTS } from "./query/mutants.ts";
import { check } from "./query/run.ts";

const SCAN_RUNS = sized(2, 10);
const INDEX_RUNS = sized(2, 50);

const kindsOf = (way: string): string[] =>
  ["at a past revision", "during writes", "with skipped keys"].map((kind) => `${way} ${kind}`);

test(`queries and diffs agree with a plain filter, in ${SCAN_RUNS} runs`, async () => {
  expect(Object.keys(await check(SCAN_RUNS, false))).toEqual(expect.arrayContaining([...kindsOf("scan"), "diff"]));
});

test(`indexes that build, lag and disappear change no result, in ${INDEX_RUNS} runs`, async () => {
  const expected = [...kindsOf("lookup"), "compaction during a build", "compaction during a lag"];
  expect(Object.keys(await check(INDEX_RUNS, true))).toEqual(expect.arrayContaining(expected));
});

test.each(sized([], verified(MUTANTS)))("detects the mutant in which $name", async (mutant) => {
  const program = `import { check } from "./test/model/query/run.ts"; await check(${INDEX_RUNS}, true);`;
  const output = await evaluateMutant(mutant, program);
  expect(output).toMatch(/Violation with seed \d+: (AssertionError|InvariantError)/);
});
