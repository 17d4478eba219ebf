import type { JobInfo } from "../observed.ts";
import { describe, expect, it } from "vitest";
import { CLUSTER, CLUSTER_ID, NOW } from "../../../test/support/operator/observed.ts";
import type { ConcordBackupSpec, ConcordBackupStatus } from "../../api/v1alpha1/backup.ts";
import { settingsHash } from "../../resources/backup-pod.ts";
import { type BackupInfo, FINALIZER, type ObservedBackup, planBackup } from "./backup.ts";
import { conditionOf } from "../status/condition-list.ts";

const S3 = { bucket: "backups", prefix: "prod", credentialsSecretRef: { name: "s3" } };
const SPEC: ConcordBackupSpec = { clusterRef: { name: "demo" }, destination: { s3: S3 } };
/** The first release's locations had only names, without a cluster ID or UID. */
const FORMER_LOCATION = "s3://backups/prod/default/demo/b1.snap.zst";
const RESULT = { file: "x", bytes: 400, sha256: "ab", clusterId: "00000000000000aa", revision: 7 };

function observed(parts: {
  readonly spec?: Partial<ConcordBackupSpec>;
  readonly status?: ConcordBackupStatus;
  readonly backup?: Partial<BackupInfo>;
  readonly saving?: Partial<JobInfo>;
  readonly deletion?: Partial<JobInfo>;
  readonly cluster?: undefined;
  readonly readyMembers?: readonly string[];
}): ObservedBackup {
  const job = (info: Partial<JobInfo> | undefined): JobInfo | undefined =>
    info && { name: "b1", uid: "job", state: "running", foreign: false, message: "", ...info };
  return {
    backup: {
      name: "b1",
      namespace: "default",
      uid: "b-uid",
      generation: 1,
      resourceVersion: "1",
      createdAt: NOW,
      deleting: false,
      labels: {},
      annotations: {},
      finalizers: [],
      spec: { ...SPEC, ...parts.spec },
      status: parts.status ?? {},
      ...parts.backup,
    },
    cluster:
      "cluster" in parts
        ? undefined
        : {
            ...CLUSTER,
            image: "concord:1",
            clusterId: CLUSTER_ID,
            members: ["demo-m1", "demo-m2"],
            readyMembers: parts.readyMembers ?? ["demo-m1", "demo-m2"],
            tlsSecret: "demo-backup-tls",
            pods: {},
          },
    defaultImage: "concord:operator",
    assignsUserIds: false,
    saving: job(parts.saving),
    deletion: job(parts.deletion),
  };
}

const succeeded = (status: ConcordBackupStatus): string => {
  const { status: value, reason } = conditionOf(status.conditions, "Succeeded")!;
  return `${value} ${reason}`;
};

