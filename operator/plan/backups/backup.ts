import type { PlannedEvent } from "../status/events.ts";
import { readSavedBackup } from "../../../node/contract/saved-backup.ts";
import { API_VERSION } from "../../api/v1alpha1/cluster.ts";
import { BACKUP_KIND, type ConcordBackupSpec, type ConcordBackupStatus } from "../../api/v1alpha1/backup.ts";
import { readBackupRecord } from "../../api/v1alpha1/backup-record.ts";
import type { BackupPods } from "../../api/v1alpha1/backup-pods.ts";
import type { BackupPodOptions } from "../../resources/backup-pod.ts";
import { newLocation, pathOf, withoutEncryption } from "../../resources/destination.ts";
import { connectionFlags, buildSnapshotJob, REPORT_FLAG } from "../../resources/jobs.ts";
import type { ClusterName } from "../../resources/names.ts";
import type { KubernetesObject } from "../../resources/object.ts";
import { blockage, failureText, needsReplacement } from "./backup-job.ts";
import { ANNOTATION, LABEL } from "../../resources/labels.ts";
import { hasEnded, isCopy, recordOf, RESTORE_BY_PATH, savedText, statusFromRecord } from "./backup-record.ts";
import { finiteStatus, isOver, type Outcome } from "./finite.ts";
import type { ObjectIdentity, JobInfo } from "../observed.ts";
import { conditionOf } from "../status/condition-list.ts";
import { formatTime } from "../time.ts";

export interface BackupInfo extends ObjectIdentity {
  readonly labels: Readonly<Record<string, string>>;
  readonly annotations: Readonly<Record<string, string>>;
  readonly finalizers: readonly string[];
  readonly spec: ConcordBackupSpec;
  readonly status: ConcordBackupStatus;
}

/** The observed state of one backup. */
export interface ObservedBackup {
  readonly backup: BackupInfo;
  readonly cluster: BackedUpCluster | undefined;
  /** The schedule that the backup's label names, and the backups that it has recorded as its own. */
  readonly schedule?: { readonly uid: string; readonly backups: readonly string[] } | undefined;
  /** The operator's own image. Deletion Jobs use it because a member's image may be too old. */
  readonly defaultImage: string;
  /** Whether the platform assigns the user IDs of pods. */
  readonly assignsUserIds: boolean;
  readonly saving: JobInfo | undefined;
  /** Observed only while the backup is being deleted. */
  readonly deletion: JobInfo | undefined;
  /** The API server's error, if it rejected the last attempt to create a Job. */
  readonly refusal?: string | undefined;
}

export interface BackedUpCluster extends ClusterName {
  readonly image: string;
  readonly clusterId: string;
  /** The voters that are not stopped. */
  readonly members: readonly string[];
  /** The voters whose readiness probe, a linearizable read, passes. */
  readonly readyMembers: readonly string[];
  /** The Secret with the client certificate for backups. */
  readonly tlsSecret: string;
  readonly pods: BackupPods;
  /** The ConcordBackup from which the cluster has yet to be bootstrapped. */
  readonly awaitedBackup?: string | undefined;
}

export type BackupAction =
  | { readonly type: "createJob"; readonly job: KubernetesObject }
  | { readonly type: "deleteJob"; readonly job: JobInfo }
  /** The finalizer keeps the object until its data is deleted. */
  | { readonly type: "setFinalizer"; readonly present: boolean };

export interface BackupPlan {
  readonly status: ConcordBackupStatus;
  readonly action: BackupAction | undefined;
  /** If undefined, there is nothing to do until something changes. */
  readonly requeueAfterMs: number | undefined;
  readonly events: readonly PlannedEvent[];
}

export const FINALIZER = "concord.io/backup-data";

const VELERO_RESTORE_LABEL = "velero.io/restore-name";
const POLL_MS = 2_000;
const RETRY_MS = 15_000;
/** Limits how long a deletion waits for an unreachable bucket. */
const DELETION_SECONDS = 600;

