import { secretForBackups } from "./plan/access.ts";
import type { PlannedEvent } from "./plan/status/events.ts";
import { isDeepStrictEqual } from "node:util";
import { API_VERSION } from "./api/v1alpha1/cluster.ts";
import { BACKUP_KIND, type ConcordBackupScheduleStatus, SCHEDULE_KIND } from "./api/v1alpha1/backup.ts";
import type { Backup, Caches, Cluster, Schedule } from "./observe/caches.ts";
import { clusterInfo, identityOf } from "./observe/object-info.ts";
import { Incidents } from "./observe/incidents.ts";
import { observeJob } from "./observe/jobs.ts";
import { runsOf } from "./observe/schedule.ts";
import {
  type BackedUpCluster,
  type BackupAction,
  type BackupInfo,
  deletionJobName,
  FINALIZER,
  planBackup,
} from "./plan/backups/backup.ts";
import { recordOf } from "./plan/backups/backup-record.ts";
import { isOver } from "./plan/backups/finite.ts";
import { planSchedule } from "./plan/backups/backup-schedule.ts";
import { backupPodsOf } from "./resources/backup-pod.ts";
import { canonicalJson } from "./resources/hash.ts";
import { ANNOTATION, LABEL } from "./resources/labels.ts";
import { isAlreadyExists, isConflict, isNamespaceTerminating, isNotFound, isRejected } from "./runtime/api-error.ts";
import type { ReconcileResult } from "./runtime/controller.ts";
import type { EventRecorder } from "./runtime/events.ts";
import { keyOf, type KubernetesObject, objectKey, RESOURCES, splitKey } from "./runtime/kubernetes-object.ts";
import type { OperatorMetrics } from "./runtime/metrics.ts";
import type { RestClient } from "./runtime/rest-client.ts";

export interface BackupReconcilerParts {
  readonly client: RestClient;
  readonly caches: Caches;
  readonly events: EventRecorder;
  readonly metrics: OperatorMetrics;
  /** The image for Jobs whose cluster no longer exists. */
  readonly defaultImage: string;
  /** Whether the platform assigns the user IDs of pods. */
  readonly assignsUserIds: boolean;
  /** Unix milliseconds. @default Date.now */
  readonly now?: () => number;
}

const REQUEUE_MS = 1_000;

/**
 * Reconciles ConcordBackups and ConcordBackupSchedules. Names are deterministic and every write has a version
 * precondition, so a stale cache only costs another reconcile.
 */
export class BackupReconciler {
  readonly #parts: BackupReconcilerParts;
  readonly #incidents: Incidents;
  readonly #now: () => number;
  /** The API server's errors for the Jobs that it rejected, by the key of their backup. */
  readonly #refusals = new Map<string, string>();

  constructor(parts: BackupReconcilerParts) {
    this.#parts = parts;
    this.#incidents = new Incidents(parts.client);
    this.#now = parts.now ?? Date.now;
  }

