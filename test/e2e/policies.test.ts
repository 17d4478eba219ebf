import { afterAll, expect } from "vitest";
import { type Condition, metricsOf } from "./support/cluster.ts";
import { CommandPod } from "./support/command-pod.ts";
import { apply, get, kubectl, list, pollFor } from "./support/kubectl.ts";
import { imposePolicies, liftPolicies, MESH_LABEL, SIDECAR, TOLERATION } from "./support/policies.ts";
import { scenario, Stage, underLoad } from "./support/scenario.ts";

/** These scenarios run under a quota on limits, the restricted level, an injected sidecar and only tainted nodes. */
const NAMESPACE = "concord-e2e-policies";
const SHIPPER = "demo-shipper-0";
const [endpoint = "", accessKey = "", secretKey = "", bucket = ""] = (process.env["CONCORD_E2E_S3"] ?? "").split(" ");
const s3 = { s3: { bucket, prefix: "e2e", endpoint, credentialsSecretRef: { name: "s3" } } };

/** This configures only the members. All other pods must inherit what they need. */
const SPEC = {
  replicas: 1,
  resources: { requests: { cpu: "100m", memory: "256Mi" }, limits: { memory: "1Gi" } },
  scheduling: { tolerations: [TOLERATION] },
  podTemplate: { metadata: { labels: MESH_LABEL } },
};

let commands: CommandPod;
const stage = new Stage(NAMESPACE, async () => {
  await imposePolicies(NAMESPACE, stage.image);
  await apply({
    apiVersion: "v1",
    kind: "PersistentVolumeClaim",
    metadata: { name: "backups", namespace: NAMESPACE },
    spec: { accessModes: ["ReadWriteOnce"], resources: { requests: { storage: "1Gi" } } },
  });
  await cluster.create(SPEC);
  await cluster.waitReady();
  commands = await CommandPod.start(NAMESPACE, cluster.name, stage.image);
});
const cluster = stage.cluster();
afterAll(liftPolicies);

const backUp = (name: string, spec: object): Promise<void> =>
  apply({
    apiVersion: "concord.io/v1alpha1",
    kind: "ConcordBackup",
    metadata: { name, namespace: NAMESPACE },
    spec: { clusterRef: { name: cluster.name }, ...spec },
  });

const setSecretKey = (key: string): Promise<void> =>
  apply({
    apiVersion: "v1",
    kind: "Secret",
    metadata: { name: "s3", namespace: NAMESPACE },
    data: { AWS_ACCESS_KEY_ID: btoa(accessKey), AWS_SECRET_ACCESS_KEY: btoa(key) },
  });

async function conditionsOf(kind: string, name: string): Promise<readonly Condition[]> {
  return ((await get(NAMESPACE, kind, name))?.status?.["conditions"] ?? []) as readonly Condition[];
}

const backupBecomes = (name: string, reason: string, timeoutMs = 120_000): Promise<Condition> =>
  pollFor(`backup ${name} to be ${reason}`, timeoutMs, async () =>
    (await conditionsOf("concordbackup", name)).find((each) => each.type === "Succeeded" && each.reason === reason),
  );

/** Waits until no sidecar keeps a Job's pod running. */
const jobsEnd = (): Promise<unknown> =>
  pollFor("the pods of all Jobs to end", 60_000, async () => {
    const pods = await list(NAMESPACE, "pods", "app.kubernetes.io/name=concord-snapshot");
    return pods.every(({ status }) => status?.["phase"] === "Failed");
  });

scenario("a backup reports a quota, completes beside a sidecar, and restores", {}, async () => {
  await commands.run("put", "saved", "under policies");
  await cluster.patch({ backupPods: { resources: { limits: {} } } });
  await cluster.waitReady();
  const sinceMs = Date.now();
  await backUp("full", { destination: { volume: { claimName: "backups" } }, deletionPolicy: "Delete" });
  const { message: reported } = await backupBecomes("full", "PodRefused", 30_000);
  const reportedAfterMs = Date.now() - sinceMs;
  expect(reported).toContain("must specify limits.memory");
  expect(await kubectl("-n", NAMESPACE, "get", "cbackup", "full")).toContain("PodRefused");

  const figures = await underLoad(
    cluster,
    async () => {
      await cluster.patch({ backupPods: null });
      await backupBecomes("full", "Saved");
    },
    { pauseMs: 50 },
  );
  expect(figures.restarts).toBe(0);
  await kubectl("-n", NAMESPACE, "wait", "job/full", "--for=condition=Complete", "--timeout=60s");

  const copy = stage.cluster("copy");
  await copy.create({ ...SPEC, bootstrap: { restore: { backupRef: { name: "full" } } } });
  await copy.waitReady();
  const pod = await CommandPod.start(NAMESPACE, copy.name, stage.image);
  expect((await pod.run("get", "saved")).trim()).toBe("under policies");
  await jobsEnd();
  await kubectl("-n", NAMESPACE, "delete", "concordcluster", copy.name);
  await kubectl("-n", NAMESPACE, "delete", "concordbackup", "full", "--wait", "--timeout=60s");
  expect(await kubectl("-n", NAMESPACE, "get", "events")).not.toContain("DataNotDeleted");
  return { ...figures, reported, reportedAfterMs };
});

scenario("a continuous backup picks up corrected credentials, and restores in place", { needs: "s3" }, async () => {
  await setSecretKey("wrong");
  await cluster.patch({ continuousBackup: { destination: s3 } });
  await backUp("wrong-key", { destination: s3, backoffLimit: 0 });
  expect((await backupBecomes("wrong-key", "Failed")).message).toContain("SignatureDoesNotMatch");
  await pollFor("the shipper to report the key", 120_000, async () =>
    (await cluster.condition("ContinuousBackup"))?.message.includes("SignatureDoesNotMatch"),
  );
  const sinceMs = Date.now();
  await setSecretKey(secretKey);
  await cluster.conditionBecomes("ContinuousBackup", "True", "Shipping");
  const tookMs = Date.now() - sinceMs;
  expect(JSON.stringify((await get(NAMESPACE, "pod", SHIPPER))?.spec)).toContain(SIDECAR);

  const put = await commands.run("put", "precious", "here", "-o", "json");
  const { revision } = JSON.parse(put) as { readonly revision: number };
  await commands.run("del", "precious");
  await pollFor("the mistake to be in the backup too", 60_000, async () => {
    const [, shipped] = /^concord_ship_revision (\d+)$/m.exec(await metricsOf(NAMESPACE, SHIPPER)) ?? [];
    return Number(shipped) > revision;
  });
  const { clusterID } = await cluster.status();
  await cluster.order("undo", { restore: { toRevision: revision, confirmClusterID: clusterID } });
  await cluster.waitReady();
  const value = await pollFor("the cluster at its old address", 30_000, () => commands.run("get", "precious"));
  expect(value.trim()).toBe("here");
  await jobsEnd();
  return { tookMs };
});
