import { describe, expect, it } from "vitest";
import { CLUSTER_ID, newCluster, NOW, runningCluster, statefulSet } from "../../../test/support/operator/observed.ts";
import type { ConcordClusterStatus } from "../../api/v1alpha1/cluster-status.ts";
import type { KubernetesObject } from "../../resources/object.ts";
import type { Observed } from "../observed.ts";
import type { ShipperInfo, ShipperPod, ShipperReport } from "./shipper-report.ts";
import { plan } from "../plan.ts";
import { conditionOf } from "../status/condition-list.ts";

type Plan = ReturnType<typeof plan>;

const SPEC = { replicas: 1, continuousBackup: { destination: { s3: { bucket: "b", prefix: "prod/" } } } };
const PATH = `prod/default/demo/continuous/${CLUSTER_ID}/`;
const PLACE = { path: PATH, storageHash: expect.any(String) as string };
const REPORT: ShipperReport = {
  clusterId: CLUSTER_ID,
  from: { revision: 5, timeMs: NOW + 1 },
  to: { revision: 90, timeMs: NOW + 61_999 },
  fault: "",
  diverged: false,
};
const POD: ShipperPod = {
  name: "demo-shipper-0",
  uid: "p",
  nodeName: "node-1",
  templateHash: "t",
  deleting: false,
  overdue: false,
  isNodeSilent: false,
};
const SHIPPER: ShipperInfo = { pod: POD, problem: "", report: REPORT, lastReport: undefined };

function observed(isReady: boolean, shipper: ShipperInfo | undefined, status: ConcordClusterStatus = {}): Observed {
  const running = runningCluster(SPEC, [1]);
  const set = { ...statefulSet(2), name: "demo-shipper", templateHash: "t", readyReplicas: isReady ? 1 : 0 };
  return {
    ...running,
    cluster: { ...running.cluster, status: { ...running.cluster.status, ...status } },
    statefulSets: [...running.statefulSets, set],
    shipper,
  };
}

const planned = (...args: Parameters<typeof observed>) => plan(observed(...args), NOW);
const conditionFor = (...args: Parameters<typeof observed>) =>
  conditionOf(planned(...args).status.conditions, "ContinuousBackup");

