import { readFileSync } from "node:fs";
import { join } from "node:path";
import { beforeEach, describe, expect, test } from "vitest";
import { connect } from "../../../node/client/connect.ts";
import type { ConcordBackupStatus } from "../../../operator/api/v1alpha1/backup.ts";
import { type BackupInfo, type BackupPlan, FINALIZER, planBackup } from "../../../operator/plan/backups/backup.ts";
import { continuousLocation } from "../../../operator/resources/shipper.ts";
import { type CommandResult, runCommand } from "../../support/command.ts";
import { FakeBucket } from "../../support/aws/fake-bucket.ts";
import { NOW } from "../../support/operator/observed.ts";
import { temporaryFolder } from "../../support/folder.ts";
import { startShipper } from "./shipper.ts";
import { closeAfterTest, memberForTest } from "../fixtures.ts";

/** Two Kubernetes clusters use the same names and share one bucket. */
const NAMES = { namespace: "default", name: "demo" } as const;
const DESTINATION = { s3: { bucket: "bucket", prefix: "prod", credentialsSecretRef: { name: "s3" } } };
/** Location of a backup in the first release. */
const FORMER_LOCATION = "s3://bucket/prod/default/demo/b1.snap.zst";

interface Cluster {
  readonly uid: string;
  readonly url: string;
  readonly clusterId: string;
}

let directory: string;
let bucket: FakeBucket;
let [east, west]: readonly Cluster[] = [];

async function start(uid: string): Promise<Cluster> {
  const { client: url } = await memberForTest(join(directory, uid), "--name=a", `--cluster-uid=${uid}`);
  await using store = await connect({ endpoints: [url] });
  await store.put("who", uid);
  // This request has no timeout, because the process may stall.
  const { clusterId } = (await (await fetch(`${url}/api/v1/status`)).json()) as { readonly clusterId: string };
  return { uid, url, clusterId };
}

beforeEach(async () => {
  directory = temporaryFolder();
  bucket = closeAfterTest(await FakeBucket.open());
  [east, west] = [await start("east"), await start("west")];
});

/** Returns the ConcordBackup `b1` as it is after its manifest was applied. */
const applied = (uid: string, status: ConcordBackupStatus = {}): BackupInfo => ({
  name: "b1",
  namespace: NAMES.namespace,
  uid,
  generation: 1,
  resourceVersion: "1",
  createdAt: NOW,
  deleting: false,
  labels: {},
  annotations: {},
  finalizers: [],
  status,
  spec: { clusterRef: { name: NAMES.name }, destination: DESTINATION },
});

const planned = ({ uid, clusterId }: Cluster, backup: BackupInfo): BackupPlan => {
  const cluster = {
    ...NAMES,
    uid,
    clusterId,
    image: "concord:1",
    tlsSecret: "tls",
    pods: {},
    members: ["demo-m1"],
    readyMembers: ["demo-m1"],
  };
  return planBackup(
    { backup, cluster, defaultImage: "concord:1", assignsUserIds: false, saving: undefined, deletion: undefined },
    NOW,
  );
};

/** Runs the command of a plan's Job. Only the addresses differ from Kubernetes. */
async function runJob({ url }: Cluster, { action }: BackupPlan): Promise<CommandResult> {
  if (action?.type !== "createJob") return { status: -1, out: "", err: "no Job" };
  const { template } = action.job["spec"] as {
    template: { spec: { containers: { command: string[]; env: { name: string; value?: string }[] }[] } };
  };
  const [{ command, env } = { command: [], env: [] }] = template.spec.containers;
  const argv = command.slice(1).filter((each) => !/^--(endpoints|cacert|cert|key|report)=/.test(each));
  const given = env.flatMap(({ name, value }) => (value === undefined ? [] : [[name, value]]));
  return runCommand(argv, { endpoints: url, env: { ...Object.fromEntries(given), ...bucket.env } });
}

