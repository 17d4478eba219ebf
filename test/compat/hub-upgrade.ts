/** The steps of a rolling upgrade of hubs, while clients and channels keep sending. */
import { join } from "node:path";
import { expect } from "vitest";
import { Load } from "../hub/chaos/delivery/load.ts";
import type { HubProcess } from "../hub/chaos/deployment/hub-process.ts";
import { Run } from "../hub/chaos/driver.ts";
import { EXECUTABLE } from "../support/child.ts";
import { temporaryFolder } from "../support/folder.ts";
import { until } from "../support/wait.ts";
import { checkOut } from "./released/checkout.ts";
import { SLOW } from "./released/program.ts";
import type { Release } from "./released/release.ts";

export const SETUPS = [
  { name: "Concord", history: "folder", journal: "concord" },
  { name: "Kafka", history: "bucket", journal: "kafka" },
] as const;
type Setup = (typeof SETUPS)[number];

/** Starts three hubs of a release, with clients that keep writing. */
export async function startUnderLoad(parts: AsyncDisposableStack, command: string, setup: Setup) {
  const directory = temporaryFolder({ onDisk: true });
  const deployment = { flags: ["--flush-after=1s", "--partitions=6"], history: setup.history, command };
  const run = parts.use(await Run.start(deployment, { seed: 1, rate: 15, journal: setup.journal, directory }));
  const load = await Load.open(run);
  const progress = async (): Promise<void> => {
    const goal = load.confirmedWrites + 20;
    await until(() => load.confirmedWrites >= goal, SLOW);
  };
  const install = async (hub: HubProcess, next: string): Promise<void> => {
    await run.stop(hub, "SIGTERM");
    hub.command = next;
    await hub.start();
    await progress();
  };
  run.clients.isPatient = true;
  return { directory, run, load, progress, install };
}

/** Upgrades three hubs and rolls them back, checks the ledger, and returns a summary of the run. */
export async function upgradeHubs(from: Release, setup: Setup): Promise<string> {
  const previous = join(checkOut(from), "node/cli/concord.js");
  await using parts = new AsyncDisposableStack();
  const { run, load, progress, install } = await startUnderLoad(parts, previous, setup);
  await load.period("Upgrade", async () => {
    await progress();
    for (const command of [EXECUTABLE, previous]) for (const hub of run.hubs) await install(hub, command);
  });
  await load.finish({ periods: {} });
  // A hub that has lost its lease or could not save a handover says so, which explains a repeated call.
  const events = run.hubs.flatMap(({ log }) => log.match(/^.*"event":"(hub|queue)\..*$/gm) ?? []);
  expect(run.findings.violations, events.join("\n")).toEqual([]);
  return `${load.confirmedWrites} confirmed writes, 0 violations, ${JSON.stringify(run.findings.figures)}`;
}
