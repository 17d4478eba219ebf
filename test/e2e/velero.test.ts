import { randomBytes } from "node:crypto";
import { expect } from "vitest";
import { serveGit } from "./support/git-server.ts";
import { awaitHealthy, awaitStatus, commitClusters, NAMESPACE, plainKubectl } from "./support/gitops.ts";
import { apply, type KubeObject, kubectl, list } from "./support/kubectl.ts";
import {
  BACKUP_LAG_MS,
  cluster,
  credentials,
  deleteNamespaces,
  lostWrites,
  startClient,
  timed,
  writeUntil,
} from "./support/orders.ts";
import { scenario } from "./support/scenario.ts";

/** Runs a Backup or a Restore, which must complete without an error. */
async function runVelero(kind: "Backup" | "Restore", name: string, spec: object): Promise<void> {
  const object = { apiVersion: "velero.io/v1", kind, metadata: { name, namespace: "velero" }, spec };
  await apply(object);
  let result = {};
  await awaitStatus<{ readonly completionTimestamp?: string }>(object as KubeObject, (status) => {
    result = status;
    return status.completionTimestamp !== undefined;
  });
  expect(result).toMatchObject({ phase: "Completed" });
}

const patchVolumes = (volumes: readonly string[], persistentVolumeReclaimPolicy: string) =>
  kubectl("patch", "pv", ...volumes, "-p", JSON.stringify({ spec: { persistentVolumeReclaimPolicy } }));

/** Velero provisions new disks for the PVCs, and starts the members on them. */
async function restoreBackup(): Promise<void> {
  const { message } = await cluster.conditionBecomes("Healthy", "False", "FoundOnce");
  const confirmClusterID = /restore.confirmClusterID: "(\w+)"/.exec(message)?.[1];
  await cluster.order("restore", { restore: { confirmClusterID } });
}

/** The operator does not take over the certificates of a cluster whose other objects may still be restored. */
async function deleteLeftovers(): Promise<void> {
  const { message } = await cluster.conditionBecomes("Healthy", "False", "OwnObjectsOnly");
  await kubectl(.../kubectl (.*)$/.exec(message)![1]!.split(" "));
}

const RESTORES = [
  { what: "the namespace on the disks that were left", keepsDisks: true, spec: {} },
  { what: "the namespace without its disks", keepsDisks: false, followAdvice: restoreBackup, spec: {} },
  {
    what: "only the custom resources and Secrets",
    keepsDisks: false,
    followAdvice: deleteLeftovers,
    hasNewCa: true,
    spec: {
      includedResources: ["secrets", "concordclusters", "concordusers", "concordbackupschedules", "concordbackups"],
    },
  },
];

for (const { what, keepsDisks, followAdvice, hasNewCa = false, spec } of RESTORES) {
  scenario(`the example recovers when Velero restores ${what}`, { needs: ["s3", "velero"] }, async () => {
    await deleteNamespaces({ wait: true });
    await using git = await serveGit();
    await commitClusters(git);
    await using tool = await plainKubectl(git);
    try {
      await tool.sync();
      await cluster.order("once", { transferLeader: {} });
      const [kept, { clusterID }] = [await credentials(), await cluster.status()];
      const client = await startClient(kept);
      const volumes = (await list(NAMESPACE, "pvc")).map((claim) => String(claim.spec?.["volumeName"]));
      if (keepsDisks) await patchVolumes(volumes, "Retain");
      const backupName = `e2e-${randomBytes(4).toString("hex")}`;
      const written = await writeUntil(client, async () => {
        await runVelero("Backup", backupName, { includedNamespaces: [NAMESPACE], snapshotVolumes: false });
        await kubectl("delete", "namespace", NAMESPACE);
      });
      // A lost Kubernetes cluster has no PersistentVolumes either.
      await kubectl("delete", "pv", ...volumes, "--ignore-not-found");

      let lost: number[] = [];
      const tookMs = await timed(async () => {
        await runVelero("Restore", backupName, { backupName, ...spec });
        await followAdvice?.();
        await awaitHealthy();
        const reader = hasNewCa ? await client.stop().then(async () => startClient(await credentials())) : client;
        lost = await lostWrites(reader, written);
      });
      if (keepsDisks) await patchVolumes(volumes, "Delete");
      expect(lost.filter((beforeMs) => keepsDisks || beforeMs > BACKUP_LAG_MS)).toEqual([]);
      expect((await cluster.status()).clusterID === clusterID).toBe(keepsDisks);
      const operations = await list(NAMESPACE, "concordoperations");
      expect(operations.filter(({ status }) => status?.["leader"] !== undefined)).toEqual([]);
      return { writes: written.size, lostWrites: lost.length, tookMs };
    } finally {
      await deleteNamespaces({ wait: false });
    }
  });
}
