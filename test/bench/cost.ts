import { type ChildProcess, execFileSync, fork } from "node:child_process";
import { once } from "node:events";
import { mkdirSync, mkdtempSync, rmSync, symlinkSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { parseArgs } from "node:util";
import { quantile } from "../support/quantile.ts";
import { responseOf } from "./child.ts";
import type { CostRequest } from "./cost-subject.ts";

// `npm run bench -- cost`: fails if an operation takes a fifth more CPU time than in the baseline commit. Both builds
// run in alternating slices of a few milliseconds, so that other work on the machine affects them equally.

/** Move this forward after an improvement, or to accept a higher cost. */
const BASELINE = "ef65be8a";
/** The clients' share of the time stays the same, so a fifth more in the store shows as somewhat less. */
const RATIO_MAX = 1.15;
/** V8 compiles some processes worse than others, so an operation fails only if it is slower in every pair. */
const ATTEMPTS = 4;
const SLICE_US = 10_000;
const WARM_UP_SLICES = 40;
const SLICES = 40;
const ROOT = fileURLToPath(new URL("../..", import.meta.url));

const { values } = parseArgs({ options: { baseline: { type: "string", default: BASELINE } } });
const directory = mkdtempSync(join(tmpdir(), "concord-cost-"));
try {
  const baseline = build(values.baseline);
  let slower = await slowerOperations(baseline);
  for (let attempt = 1; attempt < ATTEMPTS && slower.length > 0; attempt += 1)
    slower = await slowerOperations(baseline, slower);
  for (const name of slower) {
    console.error(
      `"${name}" costs more than in ${values.baseline}. Profile it, or move BASELINE in test/bench/cost.ts`,
    );
    process.exitCode = 1;
  }
} finally {
  rmSync(directory, { recursive: true });
}

/** Builds a commit with the current dependencies, and returns its folder. */
function build(commit: string): string {
  const [checkout, archive] = [join(directory, "baseline"), join(directory, "baseline.tar")];
  mkdirSync(checkout);
  execFileSync("git", ["archive", `--output=${archive}`, commit], { cwd: ROOT });
  execFileSync("tar", ["-xf", archive], { cwd: checkout });
  symlinkSync(join(ROOT, "node_modules"), join(checkout, "node_modules"));
  execFileSync("npm", ["run", "--silent", "build:program"], { cwd: checkout });
  return checkout;
}

async function slowerOperations(baseline: string, only?: readonly string[]): Promise<string[]> {
  const start = (checkout: string): ChildProcess =>
    fork(join(ROOT, "test/bench/cost-subject.ts"), [mkdtempSync(join(directory, "data-")), checkout]);
  const children = [start(ROOT), start(baseline)] as const;
  try {
    const [names = []] = await Promise.all(children.map(responseOf<string[]>));
    const slower: string[] = [];
    for (const name of only ?? names) {
      const ratio = await costRatio(name, ...children);
      console.log(`${name.padEnd(16)}${ratio.toFixed(2)} times the CPU time of ${values.baseline}`);
      if (ratio >= RATIO_MAX) slower.push(name);
    }
    return slower;
  } finally {
    const running = children.filter(({ connected }) => connected);
    await Promise.all(running.map(async (child) => (child.disconnect(), once(child, "exit"))));
  }
}

async function costRatio(name: string, current: ChildProcess, baseline: ChildProcess): Promise<number> {
  let batches = 1;
  const slice = async (child: ChildProcess): Promise<number> => {
    child.send({ name, batches } satisfies CostRequest);
    return responseOf<number>(child);
  };
  const ratios: number[] = [];
  for (let count = 0; count < WARM_UP_SLICES + SLICES; count += 1) {
    const [currentUs, baselineUs] = [await slice(current), await slice(baseline)];
    if (count >= WARM_UP_SLICES) ratios.push(currentUs / baselineUs);
    else batches = Math.ceil((batches * SLICE_US) / Math.max(currentUs, baselineUs, SLICE_US / 4));
  }
  return quantile(ratios, 0.5);
}