const RUNNING: Outcome = { succeeded: "Unknown", reason: "Running", message: "" };
const WITHOUT_CLUSTER = `Its ConcordCluster is gone, so let the pod run as it is, or delete the data manually and remove the finalizer ${FINALIZER}`;
const RELEASE: BackupAction = { type: "setFinalizer", present: false };

export const deletionJobName = (backup: Pick<BackupInfo, "name">): string => `${backup.name}-delete`;

/** Decides the next step for one backup. This is a pure function. */
export function planBackup(observed: ObservedBackup, now: number): BackupPlan {
  const { backup, cluster, saving, refusal, assignsUserIds } = observed;
  if (backup.deleting) return planDeletion(observed, now);
  const rest: BackupPlan = { status: backup.status, action: undefined, requeueAfterMs: undefined, events: [] };
  const record = recordOf(backup);
  if (record.uid !== backup.uid) {
    // A copy inherits the finalizer from the original. After retention has added it, the deletion reports the kept file.
    const action = backup.finalizers.includes(FINALIZER) && !isExpired(backup) ? RELEASE : undefined;
    return { ...rest, status: statusFromRecord(backup, record, now), action };
  }
  if (isOver(backup)) return rest;
  if (hasEnded(record)) return { ...rest, status: statusFromRecord(backup, record, now) };
  if (isCopyWithoutRecord(observed)) return withoutRecord(backup, now);
  if (backup.spec.deletionPolicy === "Delete" && !backup.finalizers.includes(FINALIZER))
    return { ...rest, action: { type: "setFinalizer", present: true }, requeueAfterMs: POLL_MS };
  const pending = (reason: string, message: string, isFailing = false): BackupPlan => ({
    ...rest,
    status: finiteStatus(
      backup,
      { succeeded: "Unknown", reason, message, lacksCluster: cluster === undefined, isFailing },
      {},
      now,
    ),
    requeueAfterMs: RETRY_MS,
  });
  // The Job most likely belongs to a just-deleted ConcordBackup with the same name, and is about to be collected.
  if (saving?.foreign === true) return pending("JobExists", saving.message);
  if (saving === undefined) {
    if (cluster === undefined) {
      return pending("ClusterNotFound", `ConcordCluster ${backup.spec.clusterRef.name} not found`);
    }
    if (cluster.members.length === 0) return pending("ClusterNotRunning", `${cluster.name} has no running members`);
    if (cluster.readyMembers.length === 0) {
      const message = `No member of ${cluster.name} is ready, so a backup could lack acknowledged writes. It starts when the cluster has a quorum`;
      return pending("ClusterNotReady", message, true);
    }
    const outcome: Outcome = { ...RUNNING, ...blockage(backup.name, saving, refusal) };
    const location = ownLocation(backup) ?? newLocation(backup.spec.destination, cluster, backup);
    const begun = { startTime: backup.status.startTime ?? formatTime(now), location, pods: cluster.pods };
    return {
      status: finiteStatus(backup, outcome, begun, now),
      action: { type: "createJob", job: savingJob(backup, cluster, location, assignsUserIds) },
      requeueAfterMs: refusal === undefined ? POLL_MS : RETRY_MS,
      events: [],
    };
  }
  if (saving.state === "running") {
    if (cluster !== undefined && needsReplacement(saving, { ...cluster, assignsUserIds }))
      return { ...rest, action: { type: "deleteJob", job: saving }, requeueAfterMs: POLL_MS };
    const outcome: Outcome = {
      ...RUNNING,
      message: saving.message,
      isFailing: saving.hasFailedAttempt,
      ...blockage(backup.name, saving, refusal),
    };
    return { ...rest, status: finiteStatus(backup, outcome, {}, now), requeueAfterMs: POLL_MS };
  }
  if (saving.isResultLost === true)
    return { ...rest, action: { type: "deleteJob", job: saving }, requeueAfterMs: POLL_MS };
  if (saving.state === "succeeded") return succeeded(backup, saving, now);
  return failed(backup, failureText(saving, backup.status.conditions), now);
}

