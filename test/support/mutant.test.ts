import { expect, test } from "vitest";
import { MUTANTS as FAULT_MUTANTS } from "../chaos/faults/mutants.ts";
import { SKIPPED_CHECKSUMS } from "../chaos/power-cuts/mutants.ts";
import { SKIPPED_CHECKSUM } from "../hub/chaos/power-cuts/mutants.ts";
import { evaluateMutant, verified } from "./mutant.ts";

const MUTANT = { name: "always deep", file: "test/support/depth.ts", find: "(IS_DEEP ? long : ordinary)" };
const PRINT = 'import("./test/support/depth.ts").then(({ sized }) => console.log(sized(1, 2)))';

test("a mutant reaches threads and child processes", async () => {
  const program = `import { execFileSync } from "node:child_process";
    import { Worker } from "node:worker_threads";
    execFileSync(process.execPath, ["--eval", ${JSON.stringify(PRINT)}], { stdio: "inherit" });
    new Worker(${JSON.stringify(PRINT)}, { eval: true });`;
  expect(await evaluateMutant({ ...MUTANT, replace: '"changed"' }, program)).toBe("changed\nchanged\n");
});

test.each([
  ["is stale", { find: "no such text", replace: "" }, PRINT, "0 times"],
  ["is not imported", { replace: "long" }, "", "was not loaded"],
  ["does not parse", { replace: "(" }, PRINT, "was not loaded"],
  ["uses an undefined name", { replace: "missing" }, PRINT, "undefined name"],
])("a mutant that %s is rejected", async (_, edit, program, message) => {
  await expect(evaluateMutant({ ...MUTANT, ...edit }, program)).rejects.toThrow(message);
});

test("the mutants of the chaos commands match the source", () => {
  expect(() => verified([...FAULT_MUTANTS, ...SKIPPED_CHECKSUMS, SKIPPED_CHECKSUM])).not.toThrow();
});
