import type { PlannedEvent } from "../status/events.ts";
import { API_VERSION } from "../../api/v1alpha1/cluster.ts";
import {
  BACKUP_KIND,
  type ConcordBackupScheduleSpec,
  type ConcordBackupScheduleStatus,
} from "../../api/v1alpha1/backup.ts";
import type { ConditionValue } from "../../api/v1alpha1/conditions.ts";
import { canonicalJson } from "../../resources/hash.ts";
import { ANNOTATION, LABEL, MANAGED_BY } from "../../resources/labels.ts";
import { compact, type KubernetesObject } from "../../resources/object.ts";
import { type BackupInfo, isNamedBySchedule } from "./backup.ts";
import { isCopy } from "./backup-record.ts";
import { hasSucceeded, isOver } from "./finite.ts";
import type { ObjectIdentity } from "../observed.ts";
import { conditionOf, withTransitionTimes } from "../status/condition-list.ts";
import {
  degraded,
  GRACE_MS,
  type Health,
  healthCondition,
  healthy,
  isUnsettled,
  progressing,
} from "../status/health.ts";
import { formatTime, parseTime } from "../time.ts";

export interface ScheduleInfo extends ObjectIdentity {
  readonly spec: ConcordBackupScheduleSpec;
  readonly status: ConcordBackupScheduleStatus;
}

export interface ObservedSchedule {
  readonly schedule: ScheduleInfo;
  /** Whether the schedule's ConcordCluster does not exist. */
  readonly lacksCluster?: boolean;
  /** When a failed drill last made the cluster request new backups. */
  readonly repairTime?: string | undefined;
  /** All backups in the schedule's namespace. */
  readonly backups: readonly BackupInfo[];
  /** Run times according to the cron expression, in Unix milliseconds. */
  readonly runs: {
    readonly last: number | undefined;
    readonly next: number | undefined;
    /** The reason why the expression or the time zone is invalid. */
    readonly fault: string | undefined;
  };
}

export interface SchedulePlan {
  readonly status: ConcordBackupScheduleStatus;
  readonly create: KubernetesObject | undefined;
  /** Backups to delete, along with their data. */
  readonly remove: readonly BackupInfo[];
  readonly requeueAfterMs: number | undefined;
  readonly events: readonly PlannedEvent[];
}

const KEEP_LAST = 7;
const KEEP_FAILED = 3;
const MINUTE_MS = 60_000;
const DAY_MS = 86_400_000;
/** Days from the Monday before 1970-01-01, which was a Thursday. */
const MONDAY = 3;
/** A backup that is restored within this time after its schedule still counts as that schedule's. */
const RESTORE_MS_MAX = DAY_MS;
const REQUEUE_MS_MIN = 1_000;
const REQUEUE_MS_MAX = 60 * MINUTE_MS;

/**
 * Decides which backups a schedule creates and deletes now. This is a pure function.
 *
 * Ownership comes from the schedule's status, not from the label. Otherwise, a user who can create backups but not
 * delete them could push real backups out of the retention policy with lookalikes. Only a restore is
 * an exception: see `wasRestoredWith`.
 */
