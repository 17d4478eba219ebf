import { expect, test } from "vitest";
import { CLUSTER_ID, NOW, runningCluster } from "../../../test/support/operator/observed.ts";
import type { DrillStatus } from "../../api/v1alpha1/cluster-status.ts";
import type { JobInfo, Observed } from "../observed.ts";
import { plan } from "../plan.ts";
import { planTask } from "../tasks.ts";
import { formatTime } from "../time.ts";
import { buildView } from "../view.ts";
import { drillJobs, drillStatus } from "./drills.ts";
import { obsoleteJob } from "./reading-jobs.ts";
import { storageHashOf } from "./search.ts";

const destination = { volume: { claimName: "nas" } };
const HOUR = 3_600_000;
const PASSED = { time: formatTime(NOW - 24 * HOUR), revision: 5, restoreSeconds: 1 };

/** Returns a cluster with a continuous backup, whose drill began just now. */
function drilled(drill: DrillStatus, job: Partial<JobInfo>): Observed {
  const { cluster, ...rest } = runningCluster({ replicas: 1, continuousBackup: { destination }, backupDrill: {} }, [1]);
  const path = `demo/continuous/${CLUSTER_ID}/`;
  const continuousBackup = { path, firstRevision: 1, storageHash: storageHashOf(destination) };
  const observed = { ...rest, cluster: { ...cluster, status: { ...cluster.status, continuousBackup, drill } } };
  const { name } = drillJobs(observed)[0]!.metadata;
  const failed = { name, uid: "drill", state: "failed", foreign: false, message: "damaged", createdAt: NOW } as const;
  return { ...observed, searchJobs: [{ ...failed, ...job }] };
}

const requestIn = (observed: Observed): string | undefined =>
  /"CONCORD_WHOLE_AFTER","value":"([^"]+)"/.exec(JSON.stringify(plan(observed, NOW).actions))?.[1];

test("a failed drill requests a full backup, and another one only after a drill has passed", () => {
  expect(requestIn(drilled(PASSED, {}))).toBeUndefined();
  const failed = drillStatus(drilled(PASSED, {}))!;
  expect(requestIn(drilled(failed, {}))).toBe(formatTime(NOW));
  expect(drillStatus(drilled(failed, { createdAt: NOW + HOUR }))?.repairTime).toBe(formatTime(NOW));
  const report = { backup: "b", clusterId: CLUSTER_ID, revision: 6, keys: 1, restoreSeconds: 1, seconds: 1 };
  const passed = drillStatus(
    drilled(failed, { state: "succeeded", message: JSON.stringify(report), createdAt: NOW + HOUR }),
  )!;
  expect([passed.fault, passed.repairTime]).toEqual([undefined, formatTime(NOW)]);
  expect(drillStatus(drilled(passed, { createdAt: NOW + 2 * HOUR }))?.repairTime).toBe(formatTime(NOW + 2 * HOUR));
});

test("a drill that has lost its pod keeps its proof, and is repeated", () => {
  const observed = drilled(PASSED, { state: "succeeded", message: "", isResultLost: true });
  expect(drillStatus(observed)).toEqual(PASSED);
  expect(obsoleteJob(observed)).toMatchObject({ uid: "drill" });
});

test("an operation requests a full backup, and ends when the shipper reports it or takes too long", () => {
  const observed = drilled(PASSED, { state: "running" });
  const spec = { clusterRef: { name: "demo" }, fullBackup: {} };
  const operation = { ...observed.cluster, uid: "full", spec, status: { startTime: formatTime(NOW) } };
  expect(requestIn({ ...observed, operations: [operation] })).toBe(formatTime(NOW));
  const progress = (timeMs: number, now: number): string => {
    const report = { fault: "", diverged: false, full: { revision: 7, timeMs } };
    const shipper = { pod: undefined, problem: "", report, lastReport: undefined };
    return planTask(buildView({ ...observed, shipper }), operation, now).type;
  };
  expect([progress(NOW - 1, NOW), progress(NOW, NOW), progress(NOW - 1, NOW + HOUR)]).toEqual([
    "step",
    "done",
    "failed",
  ]);
});
