import { beforeEach, describe, expect, test } from "vitest";
import { FakeCluster } from "../support/fake-apiserver/index.ts";
import type { JsonObject, StoredObject } from "../support/fake-apiserver/json.ts";

const BACKUPS = "concord.io/concordbackups";
const JOBS = "batch/jobs";
const DESTINATION = { volume: { claimName: "nas" } };
const BACKUP = { clusterRef: { name: "demo" }, destination: DESTINATION };
const LIMITS = { backupPods: { resources: { limits: { memory: "1Gi" } } } };
const QUOTA = "failed quota: memory: must specify limits.memory";

describe("the operator under a namespace's policies", () => {
  let fake: FakeCluster;

  beforeEach(async () => {
    fake = await FakeCluster.open();
    fake.startOperator({ secretAgeMsMax: 50 });
    return () => fake.close();
  });

  const text = (resource: string, name: string): string => JSON.stringify(fake.get(resource, name) ?? {});
  const shows = (resource: string, name: string, part: string) =>
    fake.until(`${name} to show ${part}`, () => text(resource, name).includes(part));

  /** Keeps the pods of Jobs from being created unless they have limits. */
  function requireLimits(): void {
    const lacksLimits = (job: StoredObject): boolean => !JSON.stringify(job["spec"]).includes('"limits"');
    fake.kubelet.holdsJob = lacksLimits;
    fake.server.storage.onEvent(({ type, resource, object }) => {
      if (type !== "ADDED" || resource !== JOBS || !lacksLimits(object)) return;
      const { name, uid } = object.metadata;
      const message = `Error creating: pods "${name}-0-x7k2p" is forbidden: ${QUOTA}`;
      const event = { involvedObject: { uid }, type: "Warning", reason: "FailedCreate", message };
      queueMicrotask(() => fake.create("/events", uid, { apiVersion: "v1", kind: "Event", ...event }));
    });
  }

  test("a backup and a restore report a quota, and proceed once the cluster meets it", async () => {
    requireLimits();
    fake.createCluster("demo", { replicas: 1 });
    await fake.ready();
    fake.createCustom("ConcordBackup", "b", { spec: { ...BACKUP, deletionPolicy: "Delete" } });
    const source = { destination: DESTINATION, path: "1.snapshot" };
    fake.createCluster("copy", { replicas: 1, bootstrap: { restore: source } });
    await shows(BACKUPS, "b", '"reason":"PodRefused"');
    expect(text(BACKUPS, "b")).toContain(`Job b cannot start: the pod is forbidden: ${QUOTA}. Change the quota`);
    await fake.until("the restore to report it", () => fake.condition("copy", "Ready")?.reason === "PodRefused");
    expect(fake.condition("copy", "Ready")?.message).toContain("spec.backupPods");

    for (const name of ["demo", "copy"]) fake.patchCluster(name, { spec: LIMITS });
    await shows(BACKUPS, "b", '"reason":"Saved"');
    await fake.ready("copy");

    // The deletion has the same settings, although the cluster is gone.
    fake.delete("concord.io/concordclusters", "demo");
    fake.kubelet.holdsJob = () => true;
    fake.delete(BACKUPS, "b");
    await shows(JOBS, "b-delete", '"limits":{"memory":"1Gi"}');
  });

  test.for(["backup", "restore"])("a check that has not finished gives way to a %s that lacks room", async (kind) => {
    fake.createCluster("demo", { replicas: 1, bootstrap: { recover: { destinations: [{ s3: { bucket: "b" } }] } } });
    await fake.ready();
    await fake.until("the first check", () => fake.condition("demo", "Recoverable")?.reason === "NoBackupYet");
    fake.kubelet.holdsJob = () => true;
    const readingJobs = () => (fake.get("concord.io/concordclusters", "demo")?.["status"] as JsonObject)["readingJobs"];
    await fake.until("one check", () => (readingJobs() as string[] | undefined)?.length === 1);
    const [check = ""] = readingJobs() as string[];
    const { uid } = fake.get(JOBS, check)!.metadata;
    fake.delete(JOBS, check);
    await fake.until("the next check", () => (fake.get(JOBS, check)?.metadata.uid ?? uid) !== uid);

    requireLimits();
    const confirmClusterID = fake.members.clusters[0]!.id;
    if (kind === "backup") fake.createCustom("ConcordBackup", "b", { spec: BACKUP });
    else fake.createOperation("back", { restore: { destination: DESTINATION, path: "1.snapshot", confirmClusterID } });
    await fake.until("the check to go", () => fake.get(JOBS, check) === undefined);
    expect(fake.condition("demo", "Recoverable")?.reason).toBe("NoBackupYet");
  });

  test("a Job that the API server rejects is reported, and created once the cluster meets the policy", async () => {
    fake.createCluster("demo", { replicas: 1 });
    await fake.ready();
    const denial = { type: "answer", status: 403, message: "the label team is required" } as const;
    // The policy stays in force, because a request without the label can still arrive after the cluster has changed.
    fake.server.faults = ({ method, path }, body) =>
      method === "POST" && path.endsWith("/jobs") && !body.includes('"team":') ? denial : undefined;
    fake.createCustom("ConcordBackup", "b", { spec: BACKUP });
    const confirmClusterID = fake.members.clusters[0]!.id;
    fake.createOperation("back", { restore: { destination: DESTINATION, path: "1.snapshot", confirmClusterID } });
    await shows(BACKUPS, "b", "Job b cannot start: the label team is required");
    await fake.until("the operation to report it", () => fake.outcomeOf("back") === "Unknown JobRefused");
    expect(fake.isReady("demo")).toBe(true);

    fake.kubelet.holdsJob = () => true;
    fake.patchCluster("demo", { spec: { backupPods: { labels: { team: "shop" } } } });
    await fake.until("the operation to run", () => fake.outcomeOf("back") === "Unknown Running");
    // Any change of the backup spares the test its next retry.
    fake.server.storage.patch(
      { resource: BACKUPS, namespace: "default", name: "b" },
      { metadata: { labels: { a: "b" } } },
    );
    await shows(JOBS, "b", '"team":"shop"');
  });

  test("a Job retries and completes although a sidecar never exits", async () => {
    fake.kubelet.holdsJob = () => true;
    fake.createCluster("demo", { replicas: 1 });
    await fake.ready();
    fake.createCustom("ConcordBackup", "b", { spec: BACKUP });
    await shows(JOBS, "b", "Indexed");
    const { uid, labels } = fake.get(JOBS, "b")!.metadata;
    const attempt = (name: string, terminated: JsonObject): void => {
      const metadata = {
        labels: { ...(labels as JsonObject), "batch.kubernetes.io/job-name": "b" },
        ownerReferences: [{ apiVersion: "batch/v1", kind: "Job", name: "b", uid, controller: true }],
      };
      fake.create("/pods", name, { apiVersion: "v1", kind: "Pod", metadata, spec: {} });
      const containerStatuses = [
        { name: "proxy", state: { running: {} } },
        { name: "snapshot", state: { terminated } },
      ];
      const status = { phase: "Running", containerStatuses };
      fake.server.storage.patch({ resource: "/pods", namespace: "default", name }, { status }, { status: true });
    };
    attempt("b-0-first", { exitCode: 1, message: "the volume is full" });
    await shows("/pods", "b-0-first", '"activeDeadlineSeconds":1');
    expect(fake.get(JOBS, "b")?.["spec"]).toMatchObject({ completions: 1 });

    const saved = { file: "f", bytes: 1, sha256: "ab", clusterId: fake.members.clusters[0]!.id, revision: 9 };
    attempt("b-0-second", { exitCode: 0, message: JSON.stringify(saved) });
    await shows(JOBS, "b", '"completions":0,"parallelism":0');
    fake.server.storage.delete({ resource: "/pods", namespace: "default", name: "b-0-second" }, {}, false);
    await shows(BACKUPS, "b", "Saved revision 9");
  });

  test("the shipper restarts when its Secrets change, but not when one is deleted", async () => {
    const secret = (name: string) => ({ resource: "/secrets", namespace: "default", name });
    for (const name of ["keys", "ca"]) fake.create("/secrets", name, { apiVersion: "v1", kind: "Secret", data: {} });
    const s3 = { bucket: "backups", credentialsSecretRef: { name: "keys" }, caSecretRef: { name: "ca" } };
    fake.createCluster("demo", { replicas: 1, continuousBackup: { destination: { s3 } } });
    await shows("apps/statefulsets", "demo-shipper", "concord.io/secrets-version");
    const template = (): string => JSON.stringify(fake.get("apps/statefulsets", "demo-shipper")?.["spec"]);
    const versionOf = (): string | undefined => /secrets-version":"(\w+)"/.exec(template())?.[1];
    // A changed spec starts a reconcile at once, and shows when it has been applied.
    const reconciled = async (wholePeriodSeconds: number): Promise<string | undefined> => {
      fake.patchCluster("demo", { spec: { continuousBackup: { wholePeriodSeconds } } });
      await fake.until("the new period", () => template().includes(`--whole-every=${wholePeriodSeconds}s`));
      return versionOf();
    };
    let period = 300;
    for (const name of ["keys", "ca"]) {
      const before = versionOf();
      fake.server.storage.patch(secret(name), { data: { key: "bmV3" } });
      await expect.poll(() => reconciled(++period)).not.toBe(before);
    }
    const [before, requests] = [versionOf(), fake.server.requests.length];
    fake.server.storage.delete(secret("keys"));
    const wasRead = () => fake.server.requests.slice(requests).some(({ path }) => path.endsWith("/secrets/keys"));
    while (!wasRead()) await reconciled(++period);
    expect(await reconciled(++period)).toBe(before);
  });

  test("commonLabels are on every object of the cluster", async () => {
    fake.createCluster("demo", { commonLabels: { team: "shop" }, continuousBackup: { destination: DESTINATION } });
    await fake.ready();
    await shows("/pods", "demo-shipper-0", "shipper");
    const kinds = ["/pods", "/secrets", "/services", "/configmaps", "/serviceaccounts", "/persistentvolumeclaims"];
    for (const kind of [...kinds, "apps/statefulsets", "policy/poddisruptionbudgets"]) {
      const labels = fake.server.storage.list(kind).map(({ metadata }) => (metadata["labels"] as JsonObject)["team"]);
      expect(new Set(labels), kind).toEqual(new Set(["shop"]));
    }
  });
});
