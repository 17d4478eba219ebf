import { readFileSync } from "node:fs";
import { join } from "node:path";
import { beforeAll, expect, test } from "vitest";
import { Load } from "../hub/chaos/delivery/load.ts";
import type { HubProcess } from "../hub/chaos/deployment/hub-process.ts";
import { Deployment } from "../hub/chaos/deployment/deployment.ts";
import { Run } from "../hub/chaos/driver.ts";
import { EXECUTABLE } from "../support/child.ts";
import { temporaryFolder } from "../support/folder.ts";
import { formatsIn } from "../support/hub/file-formats.ts";
import { hasKafka } from "../support/kafka.ts";
import { until } from "../support/wait.ts";
import { checkOut } from "./released/checkout.ts";
import { SLOW } from "./released/program.ts";
import { Release } from "./released/release.ts";

// Current hubs in one cluster with those of the real releases. 0.2.0 reads only file format 1. The ledger
// excuses no duplicate after a timeout, so these tests need a machine that is not overloaded.

const TIMEOUT_MS = 900_000;
const REJECTION = "The history has format 3, but this version reads format 2. Upgrade Concord";
let released: string;

beforeAll(() => {
  released = join(checkOut(new Release("0.2.0")), "node/cli/concord.js");
}, TIMEOUT_MS);

async function expectRejected(hub: HubProcess, log: string): Promise<void> {
  hub.command = released;
  await expect(hub.start()).rejects.toThrow("exited before it was ready");
  expect(readFileSync(log, "utf8")).toContain(REJECTION);
}

const SETUPS = [
  { name: "Concord", history: "folder", journal: "concord" },
  { name: "Kafka", history: "bucket", journal: "kafka" },
] as const;

/** Starts three hubs of a release, with clients that keep writing. */
async function startUnderLoad(parts: AsyncDisposableStack, command: string, setup: (typeof SETUPS)[number]) {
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

test.for(SETUPS)("0.3.0: upgrade and rollback under load: $name", { timeout: TIMEOUT_MS }, async (setup, t) => {
  t.skip(setup.journal === "kafka" && !hasKafka());
  const previous = join(checkOut(new Release("0.3.0")), "node/cli/concord.js");
  await using parts = new AsyncDisposableStack();
  const { run, load, progress, install } = await startUnderLoad(parts, previous, setup);
  await load.period("Upgrade", async () => {
    await progress();
    for (const command of [EXECUTABLE, previous]) for (const hub of run.hubs) await install(hub, command);
  });
  await load.finish({ periods: {} });
  expect(run.findings.violations).toEqual([]);
  await t.annotate(`${load.confirmedWrites} confirmed writes, 0 violations, ${JSON.stringify(run.findings.figures)}`);
});

test.for(SETUPS)(
  "0.2.0: upgrade, rollback and conversion under load: $name",
  { timeout: TIMEOUT_MS },
  async (setup, t) => {
    t.skip(setup.journal === "kafka" && !hasKafka());
    await using parts = new AsyncDisposableStack();
    const { directory, run, load, progress, install } = await startUnderLoad(parts, released, setup);
    const { hubs } = run;
    const [first, second, third] = hubs as [HubProcess, HubProcess, HubProcess];
    load.hasReleasedHubs = true;
    const formatAt = async (hub: HubProcess) => (await hub.json<{ fileFormat: number }>("GET", "status")).fileFormat;

    await load.period("Upgrade", async () => {
      await progress();
      await install(first, EXECUTABLE);
      await install(second, EXECUTABLE);
      await expect(first.json("POST", "convert")).rejects.toThrow(`cannot read file format 2: ${third.url} (0.2.0)`);
      await install(third, EXECUTABLE);
      await install(second, released);
      await install(second, EXECUTABLE);
      expect(await formatAt(first)).toBe(1);

      const interrupted = first.json("POST", "convert").catch(() => undefined);
      await until(async () => (await formatAt(second)) === 2, SLOW);
      await run.stop(first, "SIGKILL");
      await interrupted;
      await expectRejected(first, join(directory, "hub1.log"));
      first.command = EXECUTABLE;
      await first.start();
      await progress();
      expect(await second.json("POST", "convert")).toMatchObject({ fileFormat: 2, damagedFiles: [] });
      await progress();
    });
    await load.finish({ periods: {} });
    const { figures, violations } = run.findings;
    expect(violations).toEqual([]);
    expect(await Promise.all(hubs.map(formatAt))).toEqual([2, 2, 2]);
    expect(await third.json("POST", "convert")).toMatchObject({ files: 0, damagedFiles: [] });
    for (const hub of hubs) await hub.stop("SIGTERM");
    if (setup.history === "folder") expect(formatsIn(join(directory, "history"))).toEqual([2]);
    await t.annotate(`${load.confirmedWrites} confirmed writes, 0 violations, ${JSON.stringify(figures)}`);
  },
);

test("a hub of 0.2.0 does not join a history that a current hub has created", { timeout: TIMEOUT_MS }, async () => {
  const directory = temporaryFolder({ onDisk: true });
  await using deployment = await Deployment.start({ directory, hubs: 2 });
  const [first, second] = deployment.hubs as [HubProcess, HubProcess];
  await second.stop("SIGTERM");
  await expectRejected(second, join(directory, "hub2.log"));
  expect(await first.json("GET", "status")).toMatchObject({ fileFormat: 2, hubs: [{ url: first.url }] });
});