export function planSchedule(observed: ObservedSchedule, now: number): SchedulePlan {
  const { schedule, runs } = observed;
  if (schedule.deleting) {
    return { status: schedule.status, create: undefined, remove: [], requeueAfterMs: undefined, events: [] };
  }
  const backups = ownBackups(observed);
  const active = backups.find((backup) => !backup.deleting && !isOver(backup) && !isMistake(backup, schedule));
  const due = active === undefined ? dueRun(observed, backups) : undefined;
  const desired = due === undefined ? undefined : backupOf(schedule, due);
  const present = observed.backups.find(({ name }) => name === desired?.metadata.name);
  const isTaken = present !== undefined && !isSameBackup(present, schedule);
  const begun = isTaken ? undefined : desired?.metadata.name;
  // The mistake of the last run stays until the status records its repetition.
  const remove = surplus(schedule, backups, now).concat(due === undefined ? neverStarted(schedule, backups) : []);
  const next = schedule.spec.suspend === true ? undefined : runs.next;
  const newest = bySuccess(backups)[0];
  const { conditions: previous = [] } = schedule.status;
  const ready = readiness(observed, backups);
  const health = scheduleHealth(observed, ready, backups, begun !== undefined);
  const conditions = [
    ...withTransitionTimes([["Ready", ready]], previous, schedule.generation, now),
    ...healthCondition(health, previous, schedule.generation, now),
  ];
  const status = compact<ConcordBackupScheduleStatus>({
    observedGeneration: schedule.generation,
    conditions,
    lastScheduleTime: due === undefined ? schedule.status.lastScheduleTime : formatTime(due),
    lastSuccessfulTime: newest?.status.completionTime ?? schedule.status.lastSuccessfulTime,
    lastSuccessfulBackup: newest?.name,
    nextScheduleTime: next === undefined ? undefined : formatTime(next),
    active: begun ?? active?.name,
    backups: [...new Set([...keptNames(observed), ...backups.map(({ name }) => name), begun ?? []].flat())],
  } as ConcordBackupScheduleStatus);
  const events = [
    ...(desired === undefined ? [] : [isTaken ? skipped(desired.metadata.name) : backupCreated(desired.metadata.name)]),
    ...(begun === undefined ? [] : lostEncryption(schedule, backups, begun)),
    ...newFault(observed),
  ];
  // Changes to backups trigger a reconcile, but the next run and the aging of backups need a timer.
  const requeueAfterMs = Math.min(
    health.state === "Degraded" && isUnsettled(conditions) ? GRACE_MS : REQUEUE_MS_MAX,
    Math.max(REQUEUE_MS_MIN, (next ?? Infinity) - now),
  );
  return { status, create: present === undefined ? desired : undefined, remove, requeueAfterMs, events };
}

const backupCreated = (name: string): PlannedEvent => ({
  type: "Normal",
  reason: "BackupBegins",
  message: `Creating ConcordBackup ${name}`,
});

const skipped = (name: string): PlannedEvent => ({
  type: "Warning",
  reason: "BackupNameTaken",
  message: `Skipping this run: ConcordBackup ${name} already exists for another cluster or destination`,
});

function lostEncryption({ spec }: ScheduleInfo, backups: readonly BackupInfo[], name: string): readonly PlannedEvent[] {
  const encrypted = backups.find(({ labels }) => labels[LABEL.encrypted] === "true");
  if (encrypted === undefined || spec.destination.sealKeySecretRef !== undefined) return [];
  const message = `ConcordBackup ${name} is not encrypted, unlike ${encrypted.name}. If a rollback of the operator removed spec.destination.sealKeySecretRef, set it again`;
  return [{ type: "Warning", reason: "BackupNotEncrypted", message }];
}

/** Emits an Event once per error, because an invalid schedule would otherwise fail unnoticed. */
function newFault({ schedule: { status }, runs: { fault } }: ObservedSchedule): readonly PlannedEvent[] {
  const known = conditionOf(status.conditions, "Ready")?.message;
  return fault === undefined || fault === known ? [] : [{ type: "Warning", reason: "InvalidSchedule", message: fault }];
}

const ownBackups = ({ schedule, backups }: ObservedSchedule): readonly BackupInfo[] => {
  const names = new Set(schedule.status.backups);
  return backups.filter((backup) => names.has(backup.name) || wasRestoredWith(schedule, backup));
};

/**
 * Whether this schedule took a backup before both were restored. The backup must have run before the schedule's object
 * was created, so that a forged backup cannot displace a newer one.
 */
const wasRestoredWith = (schedule: ScheduleInfo, backup: BackupInfo): boolean =>
  backup.labels[LABEL.schedule] === schedule.name &&
  isNamedBySchedule(backup) &&
  backup.spec.clusterRef.name === schedule.spec.clusterRef.name &&
  backup.createdAt <= schedule.createdAt + RESTORE_MS_MAX &&
  isOver(backup) &&
  (hasSucceeded(backup) ? completedAt(backup) : startedAt(backup)) <= schedule.createdAt &&
  isCopy(backup);

/** Drops the names of deleted backups, but keeps that of the last run, which may not be in the cache yet. */
function keptNames({ schedule, backups }: ObservedSchedule): readonly string[] {
  const present = new Set(backups.map(({ name }) => name));
  const last = parseTime(schedule.status.lastScheduleTime ?? "");
  if (last !== undefined) present.add(backupName(schedule, last));
  return (schedule.status.backups ?? []).filter((name) => present.has(name));
}

