import { expect, test, vi } from "vitest";
import { runMutant, verified } from "../support/mutant.ts";
import { IS_DEEP } from "../support/depth.ts";
import { textOf } from "../repository/documents.ts";
import { MUTANTS } from "./mutants.ts";

const VITEST = [
  "node_modules/vitest/vitest.mjs",
  "run",
  "--config=tools/test/vitest.config.ts",
  "--configLoader=native",
  "--project=main",
  "--reporter=tap-flat",
  "--bail=1",
];

test("every mutant refers to source text and a test that exist", () => {
  const stale = verified(MUTANTS).filter(({ foundBy: [file, name] }) => !textOf(`test/hub/${file}`).includes(name));
  expect(stale.map(({ name }) => name)).toEqual([]);
});

test.runIf(IS_DEEP).each(MUTANTS.map((mutant) => [mutant.name, mutant] as const))("%s is found", async (_, mutant) => {
  const [file, name] = mutant.foundBy;
  // Several mutants are found by a condition that never holds.
  vi.stubEnv("CONCORD_TEST_WAIT_MS", "10000");
  const output = await runMutant(mutant, [...VITEST, `test/hub/${file}`, "-t", name]);
  const lines = output.split("\n");
  expect(output).not.toMatch(/SyntaxError|ERR_MODULE_NOT_FOUND|timed out in/);
  expect(
    lines.some((line) => line.startsWith("not ok") && line.includes(name) && line.includes("# time=")),
    output,
  ).toBe(true);
});
