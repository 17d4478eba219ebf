import { renameSync } from "node:fs";
import { parseArgs } from "node:util";
import { temporaryFolder } from "../../support/folder.ts";
import { restores } from "./backup/backup.ts";
import { bots } from "./bots/bots.ts";
import { campaign } from "./campaign/campaign.ts";
import { integerOf, rejectFlag, report, SEED, TEXT } from "./command.ts";
import { delivery } from "./delivery/delivery.ts";
import { atScale, STEPS } from "./delivery/scale.ts";
import { runScenario, type Scenario } from "./driver.ts";

// npm run chaos -- hub [--seconds=60] [--rate=100] [--seed=N]
// npm run chaos -- hub --scale=kafka|concord [--only=REGEX] [--seconds=20] [--rate=20] [--seed=N]
// npm run chaos -- hub --restores=N [--scale=kafka|concord] [--rate=100] [--seed=N]
// npm run chaos -- hub --bots [--scale=kafka|concord] [--seconds=60] [--rate=100] [--seed=N]
// npm run chaos -- hub --campaign[=100000] [--scale=kafka|concord] [--rate=20] [--seed=N]
// README.md describes the scenarios and their rules.

const { values } = parseArgs({
  args: process.argv.slice(2).map((word) => (word === "--campaign" ? "--campaign=100000" : word)),
  options: {
    seconds: TEXT,
    rate: TEXT,
    seed: SEED,
    scale: TEXT,
    only: TEXT,
    restores: TEXT,
    campaign: TEXT,
    bots: { type: "boolean", default: false },
  },
});
const journal = values.scale;
if (journal !== undefined && journal !== "kafka" && journal !== "concord")
  rejectFlag(`--scale is "${journal}". Pass kafka or concord`);
const isAtScale = journal !== undefined && !values.bots;
const seed = integerOf("seed", values.seed);
const seconds = integerOf("seconds", values.seconds ?? (isAtScale ? "20" : "60"));
const rate = integerOf("rate", values.rate ?? (isAtScale || values.campaign !== undefined ? "20" : "100"));

function chooseScenario(): Scenario {
  if (values.campaign !== undefined) return campaign(integerOf("campaign", values.campaign));
  if (values.bots) return bots(Math.ceil(seconds / 1.5));
  if (values.restores !== undefined) return restores(integerOf("restores", values.restores));
  if (!isAtScale) return delivery({ stops: Math.ceil(seconds / 2.5), messages: seconds * rate });
  const only = new RegExp(values.only ?? "");
  const steps = STEPS.filter((step) => only.test(step) && (journal === "kafka" || !step.includes("broker")));
  if (steps.length === 0) rejectFlag(`--only matches no fault. Choose from: ${STEPS.join(", ")}`);
  return atScale(steps, seconds);
}

const [scenario, directory] = [chooseScenario(), temporaryFolder()];
console.log(`Seed ${seed}, ${rate} messages a second, in ${directory}`);
// Exiting ends the servers, also those that are paused.
for (const signal of ["SIGINT", "SIGTERM"]) process.once(signal, () => process.exit(1));
const progress = (line: string) => console.log(`${(performance.now() / 1000).toFixed(1).padStart(7)} s  ${line}`);
let hasPassed = false;
try {
  const findings = await runScenario(scenario, { seed, rate, journal, directory, progress });
  report(findings);
  hasPassed = findings.violations.length === 0;
} finally {
  if (!hasPassed) {
    renameSync(directory, `${directory}-failed`);
    console.log(`The data and the logs are in ${directory}-failed`);
  }
}