async function save(cluster: Cluster, backup: BackupInfo): Promise<BackupInfo> {
  const plan = planned(cluster, backup);
  expect(await runJob(cluster, plan)).toMatchObject({ status: 0, err: "" });
  return { ...backup, status: { ...plan.status, clusterID: cluster.clusterId } };
}

const remove = (cluster: Cluster, backup: BackupInfo): Promise<CommandResult> =>
  runJob(cluster, planned(cluster, { ...backup, deleting: true, finalizers: [FINALIZER] }));

/** Identifies the cluster whose backup is at a location, or returns undefined if there is none. */
async function ownerOf(location = ""): Promise<string | undefined> {
  const { status, out } = await runCommand(["snapshot", "verify", location, "-o", "json"], { env: bucket.env });
  if (status !== 0) return undefined;
  const { clusterId } = JSON.parse(out) as { readonly clusterId: string };
  return [east, west].find((each) => each?.clusterId === clusterId)?.uid;
}

describe("backups with the same name in one bucket", () => {
  test("are all kept when a manifest is reapplied or another cluster uses the name", async () => {
    const [first, again, other] = [
      await save(east!, applied("uid-1")),
      await save(east!, applied("uid-2")),
      await save(west!, applied("uid-3")),
    ];
    expect(bucket.objects.size).toBe(3);
    const holders = async () => Promise.all([first, again, other].map(({ status }) => ownerOf(status.location)));
    expect(await holders()).toEqual(["east", "east", "west"]);
    // This repeats a Job with write-only credentials, whose first pod exited before it could report success.
    bucket.answers = (request) => (/^(GET|HEAD)/.test(request) ? [403] : undefined);
    await save(east!, again);
    bucket.answers = () => undefined;
    expect(bucket.objects.size).toBe(3);
    expect(await remove(east!, again)).toMatchObject({ status: 0 });
    expect(await holders()).toEqual(["east", undefined, "west"]);
  });

  test("can be deleted without their encryption key, which may be lost", async () => {
    const backup = await save(east!, applied("uid-1"));
    const destination = { ...DESTINATION, sealKeySecretRef: { name: "gone" } };
    expect(await remove(east!, { ...backup, spec: { ...backup.spec, destination } })).toMatchObject({ status: 0 });
    expect(bucket.objects.size).toBe(0);
  });

  test("are still found and deleted at the first release's location, but only by the cluster that owns them", async () => {
    const saveThere = (cluster: Cluster) =>
      runCommand(["snapshot", "save", FORMER_LOCATION], { endpoints: cluster.url, env: bucket.env });
    expect(await saveThere(east!)).toMatchObject({ status: 0 });
    const status = { startTime: "2026-12-17T12:00:00Z", location: FORMER_LOCATION };
    const ofEast = applied("uid-1", { ...status, clusterID: east!.clusterId });
    const ofWest = applied("uid-2", { ...status, clusterID: west!.clusterId });
    const target = join(directory, "restored");
    const restored = await runCommand(["snapshot", "restore", FORMER_LOCATION, "--data-dir", target], {
      env: bucket.env,
    });
    expect(restored).toMatchObject({ status: 0 });

    const { status: ended, err } = await remove(west!, ofWest);
    expect([ended, err]).toEqual([0, expect.stringContaining("of another cluster")]);
    expect(await ownerOf(FORMER_LOCATION)).toBe("east");
    expect(await saveThere(west!)).toMatchObject({
      status: 74,
      err: expect.stringContaining("Cannot overwrite") as string,
    });
    expect(await ownerOf(FORMER_LOCATION)).toBe("east");

    expect(await remove(east!, ofEast)).toMatchObject({ status: 0, err: "" });
    expect(bucket.objects.size).toBe(0);
  });
});

