import { randomInt } from "node:crypto";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { runChaos } from "./chaos-run.ts";

// npm run chaos:hub -- [--seconds=60] [--rate=100] [--seed=N]
// docs/hub/testing.md describes the run and its ledger.

const VIOLATIONS_SHOWN = 30;
const text = (fallback: number) => ({ type: "string", default: String(fallback) }) as const;
const { values } = parseArgs({ options: { seconds: text(60), rate: text(100), seed: text(randomInt(1, 1e6)) } });
const invalid = Object.entries(values).find(([, value]) => !/^[1-9]\d*$/.test(value));
if (invalid !== undefined) {
  console.error(`--${invalid[0]} is "${invalid[1]}". Pass a positive integer`);
  process.exit(64);
}
const options = { seconds: Number(values.seconds), rate: Number(values.rate), seed: Number(values.seed) };
const directory = mkdtempSync(join(tmpdir(), "concord-chaos-hub-"));
console.log(`Seed ${options.seed}, ${options.seconds} s of faults, ${options.rate} messages a second, in ${directory}`);

const progress = (line: string) => console.log(`${(performance.now() / 1000).toFixed(1).padStart(7)} s  ${line}`);
const { figures, violations } = await runChaos({ ...options, directory, progress });
for (const [heading, rows] of Map.groupBy(
  Object.entries(figures).sort(([a], [b]) => a.localeCompare(b)),
  ([label]) => (/^\d/.test(label) ? `Rule ${label[0]}` : "Injected"),
)) {
  console.log(`\n${heading}`);
  for (const [label, value] of rows) console.log(`${String(value).padStart(9)}  ${label.replace(/^\d /, "")}`);
}
console.log(`\n${violations.length} violations`);
for (const violation of violations.slice(0, VIOLATIONS_SHOWN)) console.log(violation);
if (violations.length === 0) rmSync(directory, { recursive: true });
else process.exitCode = 1;
