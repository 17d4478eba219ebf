/**
 * Preserves a ConcordBackup's result if its status is lost. A _copy_ is an object that was created from a saved one, by
 * a tool such as Velero or by hand. It describes the original's file, and takes no backup of its own.
 */
import type { ConcordBackupStatus } from "../../api/v1alpha1/backup.ts";
import { type BackupRecord, readBackupRecord, readManifestStatus } from "../../api/v1alpha1/backup-record.ts";
import { locationOf, pathOf } from "../../resources/destination.ts";
import { ANNOTATION } from "../../resources/labels.ts";
import { compact } from "../../resources/object.ts";
import type { BackupInfo } from "./backup.ts";
import { conditionOf } from "../status/condition-list.ts";
import { finiteStatus, isOver, type Outcome } from "./finite.ts";

/** `kubectl apply` stores the whole manifest here, with the status that the API server discards. */
const LAST_APPLIED = "kubectl.kubernetes.io/last-applied-configuration";
const EXTENSION = ".snap.zst";

/** The next step for a user whose ConcordBackup does not name a file. */
export const RESTORE_BY_PATH =
  "To restore an earlier backup, set restore.destination and restore.path instead of restore.backupRef";

/** Returns what is known about a backup. The record of a copy has the UID of the original. */
export function recordOf(backup: BackupInfo): BackupRecord {
  const { uid, status, annotations } = backup;
  const stored = storedRecord(backup);
  if (stored !== undefined && stored.uid !== uid && status.location?.includes(uid) !== true) return stored;
  if (stored?.uid === uid && hasEnded(stored) && !isOver(backup)) return stored;
  // The saved YAML of a release before 0.4.0 has no record.
  const isBlank = stored === undefined && status.location === undefined;
  const applied = isBlank ? readManifestStatus(annotations[LAST_APPLIED]) : undefined;
  if (applied?.location !== undefined && isFileOf(backup.name, applied.location))
    return recordFrom(backup, applied, takerOf(backup.name, applied.location) ?? "");
  return recordFrom(backup, status, takerOf(backup.name, status.location ?? "") ?? uid);
}

export const isCopy = (backup: BackupInfo): boolean => recordOf(backup).uid !== backup.uid;

export const hasEnded = ({ saved, failure }: BackupRecord): boolean => (saved ?? failure) !== undefined;

/** A record with another name came from a manifest that was used as a template, so it does not count. */
function storedRecord({ name, annotations }: BackupInfo): BackupRecord | undefined {
  const record = readBackupRecord(annotations[ANNOTATION.backupRecord]);
  // Validate the path, because anyone who may create a backup can write a record, and retention deletes its file.
  return record?.name === name && (record.path === undefined || isFileOf(name, record.path)) ? record : undefined;
}

/** Returns the UID in the name of a backup's file. The files of 0.1.0 have none. */
export function takerOf(name: string, path: string): string | undefined {
  const uid = path.slice(0, -EXTENSION.length).split(".").at(-1);
  return endsWithPart(path, `${name}.${uid}${EXTENSION}`) ? uid : undefined;
}

const isFileOf = (name: string, path: string): boolean =>
  takerOf(name, path) !== undefined || endsWithPart(path, `${name}${EXTENSION}`);

const endsWithPart = (path: string, end: string): boolean => path.endsWith(`.${end}`) || `/${path}`.endsWith(`/${end}`);

function recordFrom(backup: BackupInfo, status: ConcordBackupStatus, uid: string): BackupRecord {
  const { location, startTime, completionTime, sizeBytes, sha256, clusterID, revision } = status;
  const outcome = conditionOf(status.conditions, "Succeeded");
  return compact({
    name: backup.name,
    namespace: uid === backup.uid ? backup.namespace : "",
    uid,
    path: status.path ?? (location === undefined ? undefined : pathOf(backup.spec.destination, location)),
    startTime,
    saved: outcome?.status === "True" ? { completionTime, sizeBytes, sha256, clusterID, revision } : undefined,
    failure: outcome?.status === "False" ? outcome.message : undefined,
  }) as BackupRecord;
}

/** Rebuilds a backup's status from its record. */
export function statusFromRecord(backup: BackupInfo, record: BackupRecord, now: number): ConcordBackupStatus {
  const { path, startTime, saved } = record;
  const location = path === undefined ? undefined : locationOf(backup.spec.destination, path);
  const info = compact({ startTime, location, ...saved, path: saved && path }) as ConcordBackupStatus;
  return finiteStatus(backup, outcomeOf(backup, record, location), info, now);
}

function outcomeOf({ uid, spec }: BackupInfo, record: BackupRecord, location: string | undefined): Outcome {
  const { path, saved, failure } = record;
  if (saved !== undefined && location !== undefined) {
    const isKept = record.uid !== uid && spec.deletionPolicy === "Delete";
    const remark = isKept ? ". Deleting this restored object keeps the file, which its original may still need" : "";
    return { succeeded: "True", reason: "Saved", message: `${savedText(saved, location)}${remark}` };
  }
  if (failure !== undefined) return { succeeded: "False", reason: "Failed", message: failure };
  const next =
    path === undefined
      ? "To take a backup now, create a ConcordBackup with another name"
      : `If the original completed, restore it with restore.destination and the restore.path "${path}"`;
  const message = `This object was restored from a copy that was made before the backup ended. ${next}`;
  return { succeeded: "False", reason: "Interrupted", message };
}

export const savedText = ({ revision, sizeBytes }: ConcordBackupStatus, location: string): string =>
  `Saved revision ${revision} (${sizeBytes} bytes) to ${location}`;