  async reconcileBackup(key: string, signal: AbortSignal): Promise<ReconcileResult> {
    const { namespace, name } = splitKey(key);
    const { backups, schedules } = this.#parts.caches.in(namespace);
    const object = backups.get(key);
    if (object === undefined) {
      this.#refusals.delete(key);
      return {};
    }
    const backup = backupInfo(object);
    const schedule = schedules.get(objectKey(namespace, backup.labels[LABEL.schedule] ?? ""));
    const { client, defaultImage, assignsUserIds } = this.#parts;
    const sources = { client, incidents: this.#incidents };
    const look = (job: string) => observeJob(sources, { namespace, name: job, ownerUid: backup.uid }, signal);
    const plan = planBackup(
      {
        backup,
        cluster: this.#cluster(namespace, backup.spec.clusterRef.name),
        schedule: schedule && { uid: identityOf(schedule).uid, backups: schedule.status?.backups ?? [] },
        defaultImage,
        assignsUserIds,
        saving: backup.deleting || isOver(backup) ? undefined : await look(name),
        deletion: backup.deleting ? await look(deletionJobName(backup)) : undefined,
        refusal: this.#refusals.get(key),
      },
      this.#now(),
    );
    return requeueOnConflict(async () => {
      const written = await this.#writeStatus(BACKUP_KIND, object, plan.status, signal);
      this.#record(object, plan.events);
      // Write the record first, so that it names the file before a Job can create that file.
      const recorded = backup.deleting ? written : await writeRecord(client, written, signal);
      if (plan.action !== undefined) await this.#act(recorded, plan.action, signal);
      return { requeueAfterMs: plan.requeueAfterMs };
    });
  }

  async reconcileSchedule(key: string, signal: AbortSignal): Promise<ReconcileResult> {
    const { namespace, name } = splitKey(key);
    const { schedules, backups, clusters } = this.#parts.caches.in(namespace);
    const object = schedules.get(key);
    const { metrics } = this.#parts;
    if (object?.spec === undefined) {
      metrics.backupDue.remove({ namespace, name });
      return {};
    }
    const present = backups.values().filter(({ metadata }) => metadata.namespace === namespace);
    const { spec, status = {} } = object;
    const now = this.#now();
    const info = { ...identityOf(object), spec, status };
    const runs = runsOf(spec.schedule, spec.timeZone, now);
    const cluster = clusters.get(objectKey(namespace, spec.clusterRef.name));
    const ofCluster = { lacksCluster: cluster === undefined, repairTime: cluster?.status?.drill?.repairTime };
    const plan = planSchedule({ schedule: info, backups: present.map(backupInfo), runs, ...ofCluster }, now);
    const { client } = this.#parts;
    metrics.backupDue.set({ namespace, name }, dueSince(plan.status) / 1000);
    return requeueOnConflict(async () => {
      // Create the backup before the status records the run. If the name is taken, the next reconcile finds its owner.
      if (plan.create !== undefined) await client.create(plan.create, { signal });
      await this.#writeStatus(SCHEDULE_KIND, object, plan.status, signal);
      this.#record(object, plan.events);
      for (const { uid } of plan.remove) {
        const surplus = present.find(({ metadata }) => metadata.uid === uid);
        if (surplus !== undefined) await removeWithData(client, surplus, signal);
      }
      return { requeueAfterMs: plan.requeueAfterMs };
    });
  }

  #cluster(namespace: string, name: string): BackedUpCluster | undefined {
    const object: Cluster | undefined = this.#parts.caches.in(namespace).clusters.get(objectKey(namespace, name));
    if (object === undefined) return undefined;
    const info = clusterInfo(object);
    const { uid, status } = info;
    const members = (status.members ?? []).filter(({ role }) => role === "Leader" || role === "Follower");
    const running = members.filter(({ state }) => state !== "Stopped").map((member) => member.name);
    const isBootstrapping = running.length === 0 && (status.bootstrapTime ?? status.renewal) === undefined;
    const image = status.image ?? this.#parts.defaultImage;
    return {
      name,
      namespace,
      uid,
      image,
      clusterId: status.clusterID ?? "",
      members: running,
      readyMembers: members.filter(({ state }) => state === "Ready").map((member) => member.name),
      tlsSecret: secretForBackups(info),
      awaitedBackup: isBootstrapping ? info.spec.bootstrap?.restore?.backupRef?.name : undefined,
      pods: backupPodsOf(info.spec),
    };
  }

