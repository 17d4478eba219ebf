import { ambiguityText, chooseCluster, type ListedCluster, mergeClusters } from "../../node/contract/cluster-choice.ts";
import { shortened } from "../../node/backup/find-clusters.ts";
import { type FoundCluster, NEVER_HAD_DATA } from "../../node/contract/saved-backup.ts";
import type { BackupDestination } from "../../operator/api/v1alpha1/backup.ts";
import type { JobInfo } from "../../operator/plan/observed.ts";
import { ANNOTATION, LABEL } from "../../operator/resources/labels.ts";
import { podName, shipperName } from "../../operator/resources/names.ts";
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
const FOLDER = "default/demo/";
export const CONTINUOUS_PATH = `${FOLDER}continuous/`;
const ROOT = "s3://backups/";
const REVISION_BUMP = 1e9;

interface Chain extends ListedCluster {
  readonly shippedBy: string;
  readonly data: Data;
}

interface JobPod {
  readonly containers: readonly { command: string[]; env: { name: string; value?: string }[] }[];
  readonly volumes: readonly { persistentVolumeClaim?: { claimName: string } }[];
}

/** A model of a bucket, of the shipper that fills it, and of the Jobs that read backups and volumes. */
export class Backups {
  readonly #world: World;
  readonly #chains = new Map<string, Chain>();
  /** The full backups by path. */
  readonly files = new Map<string, Data>();
  readonly #headers: FoundCluster[] = [];
  readonly #results = new Map<string, Pick<JobInfo, "state" | "message"> & { readonly endedAt: number }>();
  /** The destinations of the cluster's ConcordBackupSchedules. */
  schedules: readonly BackupDestination[] = [];
  /** Until this time, the bucket denies every listing. */
  deniedUntil = 0;
  /** A cluster that keeps running in another Kubernetes cluster, and shipping to the same bucket. */
  elsewhere: RaftGroup | undefined;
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
        this.#results.set(job.uid, { state: "failed", message: error.message, endedAt });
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
    const { clusterId, base } = group;
    const [path, point] = [`${clusterId}/file-${this.files.size}`, this.#pointOf(group)];
    this.files.set(`${FOLDER}${path}`, dataOf(group));
    this.#headers.push({ clusterId, path, from: point, to: point, ancestors: [...base.keys()], isShipping: false });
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
    return union([...[...this.#chains.values()].map(({ data }) => data), ...this.files.values()]);
  }

  #pointOf({ committed: index, base }: RaftGroup) {
    return { index, revision: 1 + base.size * REVISION_BUMP + index, timeMs: this.#world.now };
  }

  #list(): string {
    const { now } = this.#world;
    if (now < this.deniedUntil) return JSON.stringify({ clusters: [], problems: ["Access denied"] });
    const chains = [...this.#chains.values()].map(({ clusterId, from, to, ancestors }) => {
      return { clusterId, from, to, ancestors, path: `continuous/${clusterId}/`, isShipping: to.timeMs === now };
    });
    return JSON.stringify(shortened({ clusters: mergeClusters([...chains, ...this.#headers]), problems: [] }));
  }

  #ship(): void {
    const world = this.#world;
    const shippedBy = world.find("StatefulSet", shipperName(CLUSTER))?.manifest.metadata.labels?.[LABEL.clusterUid];
    for (const group of world.groups.values()) {
      if (group === this.elsewhere) {
        group.committed += 1;
        world.ledger.acknowledge(group);
      } else if (group.clusterUid !== shippedBy || !world.hasQuorum(group)) continue;
      const { clusterId, committed: index, base } = group;
      const to = this.#pointOf(group);
      const from = this.#chains.get(clusterId)?.from ?? to;
      const location = `${ROOT}${CONTINUOUS_PATH}${clusterId}/`;
      const contents = { ancestors: [...base.keys()], data: dataOf(group), bytes: index, reachesTarget: true };
      this.#chains.set(clusterId, { clusterId, shippedBy: group.clusterUid, location, from, to, ...contents });
    }
  }

  /** Runs a Job, and returns its termination message. */
  #run(job: StoredObject): string {
    const world = this.#world;
    const { containers, volumes } = (job.manifest["spec"] as { template: { spec: JobPod } }).template.spec;
    const { command, env } = containers[0]!;
    const [, , verb, location = ""] = command;
    if (verb === "list") return this.#list();
    const flag = (name: string) => command.find((each) => each.startsWith(`--${name}=`))?.split("=")[1] ?? "";
    const claimName = volumes.find((volume) => volume.persistentVolumeClaim)?.persistentVolumeClaim?.claimName;
    const shippedBy = env.find(({ name }) => name === "CONCORD_SHIPPED_BY")?.value;
    const data = claimName === undefined ? this.#read(location, shippedBy) : this.#readVolume(claimName);
    if (verb === "verify") {
      const disk = this.#diskOf(claimName);
      const { term, applied } = disk ?? {};
      return JSON.stringify({
        clusterId: disk && reportedId(disk),
        keys: applied,
        lastEntry: { term, index: applied },
      });
    }
    const pod = world.pods.get(podName(flag("member-name")));
    if (pod === undefined || world.diskOf(pod)?.raftId !== flag("member-id")) throw new WorldError("another member");
    // The Job of a deleted cluster runs until it is collected, but nothing uses the member that it bootstraps.
    if (ownerOf(job) !== world.object?.uid || world.status.founding === undefined) throw new WorldError("deleted");
    world.grant(pod, flag("cluster-id"), Number(flag("size")), data);
    this.#account(data);
    return "";
  }

  #newestOf(clusterId: string): number | undefined {
    return union([this.#chains.get(clusterId)?.data ?? new Map(), ...this.files.values()]).get(clusterId);
  }

  #diskOf(claimName: string | undefined) {
    return this.#world.disks.get(this.#world.find("PersistentVolumeClaim", claimName ?? "")?.uid ?? "");
  }

  #readVolume(claimName: string): Data {
    const disk = this.#diskOf(claimName);
    if (disk === undefined) throw new WorldError("no such source");
    if (disk.clusterId === "") throw new WorldError(NEVER_HAD_DATA);
    if ([...this.#world.pods.values()].some((pod) => pod.running && pod.claimName === claimName))
      throw new WorldError("locked");
    return this.#world.ledger.dataOn(disk);
  }

  #read(location: string, shippedBy: string | undefined): Data {
    const world = this.#world;
    if (!location.startsWith(ROOT)) {
      const survivor = world.pods.get(new URL(location).hostname.split(".")[0] ?? "");
      if (survivor?.running !== true) throw new WorldError("unreachable");
      return world.ledger.dataOn(world.diskOf(survivor));
    }
    const file = this.files.get(location.slice(ROOT.length));
    if (file !== undefined) return file;
    const chains = [...this.#chains.values()].filter(
      (chain) => chain.location.startsWith(location) && (shippedBy ?? chain.shippedBy) === chain.shippedBy,
    );
    const choice = chooseCluster(chains);
    if (choice.type === "chosen") return choice.cluster.data;
    if (choice.type === "unreachable") throw new WorldError("no such source");
    throw new WorldError(ambiguityText(choice.newest.clusterId, choice.older.clusterId, chains));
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
      const files = status.recovery === undefined ? [] : [...this.files.values()].map((file) => ({ data: file }));
      const chains = [...this.#chains.values(), ...files];
      const [own = ""] = [...data.keys()].slice(-1);
      if (status.recovery !== undefined && data.get(own) !== this.#newestOf(own))
        throw new Error(`The recovery did not take the newest backup of cluster ${own}`);
      ledger.giveUp(
        data,
        chains.flatMap((chain) => (chain.data.has(origin) ? [...chain.data.keys()] : [])),
      );
      ledger.offered = union(chains.map((chain) => chain.data));
    } else if (this.isRequested) {
      const listed = volumeClaimNames?.map((name) => ledger.dataOn(this.#diskOf(name)));
      ledger.giveUp(listed === undefined ? data : union(listed));
    }
    this.isRequested = false;
  }
}
