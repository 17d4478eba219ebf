import { readFileSync } from "node:fs";
import { join } from "node:path";
import { beforeAll, expect, test } from "vitest";
import type { HubProcess } from "../hub/chaos/deployment/hub-process.ts";
import { Deployment } from "../hub/chaos/deployment/deployment.ts";
import { EXECUTABLE } from "../support/child.ts";
import { temporaryFolder } from "../support/folder.ts";
import { formatsIn } from "../support/hub/file-formats.ts";
import { hasKafka } from "../support/kafka.ts";
import { until } from "../support/wait.ts";
import { SETUPS, startUnderLoad, upgradeHubs } from "./hub-upgrade.ts";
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

/** `rolling-upgrade.test.ts` has the last release with the first setup. */
const UPGRADES = Release.all()
  .filter((release) => release.has("hub") && release.version !== "0.2.0")
  .flatMap((release) => SETUPS.map((setup) => ({ release, setup })))
  .filter(({ release, setup }) => release.version !== Release.last().version || setup !== SETUPS[0]);

test.for(UPGRADES)(
  "$release.version: upgrade and rollback under load: $setup.name",
  { timeout: TIMEOUT_MS },
  async ({ release, setup }, t) => {
    t.skip(setup.journal === "kafka" && !hasKafka());
    await t.annotate(await upgradeHubs(release, setup));
  },
);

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
