import { mkdirSync, rmdirSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Child } from "../support/child.ts";
import { until } from "../support/wait.ts";
import { ROOT } from "./documents.ts";

const COMPILER = join(ROOT, "node_modules/typescript-7/bin/tsc");

/** Runs the compiler on one thread, because each further thread would resolve the same types again. */
export const tsc = (cwd: string, ...flags: readonly string[]): Child =>
  Child.node([COMPILER, ...flags, "--singleThreaded"], { cwd, env: { ...process.env, GOGC: "400" } });

/** Updates the declarations in `dist/` if they are stale. Test files take turns, so that only the first one has to compile. */
export async function buildTypes(): Promise<void> {
  // Each test run has its own temporary folder.
  const lock = join(tmpdir(), "build-types.lock");
  await until(() => (mkdirSync(lock), true), { timeoutMs: 300_000, intervalMs: 100 });
  await tsc(ROOT, "-b", "node", "hub")
    .output()
    .finally(() => rmdirSync(lock));
}