/** Recognizes a backup that the operator created just before it crashed, without recording it in the status. */
const isSameBackup = ({ spec }: BackupInfo, schedule: ScheduleInfo): boolean =>
  spec.clusterRef.name === schedule.spec.clusterRef.name &&
  canonicalJson(spec.destination) === canonicalJson(schedule.spec.destination);

const problemOf = ({ status }: BackupInfo): ConditionValue | undefined =>
  status.conditions?.find((each) => (each.type === "Healthy" || each.type === "Succeeded") && each.status === "False");

/** Returns whether a backup fails with a cluster or destination that the schedule no longer has. */
const isMistake = (backup: BackupInfo, schedule: ScheduleInfo): boolean =>
  !isSameBackup(backup, schedule) && problemOf(backup) !== undefined;

/** Returns the mistakes that have no data, and would otherwise wait for their cluster forever. */
const neverStarted = (schedule: ScheduleInfo, backups: readonly BackupInfo[]): readonly BackupInfo[] =>
  backups.filter(
    (each) => !each.deleting && !isOver(each) && each.status.startTime === undefined && isMistake(each, schedule),
  );

function readiness({ schedule, runs }: ObservedSchedule, backups: readonly BackupInfo[]): ConditionValue {
  if (runs.fault !== undefined) return { status: "False", reason: "InvalidSchedule", message: runs.fault };
  if (schedule.spec.suspend === true) return { status: "True", reason: "Suspended", message: "" };
  return { status: "True", reason: "Scheduled", message: formerClusterText(backups) };
}

/** A schedule is only as healthy as its last backup. That no longer counts once the destination has been corrected. */
function scheduleHealth(
  { schedule, lacksCluster }: ObservedSchedule,
  ready: ConditionValue,
  backups: readonly BackupInfo[],
  isStarting: boolean,
): Health {
  if (ready.status !== "True") return degraded(ready);
  if (schedule.spec.suspend === true) return progressing({ reason: "Paused", message: "The schedule is suspended" });
  if (lacksCluster === true) {
    const message = `ConcordCluster ${schedule.spec.clusterRef.name} not found. Create it, or correct spec.clusterRef`;
    return degraded({ reason: "ClusterNotFound", message }, GRACE_MS);
  }
  const newestFirst = backups
    .filter((backup) => !backup.deleting && isSameBackup(backup, schedule))
    .toSorted((a, b) => startedAt(b) - startedAt(a));
  const last = newestFirst.find((backup) => isOver(backup) || problemOf(backup) !== undefined);
  const problem = last && problemOf(last);
  if (last !== undefined && problem !== undefined) {
    const next = "Fix the cause, and then delete that ConcordBackup or wait for the next one";
    return degraded({ reason: "BackupFailing", message: `ConcordBackup ${last.name}: ${problem.message}. ${next}` });
  }
  const isFirst = last === undefined && (isStarting || newestFirst.length > 0);
  return isFirst
    ? progressing({ reason: "FirstBackup", message: "The first backup has not finished" })
    : healthy(ready);
}

/** Points to the last backup of an earlier cluster, because the newest one may be of a cluster that began empty. */
function formerClusterText(backups: readonly BackupInfo[]): string {
  const [newest, ...older] = bySuccess(backups);
  const former = older.find(({ status }) => status.clusterID !== newest?.status.clusterID);
  if (former === undefined) return "";
  return `The cluster has a new ID. The last backup of the earlier cluster ${former.status.clusterID} is ${former.name}, which is kept until you delete it`;
}

/** Returns the run that is due. Any number of missed runs collapse into one. */
function dueRun(
  { schedule, runs, repairTime = "" }: ObservedSchedule,
  backups: readonly BackupInfo[],
): number | undefined {
  const { suspend, immediate = true } = schedule.spec;
  if (suspend === true || runs.fault !== undefined) return undefined;
  const before = parseTime(schedule.status.lastScheduleTime ?? "");
  const { createdAt } = schedule;
  // The backup's name is derived from this time, so the current time would give a later reconcile a different name.
  if (before === undefined && immediate) return Math.max(createdAt, runs.last ?? createdAt);
  if (runs.last !== undefined && runs.last > (before ?? createdAt)) return runs.last;
  // These runs take the name of the next minute at the earliest.
  const repairAt = parseTime(repairTime) ?? 0;
  if (repairAt > (before ?? createdAt)) return Math.max(repairAt, (before ?? 0) + MINUTE_MS);
  if (before === undefined) return undefined;
  // Only a backup proves that a changed destination works.
  const last = backups.find(({ name }) => name === backupName(schedule, before));
  return immediate && last !== undefined && !isSameBackup(last, schedule) ? before + MINUTE_MS : undefined;
}

