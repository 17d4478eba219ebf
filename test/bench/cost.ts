import { join } from "node:path";
import { parseArgs } from "node:util";
import type { Child } from "../support/child.ts";
import { temporaryFolder } from "../support/folder.ts";
import { quantile } from "../support/quantile.ts";
import { checkOut, ROOT } from "./checkout.ts";
import { ask, startScript } from "./child.ts";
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

const { values } = parseArgs({ options: { baseline: { type: "string", default: BASELINE } } });
const baseline = checkOut(values.baseline);
let slower = await slowerOperations();
for (let attempt = 1; attempt < ATTEMPTS && slower.length > 0; attempt += 1) slower = await slowerOperations(slower);
for (const name of slower) {
  console.error(`"${name}" costs more than in ${values.baseline}. Profile it, or move BASELINE in test/bench/cost.ts`);
  process.exitCode = 1;
}

async function slowerOperations(only?: readonly string[]): Promise<string[]> {
  const start = (checkout: string): Child =>
    startScript(join(import.meta.dirname, "cost-subject.ts"), temporaryFolder(), checkout);
  await using current = start(ROOT);
  await using earlier = start(baseline);
  const [names] = await Promise.all([current.message<string[]>(), earlier.message()]);
  const found: string[] = [];
  for (const name of only ?? names) {
    const ratio = await costRatio(name, current, earlier);
    console.log(`${name.padEnd(16)}${ratio.toFixed(2)} times the CPU time of ${values.baseline}`);
    if (ratio >= RATIO_MAX) found.push(name);
  }
  return found;
}

async function costRatio(name: string, current: Child, earlier: Child): Promise<number> {
  let batches = 1;
  const slice = (child: Child): Promise<number> => ask(child, { name, batches } satisfies CostRequest);
  const ratios: number[] = [];
  for (let count = 0; count < WARM_UP_SLICES + SLICES; count += 1) {
    const [currentUs, baselineUs] = [await slice(current), await slice(earlier)];
    if (count >= WARM_UP_SLICES) ratios.push(currentUs / baselineUs);
    else batches = Math.ceil((batches * SLICE_US) / Math.max(currentUs, baselineUs, SLICE_US / 4));
  }
  return quantile(ratios, 0.5);
}