/** Whether a backup's name has the form `<schedule>-<number>`, for the schedule in its label. */
export const isNamedBySchedule = ({ name, labels }: BackupInfo): boolean =>
  /^(.+)-\d+$/.exec(name)?.[1] === (labels[LABEL.schedule] ?? "");

/**
 * Returns whether an object is a copy of an earlier backup, but has no record that identifies the file. A plain
 * manifest that is applied again does not count as a copy, and takes a new backup to a new file.
 */
function isCopyWithoutRecord({ backup, cluster, schedule }: ObservedBackup): boolean {
  const { name, labels, annotations, status } = backup;
  if (status.location !== undefined) return false;
  if (cluster?.awaitedBackup === name) return true;
  if (status.conditions !== undefined) return false;
  const text = annotations[ANNOTATION.backupRecord];
  if (text !== undefined) {
    const record = readBackupRecord(text);
    return record === undefined || (record.name === name && record.uid !== backup.uid);
  }
  if (!isNamedBySchedule(backup)) return VELERO_RESTORE_LABEL in labels;
  return (
    schedule === undefined || (schedule.uid !== annotations[ANNOTATION.scheduleUid] && !schedule.backups.includes(name))
  );
}

function withoutRecord(backup: BackupInfo, now: number): BackupPlan {
  const { s3 } = backup.spec.destination;
  const where = s3 === undefined ? "on the volume" : `in the bucket ${s3.bucket}`;
  const message = `This object stands for an earlier backup, but has no valid annotation ${ANNOTATION.backupRecord} that names its file. Look for a file with "${backup.name}." in its name ${where}. ${RESTORE_BY_PATH}. To take a backup now, create a new ConcordBackup`;
  return failed(backup, message, now, "FileUnknown");
}

function succeeded(backup: BackupInfo, { message }: JobInfo, now: number): BackupPlan {
  const result = readSavedBackup(message);
  if (result === undefined) return failed(backup, `The Job finished without reporting a result: ${message}`, now);
  const { bytes, sha256, clusterId, revision } = result;
  const location = backup.status.location ?? result.file;
  const path = pathOf(backup.spec.destination, location);
  const info = { completionTime: formatTime(now), path, sizeBytes: bytes, sha256, clusterID: clusterId, revision };
  const text = savedText(info, location);
  const outcome: Outcome = { succeeded: "True", reason: "Saved", message: text };
  return {
    status: finiteStatus(backup, outcome, info, now),
    action: undefined,
    requeueAfterMs: undefined,
    events: [{ type: "Normal", reason: "BackupSucceeded", message: text }],
  };
}

function failed(backup: BackupInfo, why: string, now: number, reason = "Failed"): BackupPlan {
  const message = why === "" ? "The Job failed" : why;
  return {
    status: finiteStatus(backup, { succeeded: "False", reason, message }, {}, now),
    action: undefined,
    requeueAfterMs: undefined,
    events: [{ type: "Warning", reason: "BackupFailed", message }],
  };
}

/**
 * Plans the deletion of a backup's data. Any attempt may have left data, even a failed one, so the data is deleted
 * whenever an attempt was started.
 *
 * The original of a copy may still exist, even in another Kubernetes cluster, so a copy's file is never deleted.
 */
