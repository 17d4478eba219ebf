import type { ContinuousBackupStatus } from "../../api/v1alpha1/cluster-status.ts";
import type { ConditionValue } from "../../api/v1alpha1/conditions.ts";
import { podName, shipperName } from "../../resources/names.ts";
import { compact } from "../../resources/object.ts";
import { continuousPath } from "../../resources/shipper.ts";
import type { DeleteObjectAction } from "../actions.ts";
import type { StatefulSetInfo } from "../observed.ts";
import type { ShipperReport } from "./shipper-report.ts";
import { formatTime } from "../time.ts";
import type { View } from "../view.ts";
import { divergenceMessage, divergenceOf } from "./diverged-backup.ts";
import { obstacleText } from "./obstacle.ts";
import { storageHashOf } from "./search.ts";

/** Polling interval while the backup is unhealthy. */
const POLL_MS = 10_000;

/** Reports whether every write reaches the destination. A lagging backup does not affect the Ready condition. */
export function backupCondition(view: View): ConditionValue {
  const { cluster } = view.observed;
  if (cluster.spec.continuousBackup === undefined) return { status: "False", reason: "NotWanted", message: "" };
  const divergence = divergenceMessage(view);
  if (divergence !== undefined) return { status: "False", reason: "Diverged", message: divergence };
  if (view.hibernating) return { status: "False", reason: "Hibernated", message: "The members are stopped" };
  if (isShipping(view)) return { status: "True", reason: "Shipping", message: "" };
  const { obstacle } = view.observed.shipper ?? {};
  return obstacle === undefined
    ? { status: "False", reason: "Behind", message: lagReason(view) }
    : {
        status: "False",
        reason: obstacle.reason,
        message: obstacleText(`Pod ${podName(shipperName(cluster))}`, obstacle),
      };
}

const statefulSetOf = ({ observed: { cluster, statefulSets } }: View): StatefulSetInfo | undefined =>
  statefulSets.find(({ name }) => name === shipperName(cluster));

const isShipping = (view: View): boolean => (statefulSetOf(view)?.readyReplicas ?? 0) > 0;

function hasCurrentPod(view: View): boolean {
  const { cluster, shipper } = view.observed;
  const isApplied = cluster.status.observedGeneration === cluster.generation;
  return isApplied && shipper?.pod !== undefined && shipper.pod.templateHash === statefulSetOf(view)?.templateHash;
}

function lagReason(view: View): string {
  const { cluster, shipper } = view.observed;
  if (!view.bootstrapped) return "The backup starts after the cluster is bootstrapped";
  const { pod, report, problem = "" } = shipper ?? {};
  if (pod === undefined)
    return `StatefulSet ${shipperName(cluster)} has no pod yet${problem === "" ? "" : `: ${problem}`}`;
  const { name, nodeName = "" } = pod;
  if (pod.isNodeSilent || pod.overdue)
    return `Node ${nodeName} is not responding: pod ${name} will start on another node within two minutes`;
  if (pod.deleting) return `Pod ${name} is being replaced`;
  if (problem !== "") return `Pod ${name} is not running: ${problem}`;
  if (report === undefined) return `Pod ${name} on node ${nodeName} is not responding yet`;
  return report.fault === ""
    ? "The backup is taking its first full snapshot or catching up on missed writes"
    : report.fault;
}

/**
 * Reports the path and recovery window of the backup. To keep the status stable, the last point of recoverability is
 * reported only while the backup is interrupted.
 */
export function continuousBackupStatus(view: View): ContinuousBackupStatus | undefined {
  const { cluster, shipper } = view.observed;
  const { continuousBackup } = cluster.spec;
  if (continuousBackup === undefined || view.clusterId === undefined || !view.bootstrapped) return undefined;
  const path = `${continuousPath(continuousBackup.destination, cluster)}${view.clusterId}/`;
  const storageHash = storageHashOf(continuousBackup.destination);
  const previous = cluster.status.continuousBackup;
  const isMoved = (previous?.storageHash ?? storageHash) !== storageHash;
  const ownOf = (report: ShipperReport | undefined) => (report?.clusterId === view.clusterId ? report : undefined);
  // The window of the previous destination says nothing about the new one.
  if (isMoved && !(hasCurrentPod(view) && ownOf(shipper?.report)?.to !== undefined))
    return compact({ path, storageHash: previous?.storageHash }) as ContinuousBackupStatus;
  const before = previous?.path === path ? previous : undefined;
  const { from, to } = ownOf(shipper?.report) ?? ownOf(shipper?.lastReport) ?? {};
  // Round up to a full second, so that the reported time is certain to be recoverable.
  const first = from && { firstTime: formatTime(from.timeMs + 999), firstRevision: from.revision };
  const last = to && { lastTime: formatTime(to.timeMs), lastRevision: to.revision };
  const { firstTime, firstRevision, lastTime, lastRevision } = before ?? {};
  const isInterrupted = !isShipping(view) && (from ?? firstTime) !== undefined;
  return compact({
    path,
    storageHash,
    diverged: divergenceOf(view),
    ...(first ?? { firstTime, firstRevision }),
    // While shipping is interrupted, the status shows the last recoverable point. The first value shown is kept,
    // because the shipper's value may still advance slowly.
    ...(isInterrupted ? (lastTime === undefined ? last : { lastTime, lastRevision }) : {}),
  }) as ContinuousBackupStatus;
}

/**
 * Deletes a shipper pod that blocks its replacement: either its node is unreachable, or it is not ready and predates a
 * template fix, so its StatefulSet waits for it. This is safe because the pod holds no data and two shippers can run at
 * once.
 */
export function stuckShipperPod(view: View): DeleteObjectAction | undefined {
  const { pod } = view.observed.shipper ?? {};
  if (pod === undefined) return undefined;
  const { name, uid, nodeName = "", templateHash, deleting, overdue } = pod;
  const remove = (reason: string, force: boolean): DeleteObjectAction => ({
    type: "deleteObject",
    apiVersion: "v1",
    kind: "Pod",
    name,
    uid,
    reason,
    force,
  });
  if (overdue) return remove(`node ${nodeName} is not responding`, true);
  const statefulSet = statefulSetOf(view);
  const isOutdated = statefulSet?.settled === true && statefulSet.templateHash !== templateHash;
  return isOutdated && !deleting && !isShipping(view) ? remove("its template changed", false) : undefined;
}

/**
 * Returns when to check again on a shipper that is not shipping. Polling is needed because no event reports an overdue
 * pod or a change in the shipper's status.
 */
export const shipperDueAt = (view: View, now: number): number | undefined =>
  view.observed.shipper === undefined || isShipping(view) ? undefined : now + POLL_MS;
