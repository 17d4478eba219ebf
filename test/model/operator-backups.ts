import { ambiguityText, chooseCluster } from "../../node/contract/cluster-choice.ts";
import { type JobFailure, readJobFailure } from "../../node/contract/saved-backup.ts";
import type { BackupDestination } from "../../operator/api/v1alpha1/backup.ts";
import type { ShipperInfo } from "../../operator/plan/backups/shipper-report.ts";
import type { JobInfo, SavedBackupInfo } from "../../operator/plan/observed.ts";
import { ANNOTATION, LABEL } from "../../operator/resources/labels.ts";
import { podName, shipperName } from "../../operator/resources/names.ts";
import { type Backup, Buckets, FOLDER, revisionOf } from "./operator-buckets.ts";
import { type Data, dataOf, union } from "./operator-ledger.ts";
import {
  CLUSTER,
  ownerOf,
  type RaftGroup,
  reportedId,
  type StoredObject,
  type World,
  WorldError,
} from "./operator-world.ts";

export const BUCKET = { s3: { bucket: "backups" } };
export const CONTINUOUS_PATH = `${FOLDER}continuous/`;
const LOCATION = /^s3:\/\/([^/]+)\/(.*)$/;

const bucketOf = ({ s3 }: BackupDestination): string => s3?.bucket ?? "";

const failure = (report: JobFailure): WorldError => new WorldError(JSON.stringify(report));

interface JobPod {
  readonly containers: readonly { command: string[]; env: { name: string; value?: string }[] }[];
  readonly volumes: readonly { persistentVolumeClaim?: { claimName: string } }[];
}

/** A model of one Kubernetes cluster's shipper and schedules, and of the Jobs that read backups and volumes. */
export class Backups {
  readonly #world: World;
  buckets = new Buckets();
  /** The successful ConcordBackups, newest first. */
  saved: readonly (SavedBackupInfo & { readonly clusterId: string })[] = [];
  /** The continuous backup that the shipper last wrote to. */
  #shipped: Backup | undefined;
  readonly #results = new Map<string, Pick<JobInfo, "state" | "message"> & { readonly endedAt: number }>();
  /** The buckets whose credentials may only write. */
  writeOnly: readonly string[] = [];
  /** The destinations of the cluster's ConcordBackupSchedules. */
  schedules: readonly BackupDestination[] = [];
  /** Until this time, the bucket denies every listing. */
  deniedUntil = 0;
  /** A cluster that keeps running in another Kubernetes cluster, and shipping to the same bucket. */
  elsewhere: RaftGroup | undefined;
  /** Whether no other Kubernetes cluster or destination is in play. Those runs have their own checks. */
  isAlone = true;
  /** Whether the shipper cannot reach its bucket. */
  isCutOff = false;
  /** A backup that has grown within this time counts as growing. Clusters elsewhere ship between two ticks. */
  watchMs = 0;
  /** Whether the user has chosen the current `bootstrap.restore`, which has not been used since. */
  isRequested = false;

  constructor(world: World) {
    this.#world = world;
  }

