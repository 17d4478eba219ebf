import { spawn } from "node:child_process";
import { cpSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import type { Mutant } from "./mutants.ts";

const ROOT = fileURLToPath(new URL("../..", import.meta.url));
const COPIED = ["node", "test/support", "test/simulation", "test/model", "package.json"];
const SIMULATED_TIMEOUT_MS = 300_000;

export type SourceChange = Pick<Mutant, "name" | "file" | "find" | "replace" | "also">;

export interface Result {
  /** The seed that detected the mutant, or undefined. */
  readonly seed: number | undefined;
  /** The violation that the simulator reported. */
  readonly violation: string;
}

/** Runs seeds, starting at `first`, against a mutated copy of the product until one detects the mutant. */
export async function hunt(mutant: Mutant, first: number, count: number): Promise<Result> {
  const options = ["--seeds", String(count), "--seed", String(first), "--workers", "1", "--first-violation"];
  options.push("--settings", JSON.stringify(mutant.settings ?? {}));
  if (mutant.scenario !== undefined) options.push("--scenario", mutant.scenario);
  const output = await runMutant(mutant, COPIED, ["test/simulation/simulate.ts", ...options]);
  const found = /^VIOLATION .*seed (\d+), (.*)$/m.exec(output);
  if (found === null && !/^\d+ seeds, 0 violations/m.test(output))
    throw new Error(`The simulator did not finish:\n${output}`);
  return { seed: found === null ? undefined : Number(found[1]), violation: found?.[2] ?? "" };
}

/** Runs Node.js in a mutated copy of `common/` and the given paths, and returns its output. */
export async function runMutant(
  change: SourceChange,
  copied: readonly string[],
  args: readonly string[],
): Promise<string> {
  const directory = mkdtempSync(join(tmpdir(), "concord-mutant-"));
  try {
    for (const path of ["common", ...copied]) cpSync(join(ROOT, path), join(directory, path), { recursive: true });
    symlinkSync(join(ROOT, "node_modules"), join(directory, "node_modules"));
    applyMutant(directory, change);
    if (change.also !== undefined) applyMutant(directory, { name: change.name, ...change.also });
    return await run(directory, args);
  } finally {
    rmSync(directory, { recursive: true, force: true });
  }
}

function applyMutant(directory: string, { name, file, find, replace }: SourceChange): void {
  const path = join(directory, file);
  const source = readFileSync(path, "utf8");
  const positions = source.split(find).length - 1;
  if (positions !== 1) throw new Error(`Mutant "${name}" matches ${positions} times in ${file}, expected once`);
  writeFileSync(
    path,
    source.replace(find, () => replace),
  );
}

async function run(directory: string, args: readonly string[]): Promise<string> {
  const child = spawn(process.execPath, args, { cwd: directory, timeout: SIMULATED_TIMEOUT_MS });
  let output = "";
  child.stdout.on("data", (chunk: Buffer) => (output += chunk.toString()));
  child.stderr.on("data", (chunk: Buffer) => (output += chunk.toString()));
  await new Promise<void>((resolve, reject) => {
    child.once("error", reject);
    child.once("close", () => resolve());
  });
  return output;
}