  /** Returns the object as it is after the write. */
  async #writeStatus<T extends Backup | Schedule>(
    kind: string,
    object: T,
    status: object,
    signal: AbortSignal,
  ): Promise<T> {
    const { name, namespace, uid, resourceVersion } = object.metadata;
    if (isDeepStrictEqual(status, object.status ?? {})) return object;
    const written = { apiVersion: API_VERSION, kind, metadata: { name, namespace, uid, resourceVersion }, status };
    return (await this.#parts.client.apply<KubernetesObject>(written, { subresource: "status", signal })) as T;
  }

  async #act(object: Backup, action: BackupAction, signal: AbortSignal): Promise<void> {
    const { client } = this.#parts;
    if (action.type === "setFinalizer") {
      await setFinalizer(client, object, action.present, signal);
      return;
    }
    if (action.type === "deleteJob") {
      const options = { uid: action.job.uid, propagationPolicy: "Foreground", signal } as const;
      await client.delete(RESOURCES.jobs, object.metadata.namespace, action.job.name, options);
      return;
    }
    try {
      await createOnce(client, action.job, signal);
      this.#refusals.delete(keyOf(object));
    } catch (error) {
      if (isRejected(error)) {
        this.#refusals.set(keyOf(object), error.message);
        return;
      }
      if (!isNamespaceTerminating(error)) throw error;
      // No Job can be created in a terminating namespace, so the data is kept and the deletion proceeds.
      await setFinalizer(client, object, false, signal);
    }
  }

  #record(object: KubernetesObject, events: readonly PlannedEvent[]): void {
    for (const { type, reason, message } of events)
      this.#parts.events.record(object, { type, reason, action: "Reconcile", note: message });
  }
}

/** Returns the time of the last run if no backup has succeeded since, and 0 otherwise. */
function dueSince({ lastScheduleTime = "", lastSuccessfulTime = "" }: ConcordBackupScheduleStatus): number {
  const run = Date.parse(lastScheduleTime) || 0;
  const success = Date.parse(lastSuccessfulTime) || 0;
  // An extra run can have the time of the next minute.
  return success < run - 60_000 ? run : 0;
}

async function requeueOnConflict(work: () => Promise<ReconcileResult>): Promise<ReconcileResult> {
  try {
    return await work();
  } catch (error) {
    if (isNotFound(error) || isNamespaceTerminating(error)) return {};
    if (isConflict(error) || isAlreadyExists(error)) return { requeueAfterMs: REQUEUE_MS };
    throw error;
  }
}

async function createOnce(client: RestClient, object: KubernetesObject, signal: AbortSignal): Promise<void> {
  await client.create(object, { signal }).catch((error: unknown) => {
    if (!isAlreadyExists(error)) throw error;
  });
}

/** Brings a backup's annotation up to date with its status, and returns the object as it is after that. */
async function writeRecord(client: RestClient, object: Backup, signal: AbortSignal): Promise<Backup> {
  const { name, namespace, resourceVersion, annotations } = object.metadata;
  const record = canonicalJson(recordOf(backupInfo(object)));
  if (annotations?.[ANNOTATION.backupRecord] === record) return object;
  const metadata = { resourceVersion, annotations: { [ANNOTATION.backupRecord]: record } };
  return client.patchMerge<Backup>(RESOURCES.concordBackups, namespace, name, { metadata }, { signal });
}

/**
 * Deletes a ConcordBackup together with its data. The finalizer is added only now, because it would block deletion
 * whenever the operator is not running.
 */
async function removeWithData(client: RestClient, object: Backup, signal: AbortSignal): Promise<void> {
  const { name, namespace, uid, resourceVersion, finalizers = [] } = object.metadata;
  const annotations = { [ANNOTATION.expired]: uid };
  const metadata = { resourceVersion, annotations, finalizers: [...new Set([...finalizers, FINALIZER])] };
  await client.patchMerge(RESOURCES.concordBackups, namespace, name, { metadata }, { signal });
  await client.delete(RESOURCES.concordBackups, namespace, name, { uid, signal });
}

/** Adds or removes the finalizer. The patch fails if the object was modified concurrently. */
async function setFinalizer(client: RestClient, object: Backup, present: boolean, signal: AbortSignal): Promise<void> {
  const { name, namespace, resourceVersion, finalizers = [] } = object.metadata;
  const others = finalizers.filter((each) => each !== FINALIZER);
  const metadata = { resourceVersion, finalizers: present ? [...others, FINALIZER] : others };
  await client.patchMerge(RESOURCES.concordBackups, namespace, name, { metadata }, { signal });
}

export function backupInfo(object: Backup): BackupInfo {
  const { labels = {}, annotations = {}, finalizers = [] } = object.metadata;
  return { ...identityOf(object), labels, annotations, finalizers, spec: object.spec, status: object.status ?? {} };
}