  tick(): void {
    this.#ship();
    for (const job of this.#world.ofKind("Job")) {
      const { now: endedAt, random } = this.#world;
      const result = this.#results.get(job.uid);
      const { ttlSecondsAfterFinished } = job.manifest["spec"] as { ttlSecondsAfterFinished: number };
      if (result !== undefined && endedAt > result.endedAt + 1000 * ttlSecondsAfterFinished)
        this.#world.delete("Job", job.name);
      if (result !== undefined || !random.chance(0.5)) continue;
      try {
        this.#results.set(job.uid, { state: "succeeded", message: this.#run(job), endedAt });
      } catch (error) {
        if (!(error instanceof WorldError)) throw error;
        this.#results.set(job.uid, {
          state: "failed",
          message: error.message,
          ...readJobFailure(error.message),
          endedAt,
        });
      }
    }
  }

  jobInfo(name: string): JobInfo | undefined {
    const job = this.#world.find("Job", name);
    if (job === undefined) return undefined;
    const restoreHash = job.manifest.metadata.annotations?.[ANNOTATION.restoreHash];
    const foreign = ownerOf(job) !== this.#world.object?.uid;
    const result = foreign
      ? ({ state: "failed", message: "It has another owner" } as const)
      : this.#results.get(job.uid);
    return { name, uid: job.uid, foreign, restoreHash, state: "running", message: "", ...result };
  }

  /** Takes a scheduled backup. */
  save(group: RaftGroup): void {
    for (const destination of this.schedules.length > 0 ? this.schedules : [BUCKET]) {
      const { bucket, path, clusterId, to } = this.buckets.save(bucketOf(destination), group, this.#world.now);
      this.saved = [
        { destination, location: `s3://${bucket}/${path}`, revision: to.revision, clusterId },
        ...this.saved,
      ];
    }
  }

  /** The paths of the full backups in the usual bucket. */
  get paths(): readonly string[] {
    return this.buckets.in(bucketOf(BUCKET)).flatMap(({ path }) => (path.endsWith("/") ? [] : path));
  }

  shipperInfo(): ShipperInfo | undefined {
    const set = this.#world.find("StatefulSet", shipperName(CLUSTER));
    if (set === undefined) return undefined;
    const { annotations } = (set.manifest["spec"] as { template: { metadata: StoredObject["manifest"]["metadata"] } })
      .template.metadata;
    const pod = {
      name: podName(set.name),
      uid: set.uid,
      nodeName: "",
      deleting: false,
      overdue: false,
      isNodeSilent: false,
    };
    const { clusterId = "", from, to, bucket } = this.#shipped ?? {};
    const report = {
      fault: "",
      diverged: false,
      ...(from && to && bucket === this.#shippersBucket && { clusterId, from, to }),
    };
    return {
      pod: { ...pod, templateHash: annotations?.[ANNOTATION.templateHash] },
      problem: "",
      report,
      lastReport: undefined,
    };
  }

  /** Whether the cluster's manifests name the bucket. */
  get isKnown(): boolean {
    return this.#world.spec.continuousBackup !== undefined || this.schedules.length > 0;
  }

  /** Whether the last search for an earlier backup could not read the bucket. */
  get wasDenied(): boolean {
    return this.#world.status.conditions?.some(({ reason }) => reason === "SearchFailed") === true;
  }

  /** The writes in all backups. */
  get data(): Data {
    return union(this.buckets.all.map(({ data }) => data));
  }

  get #shippersBucket(): string | undefined {
    const set = this.#world.find("StatefulSet", shipperName(CLUSTER));
    return set && /s3:\/\/([^/]+)/.exec(JSON.stringify(set.manifest))?.[1];
  }

  #list(bucket: string, watches: boolean): string {
    const { now } = this.#world;
    if (now < this.deniedUntil) return JSON.stringify({ clusters: [], problems: ["The key is wrong"] });
    if (this.writeOnly.includes(bucket)) return JSON.stringify({ clusters: [], problems: ["Denied"], denied: "list" });
    return JSON.stringify(this.buckets.list(bucket, watches ? now - this.watchMs : Infinity));
  }

  #ship(): void {
    const world = this.#world;
    const shippedBy = world.find("StatefulSet", shipperName(CLUSTER))?.manifest.metadata.labels?.[LABEL.clusterUid];
    for (const group of world.groups.values()) {
      if (group === this.elsewhere) {
        group.committed += 1;
        world.ledger.acknowledge(group);
        this.buckets.ship(bucketOf(BUCKET), group, world.now);
      } else if (group.clusterUid === shippedBy && world.hasQuorum(group) && !this.isCutOff)
        this.#shipped = this.buckets.ship(this.#shippersBucket ?? "", group, world.now);
    }
  }

  /** Runs a Job, and returns its termination message. */
  #run(job: StoredObject): string {
    const world = this.#world;
    const { containers, volumes } = (job.manifest["spec"] as { template: { spec: JobPod } }).template.spec;
    const { command, env } = containers[0]!;
    const [, , verb, location = ""] = command;
    if (verb === "list") return this.#list(LOCATION.exec(location)?.[1] ?? "", command.includes("--watch"));
    const flag = (name: string) => command.find((each) => each.startsWith(`--${name}=`))?.split("=")[1] ?? "";
    const claimName = volumes.find((volume) => volume.persistentVolumeClaim)?.persistentVolumeClaim?.claimName;
    const shippedBy = env.find(({ name }) => name === "CONCORD_SHIPPED_BY")?.value;
    const backup = LOCATION.test(location) ? this.#find(location, shippedBy) : undefined;
    const data = backup?.data ?? (claimName === undefined ? this.#readSurvivor(location) : this.#readVolume(claimName));
    const revision = revisionOf(data);
    if (verb === "drill")
      return JSON.stringify({
        backup: location,
        clusterId: backup?.clusterId,
        revision,
        keys: 1,
        restoreSeconds: 1,
        seconds: 1,
      });
    if (verb === "verify") {
      const disk = this.#diskOf(claimName);
      const { term, applied } = disk ?? {};
      return JSON.stringify({
        clusterId: disk && reportedId(disk),
        keys: applied,
        revision,
        lastEntry: { term, index: applied },
      });
    }
    const pod = world.pods.get(podName(flag("member-name")));
    if (pod === undefined || world.diskOf(pod)?.raftId !== flag("member-id")) throw new WorldError("another member");
    // The Job of a deleted cluster runs until it is collected, but nothing uses the member that it bootstraps.
    if (ownerOf(job) !== world.object?.uid || world.status.founding === undefined) throw new WorldError("deleted");
    world.grant(pod, flag("cluster-id"), Number(flag("size")), data);
    this.buckets.restored(flag("cluster-id"), data, backup, world.now);
    this.#account(data);
    return "";
  }

  #diskOf(claimName: string | undefined) {
    return this.#world.disks.get(this.#world.find("PersistentVolumeClaim", claimName ?? "")?.uid ?? "");
  }

  #readVolume(claimName: string): Data {
    const disk = this.#diskOf(claimName);
    if (disk === undefined) throw new WorldError("no such source");
    if (disk.clusterId === "") throw failure({ message: "The data directory is empty", isEmpty: true });
    if ([...this.#world.pods.values()].some((pod) => pod.running && pod.claimName === claimName))
      throw new WorldError("locked");
    return this.#world.ledger.dataOn(disk);
  }

  #readSurvivor(location: string): Data {
    const world = this.#world;
    const survivor = world.pods.get(new URL(location).hostname.split(".")[0] ?? "");
    if (survivor?.running !== true) throw new WorldError("unreachable");
    return world.ledger.dataOn(world.diskOf(survivor));
  }

  #find(location: string, shippedBy: string | undefined): Backup {
    const [, bucket = "", path = ""] = LOCATION.exec(location) ?? [];
    const backups = this.buckets
      .in(bucket)
      .filter((each) => (path.endsWith("/") ? each.path.startsWith(path) : each.path === path))
      .filter(({ clusterUid }) => (shippedBy ?? clusterUid) === clusterUid);
    const clusters = this.buckets.related(backups).map((each) => ({
      ...each,
      reachesTarget: true,
      location: `s3://${bucket}/${FOLDER}${each.path}`,
      bytes: each.to.index,
    }));
    const choice = chooseCluster(clusters);
    if (choice.type === "chosen") return backups.find((each) => each.path === FOLDER + choice.cluster.path)!;
    if (choice.type === "unreachable") throw new WorldError("no such source");
    throw failure({ message: ambiguityText(choice, clusters), olderData: choice.older.location });
  }

  /** Records what the user has given up by asking for the restore that has just brought back `data`. */
  #account(data: Data): void {
    const world = this.#world;
    const { ledger, groups, spec, status } = world;
    const { volumeClaimNames, path } = spec.bootstrap?.restore ?? {};
    const previous = groups.get(status.renewal?.previousClusterID ?? "");
    if (previous !== undefined) ledger.giveUp(data, dataOf(previous).keys());
    else if (status.recovery !== undefined && world.annotations[ANNOTATION.useData] === status.recovery.clusterID) {
      ledger.giveUp(data);
    } else if (path === CONTINUOUS_PATH || status.recovery !== undefined) {
      // Such a path asks for the newest descendant of a cluster, but not for an empty cluster in place of another one.
      const [origin = ""] = data.keys();
      const chains = this.buckets.all.filter((each) => status.recovery !== undefined || each.path.endsWith("/"));
      const [own = ""] = [...data.keys()].slice(-1);
      const newest = Math.max(...chains.map((each) => (each.clusterId === own ? (each.data.get(own) ?? 0) : 0)));
      if (status.recovery !== undefined && data.get(own) !== newest && this.isAlone)
        throw new Error(`The recovery did not take the newest backup of cluster ${own}`);
      ledger.giveUp(
        data,
        chains.flatMap((chain) => (chain.data.has(origin) ? [...chain.data.keys()] : [])),
      );
      if (this.isAlone) ledger.offered = union(chains.map((chain) => chain.data));
    } else if (this.isRequested) {
      const listed = volumeClaimNames?.map((name) => ledger.dataOn(this.#diskOf(name)));
      ledger.giveUp(listed === undefined ? data : union(listed));
    }
    this.isRequested = false;
  }
}
