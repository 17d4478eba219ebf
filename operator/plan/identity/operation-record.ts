import type { ConcordOperationStatus } from "../../api/v1alpha1/operation.ts";
import { type OperationRecord, readOperationRecord } from "../../api/v1alpha1/records.ts";
import { canonicalJson } from "../../resources/hash.ts";
import { type ClusterName, objectUid } from "../../resources/names.ts";
import { isOver } from "../backups/finite.ts";
import type { ClusterInfo, OperationInfo } from "../observed.ts";
import { conditionOf } from "../status/condition-list.ts";
import { done, failed, type TaskPlan } from "../tasks.ts";
import { parseTime } from "../time.ts";

const INTERRUPTED =
  "The operation was requested before the cluster was restored or created again, so it does not run. If you still need it, create a new one";

/**
 * Ends an operation that was created for an earlier ConcordCluster object of the same cluster. If a user applies a copy
 * of an operation to the same object, it counts as a new request.
 *
 * @returns undefined if the operation should run
 */
export function carriedOver(cluster: ClusterName, operation: OperationInfo): TaskPlan | undefined {
  const record = readOperationRecord(operation.record);
  if (record === undefined) return isUnrecordedCopy(operation) ? failed("Interrupted", INTERRUPTED) : undefined;
  const isCopyOfRequest = record.clusterUID === cluster.uid || operation.isRestored === true;
  if (!isCopyOfRequest || record.objectUID === objectUid(cluster)) return undefined;
  const { succeeded = false, reason = "Interrupted", message = INTERRUPTED } = record.outcome ?? {};
  return succeeded ? done(message) : failed(reason, message);
}

/**
 * Ends an operation that a GitOps tool has created again together with its cluster, which continues earlier data.
 *
 * @returns undefined if the operation should run
 */
export function syncedAgain({ adoptedBy, status }: ClusterInfo, operation: OperationInfo): TaskPlan | undefined {
  const continues = adoptedBy !== undefined || status.recovery?.source === "Backup";
  const isEarly = operation.createdAt < (parseTime(status.bootstrapTime ?? "") ?? Infinity);
  if (operation.isTracked !== true || !continues || !isEarly) return undefined;
  return done("The operation was synced together with a cluster that continues earlier data, so it does not run again");
}

/** Releases up to 0.3.0 wrote no record, but Velero labels what it restores. */
const isUnrecordedCopy = ({ record, isRestored }: OperationInfo): boolean =>
  record === undefined && isRestored === true;

/** Returns the record that an operation with this status should have. */
export function operationRecord(
  cluster: ClusterName,
  operation: OperationInfo,
  status: ConcordOperationStatus,
): string | undefined {
  const result = isOver({ status }) ? conditionOf(status.conditions, "Succeeded") : undefined;
  if (result === undefined && (operation.record !== undefined || isUnrecordedCopy(operation))) return operation.record;
  const outcome = result && { succeeded: result.status === "True", reason: result.reason, message: result.message };
  const record: OperationRecord = {
    clusterUID: cluster.uid,
    objectUID: objectUid(cluster),
    ...(outcome && { outcome }),
  };
  return canonicalJson(record);
}
