import { describe, expect, it } from "vitest";
import { CLUSTER, CLUSTER_ID, NOW } from "../../../test/support/operator/observed.ts";
import { ANNOTATION, LABEL } from "../../resources/labels.ts";
import { type BackupInfo, type BackupPlan, FINALIZER, type ObservedBackup, planBackup } from "./backup.ts";
import { conditionOf } from "../status/condition-list.ts";
import { recordOf } from "./backup-record.ts";

const NAME = "hourly-100";
const PATH = `default/demo/${CLUSTER_ID}/${NAME}.first.snap.zst`;
const RUNNING = {
  ...CLUSTER,
  image: "i",
  clusterId: CLUSTER_ID,
  members: ["demo-m1"],
  readyMembers: ["demo-m1"],
  tlsSecret: "tls",
  pods: {},
};
const NEW: BackupInfo = {
  name: NAME,
  namespace: "default",
  uid: "first",
  generation: 1,
  resourceVersion: "1",
  createdAt: NOW,
  deleting: false,
  labels: {},
  annotations: {},
  finalizers: [],
  spec: { clusterRef: { name: "demo" }, destination: { s3: { bucket: "backups" } } },
  status: {},
};

function planned(backup: BackupInfo, parts: Partial<ObservedBackup> = {}): BackupPlan {
  const settings = { defaultImage: "i", assignsUserIds: false };
  return planBackup({ backup, cluster: RUNNING, saving: undefined, deletion: undefined, ...settings, ...parts }, NOW);
}

/** Returns the object after a reconcile has written its status and its record. */
function after(backup: BackupInfo, parts: Partial<ObservedBackup> = {}): BackupInfo {
  const next = { ...backup, status: planned(backup, parts).status };
  return { ...next, annotations: { ...next.annotations, [ANNOTATION.backupRecord]: JSON.stringify(recordOf(next)) } };
}

const job = (state: "succeeded" | "failed", message: string): Partial<ObservedBackup> => ({
  saving: { name: NAME, uid: "job", foreign: false, state, message },
});
const running = after(NEW);
const report = { file: "x", bytes: 400, sha256: "ab", clusterId: CLUSTER_ID, revision: 7 };
const saved = after(running, job("succeeded", JSON.stringify(report)));
const copyOf = (backup: BackupInfo, parts: Partial<BackupInfo> = {}): BackupInfo => ({
  ...backup,
  uid: `copy-of-${backup.uid}`,
  status: {},
  ...parts,
});
const lastApplied = { "kubectl.kubernetes.io/last-applied-configuration": JSON.stringify({ status: saved.status }) };
const reasonOf = ({ status, action }: BackupPlan): string =>
  `${conditionOf(status.conditions, "Succeeded")?.reason}, ${action?.type ?? "no action"}`;

describe("a restored backup", () => {
  it.each([
    ["its record", copyOf(saved)],
    ["a second restore", copyOf(after(copyOf(saved)))],
    ["the applied YAML of a release without records", copyOf(NEW, { annotations: lastApplied })],
    ["a status that was restored too", copyOf(NEW, { status: saved.status })],
    ["its record, if only the status was lost", { ...saved, status: {} }],
  ])("gets its file and result from %s", (_, copy) => {
    for (const each of [copy, after(copy)]) {
      const { status, action } = planned(each);
      // The pod settings are not recorded, because a copy has no use for them without its cluster.
      expect([{ ...status, pods: {} }, action]).toEqual([saved.status, undefined]);
      expect(recordOf(each)).toMatchObject({ uid: "first", path: PATH });
    }
  });

  it("takes no backup if its original had not succeeded", () => {
    const interrupted = planned(copyOf(running));
    expect(reasonOf(interrupted)).toBe("Interrupted, no action");
    expect(conditionOf(interrupted.status.conditions, "Succeeded")?.message).toContain(`restore.path "${PATH}"`);
    expect(reasonOf(planned(copyOf(after(NEW, { cluster: undefined }))))).toBe("Interrupted, no action");
    expect(reasonOf(planned(copyOf(after(running, job("failed", "403")))))).toBe("Failed, no action");
  });

  const scheduled = { labels: { [LABEL.schedule]: "hourly" } };
  const record = (text: string) => ({ annotations: { [ANNOTATION.backupRecord]: text } });

  it.each<[string, Partial<BackupInfo>, Partial<ObservedBackup>]>([
    ["Velero's label", { labels: { "velero.io/restore-name": "r" } }, {}],
    ["a schedule that is gone", scheduled, {}],
    ["a schedule that did not create it", scheduled, { schedule: { uid: "s", backups: [] } }],
    [
      "its own cluster, which waits for it",
      {},
      { cluster: { ...RUNNING, members: [], readyMembers: [], awaitedBackup: NAME } },
    ],
    ["a damaged record", record("{"), {}],
    ["a record that names another backup's file", record(JSON.stringify({ ...recordOf(saved), path: "x.zst" })), {}],
  ])("without a file is recognized by %s, and gives the next step", (_, backup, parts) => {
    const copy = copyOf(NEW, backup);
    const plan = planned(copy, parts);
    expect(reasonOf(plan)).toBe("FileUnknown, no action");
    expect(plan.events[0]?.message).toContain("restore.destination and restore.path");
    expect(reasonOf(planned(after(copy, parts)))).toBe("FileUnknown, no action");
    expect(reasonOf(planned({ ...after(copy, parts), annotations: saved.annotations }))).toBe("Saved, no action");
  });

  it.each<[string, BackupInfo, Partial<ObservedBackup>]>([
    [
      "saved YAML under a new name",
      copyOf(saved, { name: "new", annotations: { ...saved.annotations, ...lastApplied } }),
      {},
    ],
    [
      "the run of a schedule",
      { ...NEW, ...scheduled, annotations: { [ANNOTATION.scheduleUid]: "s" } },
      { schedule: { uid: "s", backups: [] } },
    ],
    ["a run that an older operator created", { ...NEW, ...scheduled }, { schedule: { uid: "s", backups: [NAME] } }],
  ])("is not confused with %s", (_, backup, parts) => {
    expect(reasonOf(planned(backup, parts))).toBe("Running, createJob");
  });

  it("keeps its file when retention drops it, even in a namespace with the original's name", () => {
    const copy = after(copyOf(saved, { namespace: "default" }));
    const annotations = { ...copy.annotations, [ANNOTATION.expired]: copy.uid };
    expect(planned({ ...copy, annotations, deleting: true, finalizers: [FINALIZER] })).toMatchObject({
      action: { type: "setFinalizer", present: false },
      events: [{ reason: "DataKept", message: expect.stringContaining(PATH) as string }],
    });
  });
});