test("each cluster deletes and restores only its own continuous backup when the names are the same", async () => {
  const location = continuousLocation(DESTINATION, NAMES);
  const shippedBy = async (uid: string): Promise<string | undefined> => {
    const env = { ...bucket.env, CONCORD_SHIPPED_BY: uid };
    const { status, out } = await runCommand(["snapshot", "verify", location, "-o", "json"], { env });
    return status === 0 ? (JSON.parse(out) as { readonly clusterId: string }).clusterId : undefined;
  };
  const ship = ({ url }: Cluster, ...flags: string[]) =>
    startShipper([location, ...flags], { endpoints: url, env: bucket.env });
  const long = { interval: 300 };
  const stopEast = ship(east!);
  await expect.poll(() => shippedBy("east"), long).toBe(east!.clusterId);
  await stopEast();
  const before = [...bucket.objects.keys()];

  const stopWest = ship(west!, "--whole-every=1s", "--keep=1s");
  await using store = await connect({ endpoints: [west!.url] });
  const removed = async (): Promise<number> => {
    await store.put("k", "something new for another whole backup");
    return bucket.requests.filter((each) => /^DELETE .*\/snapshot-/.test(each)).length;
  };
  await expect.poll(removed, long).toBeGreaterThan(0);
  // A running shipper could delete files while they are being read.
  await stopWest();
  expect([...bucket.objects.keys()]).toEqual(expect.arrayContaining(before));
  // Without the shipper's name, the newest backup would be used, which belongs to the other cluster.
  expect([await shippedBy("east"), await shippedBy("west")]).toEqual([east!.clusterId, west!.clusterId]);
  expect(await shippedBy("south")).toBeUndefined();
});

test("a folder whose newest cluster began empty needs an ID, until the older data is restored", async () => {
  const location = continuousLocation(DESTINATION, NAMES);
  const snapshot = (...argv: string[]) => runCommand(["snapshot", ...argv], { env: bucket.env });
  const ship = async (url: string): Promise<void> => {
    const snapshots = (): number => [...bucket.objects.keys()].filter((key) => key.includes("/snapshot-")).length;
    const before = snapshots();
    const stop = startShipper([location], { endpoints: url, env: bucket.env });
    await expect.poll(snapshots).toBeGreaterThan(before);
    await stop();
  };
  await ship(east!.url);
  await ship(west!.url);

  const older = `${location}${east!.clusterId}/`;
  const sizes = [...bucket.objects]
    .filter(([key]) => key.includes(`/${east!.clusterId}/`))
    .map(([, data]) => data.length);
  const dataDir = `--data-dir=${join(directory, "restored")}`;
  for (const argv of [["verify"], ["restore", dataDir], ["restore", dataDir, "--to-revision=2"], ["found"]]) {
    const { status, err } = await snapshot(...argv, location);
    expect(status).toBe(74);
    expect(err).toContain(`The newest cluster, ${west!.clusterId}, began empty`);
    expect(err).toContain(`revision 2, ${sizes.reduce((sum, size) => sum + size)} bytes)`);
    expect(err).toContain(`"${older}" restores the older data`);
  }
  for (const verb of ["verify", "found"]) {
    const report = join(directory, `${verb}.json`);
    await runCommand(["snapshot", verb, location], { env: { ...bucket.env, CONCORD_FAILURE_REPORT: report } });
    expect(JSON.parse(readFileSync(report, "utf8"))).toEqual({
      message: expect.stringContaining("began empty"),
      olderData: older,
    });
  }
  expect([await ownerOf(older), await ownerOf(`${location}${west!.clusterId}/`)]).toEqual(["east", "west"]);

  // Without a revision bump, only the header of its backup shows where this cluster came from.
  expect(await snapshot("restore", older, dataDir, "--name=a", "--revision-bump=0")).toMatchObject({ status: 0 });
  const { client } = await memberForTest(join(directory, "restored"), "--name=a");
  await ship(client);
  expect(await snapshot("verify", location)).toMatchObject({ status: 0, err: "" });
});