function planDeletion(observed: ObservedBackup, now: number): BackupPlan {
  const { backup, cluster, deletion, refusal, defaultImage, assignsUserIds } = observed;
  const { location, clusterID } = backup.status;
  const rest: BackupPlan = { status: backup.status, action: undefined, requeueAfterMs: undefined, events: [] };
  if (!backup.finalizers.includes(FINALIZER)) return rest;
  const release: BackupPlan = { ...rest, action: RELEASE };
  if (isCopy(backup)) {
    const message = `Keeping ${location ?? "the file"}, because the original of this restored object may still need it. If it does not, delete the file manually`;
    return { ...release, events: [{ type: "Normal", reason: "DataKept", message }] };
  }
  // A location that other backups may share is left alone unless the cluster ID can be checked.
  const isKnown = hasUniqueLocation(backup) || clusterID !== undefined;
  if (location === undefined || !isKnown || deletion?.state === "succeeded") return release;
  if (deletion?.state !== "failed") {
    const options = { image: defaultImage, assignsUserIds, pods: cluster?.pods ?? backup.status.pods ?? {} };
    const blocked = blockage(deletionJobName(backup), deletion, refusal, cluster ? undefined : WITHOUT_CLUSTER);
    const succeeded = conditionOf(backup.status.conditions, "Succeeded")?.status ?? "Unknown";
    const status = blocked === undefined ? backup.status : finiteStatus(backup, { succeeded, ...blocked }, {}, now);
    const waiting = { ...rest, status, requeueAfterMs: refusal === undefined ? POLL_MS : RETRY_MS };
    if (deletion === undefined)
      return { ...waiting, action: { type: "createJob", job: deletionJob(backup, location, options) } };
    return needsReplacement(deletion, options) ? { ...waiting, action: { type: "deleteJob", job: deletion } } : waiting;
  }
  // Deleting a namespace must not wait forever for a bucket that is gone.
  const message = `Cannot delete ${location}, so delete it manually: ${failureText(deletion, backup.status.conditions)}`;
  return { ...release, events: [{ type: "Warning", reason: "DataNotDeleted", message }] };
}

function savingJob(
  backup: BackupInfo,
  cluster: BackedUpCluster,
  location: string,
  assignsUserIds: boolean,
): KubernetesObject {
  const { destination, verify = false, timeoutSeconds, backoffLimit } = backup.spec;
  return buildSnapshotJob({
    ...jobOf(backup, backup.name, { image: cluster.image, assignsUserIds, pods: cluster.pods }),
    destination,
    command: [
      "save",
      location,
      // An image of 0.7.0 would also save the data of a member that is cut off.
      ...connectionFlags(cluster, cluster.readyMembers),
      REPORT_FLAG,
      ...(verify ? ["--verify"] : []),
    ],
    // The location contains the backup's UID, so only an earlier attempt can be there. Write-only credentials cannot
    // check that.
    env: { CONCORD_OVERWRITE: "true" },
    tlsSecret: cluster.tlsSecret,
    timeoutSeconds,
    backoffLimit,
  });
}

/**
 * Builds the Job that deletes a backup's data. Older operators used one location for all clusters of the same name, so
 * there the Job checks the cluster ID.
 */
const deletionJob = (backup: BackupInfo, location: string, options: BackupPodOptions): KubernetesObject =>
  buildSnapshotJob({
    ...jobOf(backup, deletionJobName(backup), options),
    destination: withoutEncryption(backup.spec.destination),
    command: ["delete", location],
    env: hasUniqueLocation(backup) ? {} : { CONCORD_CLUSTER_ID: backup.status.clusterID },
    timeoutSeconds: DELETION_SECONDS,
  });

const jobOf = ({ namespace, name, uid }: BackupInfo, jobName: string, options: BackupPodOptions) => ({
  name: jobName,
  namespace,
  ...options,
  owner: { apiVersion: API_VERSION, kind: BACKUP_KIND, name, uid, controller: true, blockOwnerDeletion: true },
});

/** Returns the location if it is unique to this backup. */
const ownLocation = ({ uid, status: { location } }: BackupInfo): string | undefined =>
  location?.includes(uid) === true ? location : undefined;

const hasUniqueLocation = (backup: BackupInfo): boolean => ownLocation(backup) !== undefined;

const isExpired = ({ uid, annotations }: BackupInfo): boolean => annotations[ANNOTATION.expired] === uid;