describe("a continuous backup", () => {
  it("reports its path and recovery window, and keeps the status stable while healthy", () => {
    const first = { ...PLACE, firstTime: "2027-01-15T08:00:01Z", firstRevision: 5 };
    const { status } = planned(true, SHIPPER);
    expect(status.continuousBackup).toEqual(first);
    const later = { ...REPORT, to: { revision: 91, timeMs: NOW + 99_000 } };
    expect(planned(true, { ...SHIPPER, report: later }, status).status.continuousBackup).toEqual(first);
    // The shipper briefly does not respond.
    expect(planned(true, undefined, status).status.continuousBackup).toEqual(first);
    expect(plan(newCluster(SPEC), NOW).status.continuousBackup).toBeUndefined();
  });

  it("reports the last point of recoverability when interrupted, even if its pod is gone", () => {
    const last = { lastTime: "2027-01-15T08:01:01Z", lastRevision: 90 };
    const silent = { ...SHIPPER, report: undefined, lastReport: REPORT };
    const { status } = planned(false, silent);
    expect(status.continuousBackup).toMatchObject(last);
    const creeping = { ...REPORT, to: { revision: 91, timeMs: NOW + 99_000 } };
    expect(planned(false, { ...SHIPPER, report: creeping }, status).status.continuousBackup).toMatchObject(last);
    expect(planned(true, SHIPPER, status).status.continuousBackup).not.toHaveProperty("lastTime");
    // This report is from before an in-place restore.
    const former = { ...REPORT, clusterId: "00000000000000ff" };
    expect(planned(true, { ...SHIPPER, report: former }).status.continuousBackup).toEqual(PLACE);
  });

  it.each<[string, Partial<ShipperInfo> | undefined]>([
    ["StatefulSet demo-shipper has no pod yet", undefined],
    ["has no pod yet: FailedCreate: no quota", { pod: undefined, problem: "FailedCreate: no quota" }],
    ["Node node-1 is not responding", { pod: { ...POD, isNodeSilent: true }, report: undefined }],
    ["Node node-1 is not responding", { pod: { ...POD, deleting: true, overdue: true }, report: undefined }],
    ['Pod demo-shipper-0 is not running: secret "s3" not found', { problem: 'secret "s3" not found' }],
    ["AccessDenied (403)", { report: { ...REPORT, fault: "AccessDenied (403)" } }],
    ["first full snapshot", {}],
  ])("reports why it is behind: %s", (message, info) => {
    const condition = conditionFor(false, info && { ...SHIPPER, ...info });
    expect(condition).toMatchObject({ status: "False", reason: "Behind" });
    expect(condition?.message).toContain(message);
  });

  it("reports a pod that cannot start, and has Kubernetes retry one that was refused", () => {
    const obstacle = { reason: "PodRefused", message: "exceeded quota" } as const;
    const refused = { ...SHIPPER, pod: undefined, obstacle, retryMinute: 7 };
    const { status, actions, events } = planned(false, refused, planned(true, SHIPPER).status);
    const condition = conditionOf(status.conditions, "ContinuousBackup");
    expect(condition).toMatchObject({ status: "False", reason: "PodRefused" });
    expect(condition?.message).toMatch(/^Pod demo-shipper-0 cannot start: exceeded quota\. .*spec\.backupPods/);
    expect(events.map(({ reason }) => reason)).toContain("ContinuousBackupBehind");
    expect(JSON.stringify(actions)).toContain('"concord.io/retry":"7"');
  });

  it("emits an Event when it falls behind, but not while it starts", () => {
    const behind = expect.objectContaining({ type: "Warning", reason: "ContinuousBackupBehind" }) as unknown;
    const { status, events } = planned(false, SHIPPER);
    expect(events).not.toContainEqual(behind);
    const shipping = planned(true, SHIPPER, status).status;
    expect(planned(false, SHIPPER, shipping).events).toContainEqual(behind);
  });

  describe("of a cluster that was rolled back", () => {
    const AHEAD = { ...REPORT, to: { revision: 1_000_000, timeMs: NOW } };
    const FOUND = { ...SHIPPER, report: { ...AHEAD, diverged: true, fault: "text for the command line" } };
    const GONE = { ...SHIPPER, pod: undefined, report: undefined };
    const reasonOf = ({ status }: Plan) => conditionOf(status.conditions, "ContinuousBackup")?.reason;
    const shipperOf = ({ actions }: Plan) =>
      actions.flatMap((action) => ("object" in action ? [action.object] : [])).find(isShipperSet);
    const isShipperSet = ({ kind, metadata }: KubernetesObject) =>
      kind === "StatefulSet" && metadata.name === "demo-shipper";

    it("is reported with both ways out, until a shipper finds nothing wrong", () => {
      const found = planned(true, FOUND);
      const condition = conditionOf(found.status.conditions, "ContinuousBackup");
      expect(condition).toMatchObject({ status: "False", reason: "Diverged" });
      for (const part of [
        `s3://b/${PATH}`,
        "revision 1000000 (2027-01-15T08:00:00Z)",
        `restore: {confirmClusterID: "${CLUSTER_ID}"}`,
        "spec.continuousBackup.destination",
      ])
        expect(condition?.message).toContain(part);
      expect(found.events.map(({ reason }) => reason)).toContain("ContinuousBackupDiverged");
      expect(shipperOf(found)).toMatchObject({ spec: { replicas: 1 } });
      expect(reasonOf(planned(false, GONE, found.status))).toBe("Diverged");
      const healthy = { ...SHIPPER, report: REPORT };
      expect(reasonOf(planned(true, healthy, found.status))).toBe("Shipping");
    });

    it("ends when the backup has another place", () => {
      const { status } = planned(false, FOUND);
      const later = observed(false, GONE, status);
      expect(reasonOf(plan(later, NOW))).toBe("Diverged");
      const spec = { ...SPEC, continuousBackup: { destination: { s3: { bucket: "other", prefix: "prod/" } } } };
      const moved = plan({ ...later, cluster: { ...later.cluster, spec } }, NOW);
      expect(reasonOf(moved)).toBe("Behind");
      expect(shipperOf(moved)).toMatchObject({ spec: { replicas: 1 } });
    });

    it("ends when a restore has given the cluster a new ID", () => {
      const { status } = planned(false, FOUND);
      const restored = observed(false, GONE, { ...status, clusterID: "00000000000000ff" });
      expect(reasonOf(plan(restored, NOW))).toBe("Behind");
    });
  });

  it("replaces a pod on an unreachable node or with an outdated template", () => {
    const removed = (isReady: boolean, changed: Partial<ShipperPod>) =>
      planned(isReady, { ...SHIPPER, pod: { ...POD, ...changed } }).actions.find(({ type }) => type === "deleteObject");
    const pod = { type: "deleteObject", kind: "Pod", uid: "p" };
    expect(removed(false, { deleting: true, overdue: true })).toMatchObject({ ...pod, force: true });
    expect(removed(false, { deleting: true })).toBeUndefined();
    expect(removed(false, { templateHash: "typo" })).toMatchObject({ ...pod, force: false });
    // The StatefulSet restarts it by itself.
    expect(removed(true, { templateHash: "typo" })).toBeUndefined();
  });
});
