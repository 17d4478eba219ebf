import { randomInt } from "node:crypto";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { runRestores } from "./backup/backup.ts";
import { runBots } from "./bots/bots.ts";
import { runAtScale, STEPS } from "./delivery/scale.ts";
import { runCampaign } from "./campaign/campaign.ts";
import { runChaos } from "./delivery/delivery.ts";

// npm run chaos -- hub [--seconds=60] [--rate=100] [--seed=N]
// npm run chaos -- hub --scale=kafka|concord [--only=REGEX] [--seconds=20] [--rate=20] [--seed=N]
// npm run chaos -- hub --restores=N [--scale=kafka|concord] [--rate=100] [--seed=N]
// npm run chaos -- hub --bots [--scale=kafka|concord] [--seconds=60] [--rate=100] [--seed=N]
// npm run chaos -- hub --campaign[=100000] [--scale=kafka|concord] [--rate=20] [--seed=N]
// docs/hub/testing.md describes the runs and their ledger.

const VIOLATIONS_DISPLAYED = 30;
const HEADINGS: Record<string, string> = { gap: "Longest gap in ms", memory: "Resident memory of a hub in MB" };

function exit(message: string): never {
  console.error(message);
  process.exit(64);
}

const TEXT = { type: "string" } as const;
const { values } = parseArgs({
  args: process.argv.slice(2).map((word) => (word === "--campaign" ? "--campaign=100000" : word)),
  options: {
    seconds: TEXT,
    rate: TEXT,
    seed: TEXT,
    scale: TEXT,
    only: TEXT,
    restores: TEXT,
    campaign: TEXT,
    bots: { type: "boolean" },
  },
});
const { scale: journal, only = "", bots = false } = values;
const recipients = values.campaign === undefined ? undefined : integer("campaign", 0);
const hasSteps = journal !== undefined && !bots;
function integer(name: "seconds" | "rate" | "seed" | "restores" | "campaign", fallback: number): number {
  const text = values[name] ?? String(fallback);
  return /^[1-9]\d*$/.test(text) ? Number(text) : exit(`--${name} is "${text}". Pass a positive integer`);
}
const seed = integer("seed", randomInt(1, 1e6));
const [seconds, rate] = [integer("seconds", hasSteps ? 20 : 60), integer("rate", hasSteps || recipients ? 20 : 100)];
if (journal !== undefined && journal !== "kafka" && journal !== "concord")
  exit(`--scale is "${journal}". Pass kafka or concord`);
const steps = STEPS.filter((step) => new RegExp(only).test(step) && (journal === "kafka" || !step.includes("broker")));
if (steps.length === 0) exit(`--only matches no fault. Choose from: ${STEPS.join(", ")}`);

const directory = mkdtempSync(join(tmpdir(), "concord-chaos-hub-"));
const restores = values.restores === undefined ? undefined : integer("restores", 0);
const amount = restores ? `${restores} restores` : hasSteps ? `${steps.length} faults` : `${seconds} s of faults`;
const subject = recipients ? `a campaign of ${recipients}` : amount;
const faults = journal === undefined ? subject : `${subject}, journal in ${journal}`;
console.log(`Seed ${seed}, ${faults}, ${rate} messages a second, in ${directory}`);
// Exiting ends the servers, also those that are paused.
for (const signal of ["SIGINT", "SIGTERM"]) process.once(signal, () => process.exit(1));

const progress = (line: string) => console.log(`${(performance.now() / 1000).toFixed(1).padStart(7)} s  ${line}`);
const options = { seed, seconds, rate, directory, progress };
const { figures, violations } = await (recipients
  ? runCampaign({ ...options, journal, recipients })
  : bots
    ? runBots({ ...options, journal })
    : restores
      ? runRestores({ ...options, journal, restores })
      : journal
        ? runAtScale({ ...options, journal, steps })
        : runChaos(options));
const rows = Object.entries(figures).map(([label, value]) => {
  const [, first = "", rest] = /^(\S+) (.*)/.exec(label) ?? [];
  const heading = /\d/.test(first) ? `Rule ${first}` : HEADINGS[first];
  return { heading: heading ?? "Injected", line: `${String(value).padStart(9)}  ${heading ? rest : label}` };
});
for (const [heading, lines] of Map.groupBy(rows, (row) => row.heading))
  console.log(`\n${heading}\n${lines.map(({ line }) => line).join("\n")}`);
console.log(`\n${violations.length} violations`);
for (const violation of violations.slice(0, VIOLATIONS_DISPLAYED)) console.log(violation);
if (violations.length === 0) rmSync(directory, { recursive: true });
else process.exitCode = 1;