/** Names a scheduled backup after the time of its run, so that a retry cannot create a second backup. */
const backupName = ({ name }: ScheduleInfo, run: number): string => `${name}-${Math.floor(run / MINUTE_MS)}`;

function backupOf(schedule: ScheduleInfo, run: number): KubernetesObject {
  const { name, namespace, spec } = schedule;
  const { clusterRef, destination, verify, timeoutSeconds, backoffLimit } = spec;
  return compact({
    apiVersion: API_VERSION,
    kind: BACKUP_KIND,
    // There is no owner reference, because deleting a schedule must not delete its backups.
    metadata: {
      name: backupName(schedule, run),
      namespace,
      labels: {
        [LABEL.managedBy]: MANAGED_BY,
        [LABEL.schedule]: name,
        ...(destination.sealKeySecretRef && { [LABEL.encrypted]: "true" }),
      },
      annotations: { [ANNOTATION.scheduleUid]: schedule.uid },
    },
    spec: { clusterRef, destination, verify, timeoutSeconds, backoffLimit },
  });
}

/** Returns the successful backups, newest first. */
const bySuccess = (backups: readonly BackupInfo[]): BackupInfo[] =>
  backups.filter(hasSucceeded).sort((a, b) => completedAt(b) - completedAt(a));

const completedAt = ({ status, createdAt }: BackupInfo): number => parseTime(status.completionTime ?? "") ?? createdAt;

/** Returns the start time. The creation time is only a fallback, because restoring an object resets it. */
const startedAt = ({ status, createdAt }: BackupInfo): number => parseTime(status.startTime ?? "") ?? createdAt;

/**
 * Returns the last backup of each of the most recent days, weeks and months that have one.
 *
 * @param backups - newest first
 */
function keptByCalendar(
  { keepDaily = 0, keepWeekly = 0, keepMonthly = 0 }: NonNullable<ConcordBackupScheduleSpec["retention"]>,
  backups: readonly BackupInfo[],
): ReadonlySet<BackupInfo> {
  const day = (backup: BackupInfo) => Math.floor(completedAt(backup) / DAY_MS);
  const lastOfEach = (count: number, period: (backup: BackupInfo) => number | string) => {
    const last = new Map<number | string, BackupInfo>();
    for (const backup of backups) if (!last.has(period(backup))) last.set(period(backup), backup);
    return [...last.values()].slice(0, count);
  };
  return new Set([
    ...lastOfEach(keepDaily, day),
    ...lastOfEach(keepWeekly, (backup) => Math.floor((day(backup) + MONDAY) / 7)),
    ...lastOfEach(keepMonthly, (backup) => formatTime(completedAt(backup)).slice(0, "2026-01".length)),
  ]);
}

/**
 * Returns the backups that the retention policy deletes. The newest successful backup and the newest few failed ones
 * are always kept. Each cluster ID is counted separately, so a cluster that reuses the name of a lost one does not
 * displace its backups.
 */
function surplus({ spec }: ScheduleInfo, backups: readonly BackupInfo[], now: number): readonly BackupInfo[] {
  const { maxAgeSeconds = Infinity } = spec.retention ?? {};
  // A default count must not shorten the time that the user has asked for.
  const keepLast = spec.retention?.keepLast ?? (maxAgeSeconds === Infinity ? KEEP_LAST : Infinity);
  const present = backups.filter(({ deleting }) => !deleting);
  const all = bySuccess(present);
  const clusterIds = [...new Set(all.map(({ status }) => status.clusterID))];
  const old = clusterIds.flatMap((clusterId) => {
    const successful = all.filter(({ status }) => status.clusterID === clusterId);
    const kept = keptByCalendar(spec.retention ?? {}, successful);
    return successful.filter(
      (backup, at) =>
        at > 0 && !kept.has(backup) && (at >= keepLast || now - completedAt(backup) > maxAgeSeconds * 1000),
    );
  });
  const failed = present.filter((backup) => isOver(backup) && !hasSucceeded(backup));
  return [...old, ...failed.sort((a, b) => startedAt(b) - startedAt(a)).slice(KEEP_FAILED)];
}
