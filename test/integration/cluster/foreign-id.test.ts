import { cpSync, readdirSync, rmSync } from "node:fs";
import { expect, onTestFinished, test } from "vitest";
import { AdminClient } from "../../../node/client/admin-client.ts";
import { temporaryFolder } from "../../support/folder.ts";
import { ServerCluster } from "../../support/server-cluster.ts";
import { SILENT_LOGGER } from "../../support/silent-logger.ts";
import { until } from "../../support/wait.ts";

const [A, B, C] = [0, 1, 2];
const POLLING = { intervalMs: 50 };

test("a learner whose ID the reverted majority has never known sets its data aside and rejoins", async () => {
  const cluster = await ServerCluster.start(SILENT_LOGGER);
  onTestFinished(() => cluster.stop());
  const start = (...members: number[]) => Promise.all(members.map((at) => cluster.restart(at)));
  const flagAtC = async (): Promise<string> => (await fetch(`${cluster.urls[C]}/api/v1/kv/flag`)).text();
  const setFlag = (body: string) =>
    until(async () => (await fetch(`${cluster.urls[A]}/api/v1/kv/flag`, { method: "PUT", body })).ok, POLLING);
  await using admin = new AdminClient(cluster.urls[A]!);
  const listed = async () => (await admin.status()).members.find(({ name }) => name === "c");
  const { id, peerUrls } = (await listed())!;
  await cluster.stop();
  const snapshots = [A, B].map((at) => ({ disk: cluster.dataDirs[at]!, copy: temporaryFolder() }));
  for (const { disk, copy } of snapshots) cpSync(disk, copy, { recursive: true });

  rmSync(cluster.dataDirs[C]!, { recursive: true });
  await start(A, B);
  await setFlag("forgotten");
  await until(
    () =>
      admin
        .remove(id)
        .catch(() => undefined)
        .then(async () => (await listed()) === undefined),
    POLLING,
  );
  await start(C);
  await until(
    () =>
      admin
        .addLearner({ name: "c", peerUrls })
        .catch(() => undefined)
        .then(listed),
    POLLING,
  );
  await expect.poll(flagAtC).toContain("forgotten");
  await cluster.stop();

  for (const { disk, copy } of snapshots) {
    rmSync(disk, { recursive: true });
    cpSync(copy, disk, { recursive: true });
  }
  await start(A, B, C);
  await setFlag("kept");
  await expect.poll(flagAtC).toContain("kept");
  expect(readdirSync(cluster.dataDirs[C]!)).toContainEqual(expect.stringMatching(/^diverged-/));
});