describe("a backup", () => {
  it("is taken by a Job that has the members' addresses and the location", () => {
    const { action, status } = planBackup(observed({}), NOW);
    const location = `s3://backups/prod/default/demo/${CLUSTER_ID}/b1.b-uid.snap.zst`;
    expect(status).toMatchObject({ location, startTime: "2027-01-15T08:00:00Z" });
    expect(succeeded(status)).toBe("Unknown Running");
    const text = JSON.stringify(action);
    expect(text).toContain(`"save","${location}"`);
    expect(text).toContain("https://demo-m1-0.demo-peers.default.svc:2379,https://demo-m2-0.");
    expect(text).toContain('"secretKeyRef":{"name":"s3","key":"AWS_SECRET_ACCESS_KEY"}');
    expect(text).toContain('"secretName":"demo-backup-tls"');
  });

  it("is never taken from a member that is cut off", () => {
    const text = JSON.stringify(planBackup(observed({ readyMembers: ["demo-m2"] }), NOW).action);
    expect(text).toContain('"--endpoints=https://demo-m2-0.demo-peers.default.svc:2379"');
  });

  it("waits without a quorum, and becomes unhealthy", () => {
    const { action, status } = planBackup(observed({ readyMembers: [] }), NOW);
    expect([action, succeeded(status)]).toEqual([undefined, "Unknown ClusterNotReady"]);
    const later = planBackup(observed({ readyMembers: [], status }), NOW + 60_000).status;
    expect(conditionOf(later.conditions, "Healthy")?.status).toBe("False");
    expect(planBackup(observed({ status: later }), NOW + 60_000).action?.type).toBe("createJob");
  });

  it("keeps the reason why its Job could not start when the deadline passes", () => {
    const blocked = observed({});
    const saving = {
      obstacle: { reason: "Unschedulable", message: "untolerated taint" } as const,
      settingsHash: settingsHash({ ...blocked.cluster!, assignsUserIds: false }),
    };
    const { status } = planBackup(observed({ saving }), NOW);
    expect(succeeded(status)).toBe("Unknown Unschedulable");
    const late = planBackup(observed({ status, saving: { state: "failed", message: "Deadline exceeded" } }), NOW);
    expect(late.events[0]?.message).toContain("Deadline exceeded. Job b1 cannot start: untolerated taint");
  });

  it("uses a ServiceAccount's identity if there is no credentials Secret", () => {
    const destination = { s3: { bucket: "backups", serviceAccountName: "backup-writer" } };
    const text = JSON.stringify(planBackup(observed({ spec: { destination } }), NOW).action);
    expect(text).toContain('"serviceAccountName":"backup-writer"');
    expect(text).not.toContain("AWS_ACCESS_KEY_ID");
  });

  it("is written to a mounted volume", () => {
    const { action, status } = planBackup(observed({ spec: { destination: { volume: { claimName: "nas" } } } }), NOW);
    expect(status.location).toBe(`/backups/demo.${CLUSTER_ID}.b1.b-uid.snap.zst`);
    expect(JSON.stringify(action)).toContain('"persistentVolumeClaim":{"claimName":"nas"}');
  });

  it("is retried at its own location, never at one that others may share", () => {
    const again = (location: string) => planBackup(observed({ status: { location } }), NOW).status.location;
    const own = "s3://backups/prod/default/demo/00000000000000bb/b1.b-uid.snap.zst";
    expect(again(own)).toBe(own);
    expect(again(FORMER_LOCATION)).toBe(own.replace("00000000000000bb", CLUSTER_ID));
    const ofAnother = observed({ status: { location: own.replace("b-uid", "another") } });
    expect(planBackup(ofAnother, NOW).action).toBeUndefined();
  });

  it("waits for the Job of a just-deleted backup with the same name", () => {
    const { action, status, requeueAfterMs } = planBackup(
      observed({ saving: { state: "failed", foreign: true } }),
      NOW,
    );
    expect([action, succeeded(status)]).toEqual([undefined, "Unknown JobExists"]);
    expect(requeueAfterMs).toBeGreaterThan(0);
  });

  it("waits for its cluster", () => {
    const { action, status, requeueAfterMs } = planBackup(observed({ cluster: undefined }), NOW);
    expect(action).toBeUndefined();
    expect(succeeded(status)).toBe("Unknown ClusterNotFound");
    expect(requeueAfterMs).toBeGreaterThan(0);
  });

  it("reports why its Job does not start", () => {
    const { status } = planBackup(observed({ saving: { message: 'secret "s3" not found' } }), NOW);
    expect(conditionOf(status.conditions, "Succeeded")?.message).toBe('secret "s3" not found');
  });

  it("records its result, and is not changed afterwards", () => {
    const done = planBackup(observed({ saving: { state: "succeeded", message: JSON.stringify(RESULT) } }), NOW);
    expect(done.status).toMatchObject({ sizeBytes: 400, sha256: "ab", clusterID: RESULT.clusterId, revision: 7 });
    expect(succeeded(done.status)).toBe("True Saved");
    expect(conditionOf(done.status.conditions, "Ready")?.status).toBe("True");
    const later = planBackup(observed({ status: done.status }), NOW + 60_000);
    expect(later).toEqual({ status: done.status, action: undefined, requeueAfterMs: undefined, events: [] });
  });

  it.each([
    ["its Job fails", { state: "failed", message: "Failed: NoSuchBucket" }],
    ["its Job ends without a result", { state: "succeeded", message: "" }],
  ] as const)("fails when %s", (_, saving) => {
    const { status, events } = planBackup(observed({ saving }), NOW);
    expect(succeeded(status)).toBe("False Failed");
    expect(conditionOf(status.conditions, "Stalled")?.status).toBe("True");
    expect(events).toMatchObject([{ type: "Warning", reason: "BackupFailed" }]);
  });
});

describe("the data of a backup", () => {
  const spec = { deletionPolicy: "Delete" } as const;
  const began = { startTime: "2027-01-15T08:00:00Z", location: "s3://backups/b1.b-uid" };
  const deleting = { deleting: true, finalizers: ["other", FINALIZER] };

  it("is protected by a finalizer before anything is written", () => {
    expect(planBackup(observed({ spec }), NOW).action).toEqual({ type: "setFinalizer", present: true });
  });

  it("is deleted by a Job, even if the cluster is gone", () => {
    const { action } = planBackup(observed({ spec, status: began, backup: deleting, cluster: undefined }), NOW);
    expect(JSON.stringify(action)).toContain('"delete","s3://backups/b1.b-uid"');
    expect(JSON.stringify(action)).toContain("concord:operator");
  });

  it("is deleted from a shared location only if it belongs to the same cluster", () => {
    const former = { ...began, location: FORMER_LOCATION };
    const next = (status: ConcordBackupStatus) =>
      JSON.stringify(planBackup(observed({ spec, status, backup: deleting }), NOW).action);
    expect(next({ ...former, clusterID: CLUSTER_ID })).toContain(
      `{"name":"CONCORD_CLUSTER_ID","value":"${CLUSTER_ID}"}`,
    );
    // The attempt failed, so any data at this location belongs to another cluster.
    expect(next(former)).toContain("setFinalizer");
  });

  it.each([
    ["it was deleted", { status: began, deletion: { state: "succeeded" } }, 0],
    ["it cannot be deleted, which is reported", { status: began, deletion: { state: "failed", message: "403" } }, 1],
    ["there never was any", {}, 0],
  ] as const)("no longer blocks deletion when %s", (_, parts, events) => {
    const plan = planBackup(observed({ spec, backup: deleting, ...parts }), NOW);
    expect(plan.action).toEqual({ type: "setFinalizer", present: false });
    expect(plan.events).toHaveLength(events);
  });
});
