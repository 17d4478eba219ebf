import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { Child } from "./child.ts";
import { temporaryFolder } from "./folder.ts";
import { type Edit, edited, type Order, ORDER_VARIABLE, ROOT } from "./mutant-hook.ts";

const TIMEOUT_MS = 300_000;

/** A child process with an environment of its own needs these variables to load its parent's mutant. */
export const MUTANT_ENV = { NODE_OPTIONS: process.env["NODE_OPTIONS"], [ORDER_VARIABLE]: process.env[ORDER_VARIABLE] };

/** A deliberate bug. Checks that miss it would also miss a real bug of the same kind. */
export interface SourceChange extends Edit {
  readonly name: string;
  /** A second edit, if another check would hide the bug. */
  readonly also?: Edit;
}

const editsOf = (change: SourceChange): Edit[] => (change.also === undefined ? [change] : [change, change.also]);

/** Returns the mutants, and throws if one no longer matches the source. It is cheap enough for ordinary tests. */
export function verified<T extends SourceChange>(mutants: readonly T[]): readonly T[] {
  for (const edit of mutants.flatMap(editsOf)) edited(readFileSync(join(ROOT, edit.file), "utf8"), edit);
  return mutants;
}

/**
 * Runs Node.js in the repository's root, and returns its output. The process, its threads and its children load the
 * changed source. Rejects if the mutant is stale, or if no process has evaluated it.
 */
export async function runMutant(change: SourceChange, args: readonly string[]): Promise<string> {
  const { name } = change;
  const edits = verified([change]).flatMap(editsOf);
  const receipts = temporaryFolder();
  const env = {
    NODE_COMPILE_CACHE: join(ROOT, "node_modules/.cache/compiled"),
    ...process.env,
    NODE_OPTIONS: `${process.env["NODE_OPTIONS"] ?? ""} --import=${import.meta.resolve("./mutant-hook.ts")}`,
    [ORDER_VARIABLE]: JSON.stringify({ edits, receipts } satisfies Order),
  };
  const { out, err } = await Child.node(args, { cwd: ROOT, env, timeout: TIMEOUT_MS }).exited;
  const output = out + err;
  if (!edits.every((_, at) => existsSync(join(receipts, String(at)))))
    throw new Error(`The mutant "${name}" was not loaded:\n${output}`);
  if (output.includes("ReferenceError")) throw new Error(`The mutant "${name}" uses an undefined name:\n${output}`);
  return output;
}

/** Runs the text of an ES module, whose imports are relative to the repository's root, with a mutant. */
export function evaluateMutant(change: SourceChange, program: string): Promise<string> {
  return runMutant(change, ["--input-type=module", "--eval", program]);
}
