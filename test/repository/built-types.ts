import { mkdirSync, rmdirSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Child } from "../support/child.ts";
import { until } from "../support/wait.ts";
import { ROOT } from "./documents.ts";

export const TSC = join(ROOT, "node_modules/typescript-7/bin/tsc");

/** Updates the declarations in `dist/`. Test files take turns, so that only the first one has to compile. */
export async function buildTypes(): Promise<void> {
  // Each test run has its own temporary folder.
  const lock = join(tmpdir(), "build-types.lock");
  await until(() => (mkdirSync(lock), true), { timeoutMs: 300_000, intervalMs: 100 });
  await Child.node([TSC, "-b", "node", "hub"], { cwd: ROOT })
    .output()
    .finally(() => rmdirSync(lock));
}
