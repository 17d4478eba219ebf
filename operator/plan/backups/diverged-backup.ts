import type { ContinuousBackupStatus } from "../../api/v1alpha1/cluster-status.ts";
import { podName } from "../../resources/names.ts";
import { continuousPath } from "../../resources/shipper.ts";
import { formatTime } from "../time.ts";
import type { View } from "../view.ts";
import { placeOf, storageHashOf } from "./search.ts";

/**
 * Returns the end of a continuous backup whose history has diverged from the cluster's. The status keeps that finding
 * for as long as the backup has the same place, unless a working shipper reports no divergence.
 */
export function divergenceOf(view: View): ContinuousBackupStatus["diverged"] {
  const { cluster, shipper } = view.observed;
  const destination = cluster.spec.continuousBackup?.destination;
  if (destination === undefined) return undefined;
  const { diverged, path, storageHash } = cluster.status.continuousBackup ?? {};
  const report = shipper?.report?.clusterId === view.clusterId ? shipper?.report : undefined;
  if (diverged !== undefined) {
    const isSamePlace = path?.endsWith(`/${view.clusterId ?? ""}/`) && storageHash === storageHashOf(destination);
    return isSamePlace === true && (report?.diverged !== false || report.fault !== "") ? diverged : undefined;
  }
  // After a change of the destination, the old pod still reports on the former one.
  if (report?.diverged !== true || report.to === undefined || !isCurrentPod(view)) return undefined;
  return { revision: report.to.revision, time: formatTime(report.to.timeMs) };
}

/** Describes a diverged backup and both ways out, or returns undefined. */
export function divergenceMessage(view: View): string | undefined {
  const { cluster } = view.observed;
  const { clusterId = "" } = view;
  const destination = cluster.spec.continuousBackup?.destination;
  const end = divergenceOf(view);
  if (destination === undefined || end === undefined) return undefined;
  const path = `${continuousPath(destination, cluster)}${clusterId}/`;
  const endpoint = destination.s3?.endpoint === undefined ? "" : ` at ${destination.s3.endpoint}`;
  return (
    `The backup in ${placeOf(destination, path)}${endpoint} has a history that this cluster does not share, up to revision ${end.revision} (${end.time}). ` +
    "The cluster was rolled back or copied, for example from volume snapshots, and its writes are not being backed up. " +
    `To get the backup's writes, save the present data with a ConcordBackup, and create a ConcordOperation with restore: {confirmClusterID: "${clusterId}"}. ` +
    "To keep the present data, set another spec.continuousBackup.destination."
  );
}

function isCurrentPod({ observed: { shipper, statefulSets } }: View): boolean {
  const pod = shipper?.pod;
  return statefulSets.some(
    ({ name, templateHash }) => podName(name) === pod?.name && templateHash === pod.templateHash,
  );
}
