import { ANNOTATION, LABEL } from "../../operator/resources/labels.ts";
import { memberOfPod, memberSecretName, podName, shipperName } from "../../operator/resources/names.ts";
import type { KubernetesObject } from "../../operator/resources/object.ts";
import type { ConcordClusterSpec } from "../../operator/api/v1alpha1/cluster.ts";
import type { ConcordClusterStatus } from "../../operator/api/v1alpha1/cluster-status.ts";
import type { CertificateInfo, MemberReport, OperationInfo } from "../../operator/plan/observed.ts";
import { tlsOf } from "./operator-certificates.ts";
import { Backups } from "./operator-backups.ts";
import { Divergence } from "./operator-divergence.ts";
import { type Data, Ledger } from "./operator-ledger.ts";
import type { Prng } from "../support/prng.ts";

/**
 * A model of the operator's environment: the API objects of one cluster name, the Kubernetes controllers, disks, processes, and
 * Raft as far as an operator can observe it. Each safety rule is checked where it could be broken.
 */
export interface StoredObject {
  readonly kind: string;
  readonly name: string;
  readonly uid: string;
  readonly createdAt: number;
  resourceVersion: number;
  deleting: boolean;
  manifest: KubernetesObject;
  /** Set while a volume claim has grown but its file system has not. That happens when a newer pod mounts it. */
  resizePendingSince?: number | undefined;
}

export interface Pod {
  readonly name: string;
  readonly uid: string;
  readonly statefulSetUid: string;
  readonly claimName: string;
  readonly image: string;
  readonly templateHash: string;
  readonly createdAt: number;
  readonly nodeName: string;
  labels: Record<string, string>;
  deleting: boolean;
  running: boolean;
  ready: boolean;
  exitedClean: boolean;
  /** The pod temporarily cannot reach the other members. */
  partitioned: boolean;
  /** The time at which its node stopped responding. The pod terminates only when the node returns. */
  lostAt: number | undefined;
  /** An isolated leader keeps reporting this stale state until it learns of its successor. */
  deposed: MemberReport | undefined;
}

/** The content of a volume. A new data directory gets a new Raft id. */
export interface Disk {
  raftId: string;
  clusterId: string;
  /** The disk holds the writes from 1 to this number. */
  applied: number;
  /** The term of its last write. */
  term: number;
  /** No member can run on a full disk. */
  isFull: boolean;
  /** Identifies a history that conflicts with that of its group. */
  history?: number | undefined;
  setAside?: readonly string[];
}

export interface RaftMember {
  readonly id: string;
  readonly name: string;
  readonly clusterId: string;
  learner: boolean;
}

/** The state of a Raft group that a majority has agreed on. */
export interface RaftGroup {
  readonly clusterId: string;
  /** Empty for a group that was restored beside its original. Its writes and its bootstrap do not count. */
  readonly clusterUid: string;
  /** The writes of earlier clusters that it began with. */
  readonly base: Data;
  readonly size: number;
  members: RaftMember[];
  leaderId: string;
  term: number;
  founded: boolean;
  /** The number of acknowledged writes. */
  committed: number;
  compacted: number;
}

export const CLUSTER = { name: "demo", namespace: "default", uid: "0a1b2c3d-demo" } as const;
export const NODES: readonly string[] = Array.from({ length: 8 }, (_, at) => `node-${at}`);
export const BAD_IMAGE = "concord:broken";
/** The version in each image. Any other image has version 0.7.0, which works with all of these. */
const VERSIONS: Readonly<Record<string, string>> = {
  "concord:0.5.0": "0.5.0",
  "concord:0.6.0": "0.6.0",
  "concord:old": "0.6.0",
  "concord:0.8.0": "0.8.0",
  "concord:new": "0.8.0",
};
export const versionOf = ({ image }: Pod): string => VERSIONS[image] ?? "0.7.0";
const LEARNER_STEP = 4;
const OVERDUE_MS = 60_000;

export class WorldError extends Error {}

export class World {
  readonly random: Prng;
  now = 1_800_000_000_000;
  /** The ConcordCluster, or undefined while there is none. */
  object: { readonly uid: string; readonly createdAt: number; isRestored?: boolean } | undefined = {
    uid: CLUSTER.uid,
    createdAt: this.now,
  };
  spec: ConcordClusterSpec = { replicas: 3 };
  annotations: Readonly<Record<string, string>> = {};
  status: ConcordClusterStatus = { observedGeneration: -1 };
  generation = 1;
  clusterResourceVersion = 1;
  readonly objects = new Map<string, StoredObject>();
  readonly pods = new Map<string, Pod>();
  /** The nodes on which pods can be scheduled. */
  nodes: readonly string[] = NODES;
  readonly disks = new Map<string, Disk>();
  /** Certificates in each Secret, by key. */
  readonly certificates = new Map<string, Record<string, CertificateInfo>>();
  /** All Raft groups that were ever bootstrapped, in order. */
  readonly groups = new Map<string, RaftGroup>();
  readonly backups = new Backups(this);
  readonly divergence = new Divergence(this);
  readonly ledger = new Ledger(this);
  /** The requested operations, in order. */
  operations: OperationInfo[] = [];
  /** The number of quorum recoveries and in-place restores that were requested. */
  renewals = 0;
  /**
   * Once the status is lost, the volumes of forgotten members remain, because the operator never deletes unknown ones.
   */
  statusWasLost = false;
  #sequence: number;

  /** @param firstSerial - keeps the UIDs of two worlds apart */
  constructor(random: Prng, firstSerial = 100) {
    this.#sequence = firstSerial;
    this.random = random;
  }

  /** The group that the status names, or else the latest. */
  get group(): RaftGroup | undefined {
    return this.groups.get(this.status.clusterID ?? "") ?? [...this.groups.values()].at(-1);
  }

  next(): number {
    return ++this.#sequence;
  }

  uid(): string {
    return `${this.next().toString(16).padStart(5, "f")}000-uid`;
  }

  hexId(): string {
    return (this.random.next() * 2 ** 20 + this.random.below(2 ** 20)).toString(16).padStart(16, "0");
  }

  find(kind: string, name: string): StoredObject | undefined {
    return this.objects.get(`${kind}/${name}`);
  }

  ofKind(kind: string): StoredObject[] {
    return [...this.objects.values()].filter((object) => object.kind === kind);
  }

  diskOf(pod: Pod): Disk | undefined {
    const claim = this.find("PersistentVolumeClaim", pod.claimName);
    return claim && this.disks.get(claim.uid);
  }

  memberOf(pod: Pod): RaftMember | undefined {
    return this.groupOf(pod)?.members.find((member) => member.id === this.diskOf(pod)?.raftId);
  }

  groupOf(pod: Pod): RaftGroup | undefined {
    return this.groups.get(this.diskOf(pod)?.clusterId ?? "");
  }

  podOf(member: RaftMember): Pod | undefined {
    const pod = this.pods.get(podName(member.name));
    return pod && this.diskOf(pod)?.raftId === member.id ? pod : undefined;
  }

  alive(member: RaftMember): boolean {
    const pod = this.podOf(member);
    const { clusterId, history } = (pod && this.diskOf(pod)) ?? {};
    if (pod?.running !== true || pod.partitioned || this.#refusesPeers(pod)) return false;
    return clusterId === member.clusterId && history === undefined;
  }

  #refusesPeers(pod: Pod): boolean {
    return versionOf(pod) === "0.8.0" && [...this.pods.values()].some((other) => versionOf(other) < "0.7.0");
  }

  voters(group = this.group): RaftMember[] {
    return group?.members.filter((member) => !member.learner) ?? [];
  }

  hasQuorum(group = this.group): boolean {
    const voters = this.voters(group);
    return voters.length > 0 && voters.filter((voter) => this.alive(voter)).length > voters.length / 2;
  }

  /** Returns the voters whose disks still hold their data, so that they can return without intervention. */
  intactVoters(): RaftMember[] {
    return this.voters().filter((voter) =>
      [...this.disks.values()].some((disk) => disk.raftId === voter.id && disk.clusterId === this.group?.clusterId),
    );
  }

  // ---- the API server ----

  apply(manifest: KubernetesObject): StoredObject {
    const key = `${manifest.kind}/${manifest.metadata.name}`;
    const stored = this.objects.get(key);
    if (stored === undefined) {
      const created: StoredObject = {
        kind: manifest.kind,
        name: manifest.metadata.name,
        uid: `uid-${this.next()}`,
        createdAt: this.now,
        resourceVersion: this.next(),
        deleting: false,
        manifest,
      };
      this.objects.set(key, created);
      if (manifest.kind === "PersistentVolumeClaim") this.disks.set(created.uid, this.emptyDisk());
      return created;
    }
    if (JSON.stringify(stored.manifest) !== JSON.stringify(manifest)) {
      if (sizeOf(stored.manifest) !== sizeOf(manifest)) stored.resizePendingSince = this.now;
      stored.manifest = manifest;
      stored.resourceVersion = this.next();
    }
    return stored;
  }

  /** Writes a Secret only at the expected version. Undefined means that it must not exist. */
  replaceSecret(manifest: KubernetesObject, resourceVersion: string | undefined): void {
    const live = this.find("Secret", manifest.metadata.name);
    if (live?.resourceVersion.toString() !== resourceVersion) throw new WorldError("conflict");
    // Server-side apply keeps the owners that a patch has added.
    const volumes = (live?.manifest.metadata.ownerReferences ?? []).filter(({ kind }) => kind !== "ConcordCluster");
    const ownerReferences = [...(manifest.metadata.ownerReferences ?? []), ...volumes];
    this.apply({ ...manifest, metadata: { ...manifest.metadata, ownerReferences } }).resourceVersion = this.next();
  }

  emptyDisk(): Disk {
    return { raftId: this.hexId(), clusterId: "", applied: 0, term: 0, isFull: false };
  }

  /** Deletes an object as the API server and its garbage collector do. */
  delete(kind: string, name: string): void {
    const stored = this.find(kind, name);
    if (stored === undefined) return;
    if (kind === "PersistentVolumeClaim") {
      stored.deleting = true;
      stored.resourceVersion = this.next();
      return;
    }
    this.objects.delete(`${kind}/${name}`);
    if (kind === "Secret") this.certificates.delete(name);
    if (kind === "StatefulSet") {
      for (const pod of this.pods.values()) if (pod.statefulSetUid === stored.uid) pod.deleting = true;
    }
  }

  // ---- controllers, kubelet and Raft ----

  tick(): void {
    this.now += this.random.between(200, 3000);
    this.#collectGarbage();
    this.#endPods();
    this.#collectClaims();
    for (const set of this.ofKind("StatefulSet"))
      if (set.name !== shipperName(CLUSTER) && this.random.chance(0.7)) this.#reconcileStatefulSet(set);
    for (const pod of this.pods.values())
      if (!pod.running && pod.lostAt === undefined && this.random.chance(0.6)) this.#start(pod);
    for (const group of this.groups.values()) this.#raft(group);
    this.backups.tick();
    for (const pod of this.pods.values()) pod.ready = this.#isReady(pod);
  }

  #collectGarbage(): void {
    for (const object of [...this.objects.values()]) {
      const { ownerReferences: owners = [] } = object.manifest.metadata;
      const left = owners.filter(
        ({ kind, name, uid }) => uid === this.object?.uid || this.find(kind, name)?.uid === uid,
      );
      if (left.length === owners.length || !this.random.chance(0.5)) continue;
      if (left.length === 0) this.delete(object.kind, object.name);
      else this.apply({ ...object.manifest, metadata: { ...object.manifest.metadata, ownerReferences: left } });
    }
  }

  #endPods(): void {
    for (const pod of [...this.pods.values()]) {
      if (pod.lostAt === undefined && pod.deleting && this.random.chance(0.6)) this.pods.delete(pod.name);
    }
  }

  #collectClaims(): void {
    for (const claim of this.ofKind("PersistentVolumeClaim")) {
      const used = [...this.pods.values()].some((pod) => pod.claimName === claim.name);
      if (!claim.deleting || used) continue;
      this.objects.delete(`PersistentVolumeClaim/${claim.name}`);
      this.disks.delete(claim.uid);
    }
  }

  #reconcileStatefulSet(set: StoredObject): void {
    const pod = this.pods.get(podName(set.name));
    const { template, replicas } = set.manifest["spec"] as {
      replicas: number;
      template: {
        metadata: { labels: Record<string, string>; annotations: Record<string, string> };
        spec: { containers: { image: string }[]; volumes: { persistentVolumeClaim?: { claimName: string } }[] };
      };
    };
    if (pod !== undefined || replicas === 0) {
      if (pod !== undefined && replicas === 0) pod.deleting = true;
      return;
    }
    this.pods.set(podName(set.name), {
      name: podName(set.name),
      uid: `pod-${this.next()}`,
      statefulSetUid: set.uid,
      claimName: template.spec.volumes[0]?.persistentVolumeClaim?.claimName ?? "",
      image: template.spec.containers[0]?.image ?? "",
      templateHash: template.metadata.annotations[ANNOTATION.templateHash] ?? "",
      createdAt: this.now,
      nodeName: this.#nodeForNext(),
      labels: { ...template.metadata.labels },
      deleting: false,
      running: false,
      ready: false,
      exitedClean: false,
      partitioned: false,
      lostAt: undefined,
      deposed: undefined,
    });
  }

  /** Picks a node as the scheduler does with preferred anti-affinity. */
  #nodeForNext(): string {
    const pods = [...this.pods.values()];
    const crowd = (node: string) => pods.filter(({ nodeName }) => nodeName === node).length;
    const responding = this.nodes.filter(
      (node) => !pods.some((pod) => pod.nodeName === node && pod.lostAt !== undefined),
    );
    return responding.toSorted((a, b) => crowd(a) - crowd(b))[0] ?? "";
  }

  #start(pod: Pod): void {
    const member = memberOfPod(pod.name) ?? "";
    if (pod.image === BAD_IMAGE || !this.certificates.has(memberSecretName(member))) return;
    const disk = this.diskOf(pod);
    if (disk === undefined) return;
    const claim = this.find("PersistentVolumeClaim", pod.claimName);
    if (claim?.resizePendingSince !== undefined && claim.resizePendingSince < pod.createdAt) {
      claim.resizePendingSince = undefined;
      disk.isFull = false;
    }
    if (disk.isFull) return;
    // A removed member learns of its removal from the others, and exits.
    pod.exitedClean = disk.clusterId !== "" && this.memberOf(pod) === undefined && this.hasQuorum(this.groupOf(pod));
    pod.running = !pod.exitedClean;
  }

  #raft(group: RaftGroup): void {
    for (const pod of this.pods.values()) {
      if (pod.running && this.diskOf(pod)?.clusterId === group.clusterId && this.memberOf(pod) === undefined) {
        pod.running = false;
        pod.exitedClean = true;
      }
    }
    if (!this.hasQuorum(group)) {
      group.leaderId = "";
      return;
    }
    const leader = group.members.find((member) => member.id === group.leaderId);
    if (leader === undefined || leader.learner || !this.alive(leader)) this.#elect(group);
    this.divergence.repair(group);
    if (this.voters(group).length >= group.size) group.founded = true;
    if (group.founded) group.committed += 1;
    for (const member of group.members.filter((candidate) => this.alive(candidate))) {
      const disk = this.diskOf(this.podOf(member) as Pod) as Disk;
      // A learner that is far behind receives larger batches.
      const step = LEARNER_STEP + Math.floor((group.committed - disk.applied) / 8);
      disk.applied = member.learner ? Math.min(group.committed, disk.applied + step) : group.committed;
      disk.term = group.term;
    }
    const serves = (member: RaftMember) => this.alive(member) && this.podOf(member)?.labels[LABEL.serving] === "true";
    if (group.clusterUid !== "" && group.members.some(serves)) this.ledger.acknowledge(group);
  }

  /** Applies Raft's election rule: the winner has every acknowledged write. If no voter does, data was lost. */
  #elect(group: RaftGroup): void {
    const alive = this.voters(group).filter((voter) => this.alive(voter));
    const able = alive.filter((voter) => this.diskOf(this.podOf(voter) as Pod)?.applied === group.committed);
    if (able.length === 0)
      throw new WorldError(`Acknowledged writes are lost: no live voter has write ${group.committed}`);
    group.leaderId = this.random.pick(able).id;
    group.term += 1;
  }

  #isReady(pod: Pod): boolean {
    const [member, group] = [this.memberOf(pod), this.groupOf(pod)];
    return member?.learner === false && this.alive(member) && this.hasQuorum(group) && group?.founded === true;
  }

  partition(pod: Pod): void {
    const report = this.report(pod);
    pod.deposed = report?.role === "leader" ? report : undefined;
    pod.partitioned = true;
  }

  /** Fills a pod's disk, so that its member exits whenever it starts. */
  fillDisk(pod: Pod): void {
    const disk = this.diskOf(pod);
    if (disk !== undefined) disk.isFull = true;
    pod.running = false;
  }

  /** Loses a pod's node. Kubernetes deletes the pod, but it stays in Terminating. */
  loseNode(pod: Pod): void {
    pod.lostAt = this.now;
    pod.running = false;
    pod.deleting = true;
  }

  isOverdue(pod: Pod): boolean {
    return pod.lostAt !== undefined && pod.deleting && this.now > pod.lostAt + OVERDUE_MS;
  }

  heal(): void {
    for (const pod of this.pods.values()) {
      pod.lostAt = undefined;
      pod.partitioned = false;
      pod.deposed = undefined;
    }
  }

  // ---- the admin API ----

  /** The member that a new leader has not heard from when it gives its first report. */
  #unheardId: string | undefined;

  report(pod: Pod): MemberReport | undefined {
    const disk = this.diskOf(pod);
    if (!pod.running || disk === undefined) return undefined;
    if (pod.deposed !== undefined) return pod.deposed;
    const member = this.memberOf(pod);
    const group = this.groupOf(pod);
    const isLeader = group !== undefined && group.leaderId === disk.raftId;
    const behind = member?.learner === true && disk.applied < (group?.committed ?? 0);
    const unheardId = this.#unheardId;
    if (isLeader) this.#unheardId = undefined;
    const isActive = (other: RaftMember): boolean => isLeader && other.id !== unheardId && this.alive(other);
    return {
      podName: pod.name,
      podUid: pod.uid,
      ageMs: 0,
      state: group === undefined ? "waiting" : !group.founded ? "founding" : behind ? "recovering" : "running",
      id: disk.raftId,
      name: memberOfPod(pod.name) ?? "",
      clusterId: reportedId(disk),
      clusterUid: pod.labels[LABEL.clusterUid] ?? "",
      role: isLeader ? "leader" : member?.learner === true ? "learner" : "follower",
      leaderId: pod.partitioned ? "" : (group?.leaderId ?? ""),
      term: group?.term ?? 0,
      revision: disk.applied,
      compactRevision: group?.compacted ?? 0,
      lastLog: { term: group?.term ?? 0, index: disk.applied },
      version: versionOf(pod),
      machineVersion: 1,
      machineVersionMax: 1,
      auth: undefined,
      configurationHash: "",
      alarms: [],
      ...this.divergence.report(pod),
      departedIds: [...this.divergence.departedIds],
      tls: tlsOf(this, memberOfPod(pod.name) ?? ""),
      members: (group?.members ?? []).map((other) => ({
        id: other.id,
        name: other.name,
        peerUrls: [],
        learner: other.learner,
        active: isActive(other),
        caughtUp: isActive(other) && this.#caughtUp(other),
      })),
    };
  }

  #caughtUp(member: RaftMember): boolean {
    const pod = this.podOf(member);
    return (
      pod !== undefined && (this.diskOf(pod)?.applied ?? 0) >= (this.groups.get(member.clusterId)?.committed ?? 0) - 2
    );
  }

  grant(pod: Pod, clusterId: string, size: number, base: Data = new Map()): void {
    const disk = this.diskOf(pod);
    if (!pod.running || disk === undefined) throw new WorldError("unreachable");
    if (disk.clusterId === clusterId) return;
    if (disk.clusterId !== "") throw new WorldError("rejected");
    if (disk.raftId !== this.status.founding?.memberID)
      throw new Error("Bootstrapped on a disk that the status does not name");
    const clusterUid = pod.labels[LABEL.clusterUid] ?? "";
    const earlier = [...this.groups.values()].filter((group) => group.clusterUid === clusterUid);
    if (earlier.length > this.renewals) throw new Error(`Bootstrapped ${earlier.length + 1} times`);
    const before = earlier.at(-1);
    if (before !== undefined) this.#checkRenewal(before);
    disk.clusterId = clusterId;
    const name = memberOfPod(pod.name) ?? "";
    this.groups.set(clusterId, {
      clusterId,
      clusterUid,
      base,
      size,
      members: [{ id: disk.raftId, name, clusterId, learner: false }],
      leaderId: "",
      term: 1,
      founded: false,
      committed: 0,
      compacted: 0,
    });
  }

  /** The former cluster must have no quorum, because any write that it accepted would be lost. */
  #checkRenewal(former: RaftGroup): void {
    if (former.clusterId !== this.status.renewal?.previousClusterID)
      throw new Error("Bootstrapped while another cluster exists");
    if (this.hasQuorum(former)) throw new Error("Bootstrapped again while the former cluster accepts writes");
  }

  /** Requires that the pod is the leader and has a majority to commit with. */
  leaderGroup(pod: Pod): RaftGroup {
    const group = this.groupOf(pod);
    if (group === undefined || !pod.running || this.diskOf(pod)?.raftId !== group.leaderId || !this.hasQuorum(group)) {
      throw new WorldError("not leader");
    }
    return group;
  }

  addLearner(leader: Pod, name: string): void {
    const group = this.leaderGroup(leader);
    const pod = this.pods.get(podName(name));
    const disk = pod && this.diskOf(pod);
    if (pod?.running !== true || disk?.clusterId !== "") throw new WorldError("not an empty member");
    disk.clusterId = group.clusterId;
    group.members.push({ id: disk.raftId, name, clusterId: group.clusterId, learner: true });
  }

  promote(leader: Pod, id: string): void {
    const group = this.leaderGroup(leader);
    const member = group.members.find((candidate) => candidate.id === id);
    if (member?.learner !== true || !this.alive(member) || !this.#caughtUp(member)) throw new WorldError("not ready");
    const pod = this.podOf(member) as Pod;
    (this.diskOf(pod) as Disk).applied = group.committed;
    member.learner = false;
    if (!this.hasQuorum()) throw new Error(`Promotion of ${member.name} lost the quorum`);
  }

  removeMember(leader: Pod, id: string): void {
    const group = this.leaderGroup(leader);
    const member = group.members.find((candidate) => candidate.id === id);
    if (member === undefined) throw new WorldError("no such member");
    if (id === group.leaderId) throw new Error("The leader is removed without a transfer");
    group.members = group.members.filter((candidate) => candidate.id !== id);
    if (!this.hasQuorum()) throw new Error(`Removal of ${member.name} lost the quorum`);
  }

  transfer(leader: Pod, id: string): void {
    const group = this.leaderGroup(leader);
    const heir = group.members.find((candidate) => candidate.id === id);
    if (heir === undefined || heir.learner || !this.alive(heir)) throw new WorldError("bad transferee");
    const followers = group.members.filter((member) => member !== heir);
    this.#unheardId = followers[group.term % followers.length]?.id;
    group.leaderId = id;
    group.term += 1;
  }

  /** Checks that a restart by the operator does not break an existing quorum of three or more voters. */
  checkRestart(pod: Pod): void {
    const member = this.memberOf(pod);
    const alive = this.voters().filter((voter) => this.alive(voter)).length;
    if (member === undefined || member.learner || !this.alive(member) || this.voters().length < 3) return;
    if (this.hasQuorum() && alive - 1 <= this.voters().length / 2)
      throw new Error(`Restart of ${pod.name} breaks the quorum`);
  }

  /** Checks that the operator creates a member only after a removed member has freed its node. */
  checkCreate(kind: string, created: string): void {
    const joined = this.status.members?.some(({ name, id }) => name === created && id !== undefined) === true;
    if (kind !== "StatefulSet" || joined || created === shipperName(CLUSTER)) return;
    for (const { name, state } of this.status.members ?? []) {
      const pod = this.pods.get(podName(name));
      const placed = (pod !== undefined && !this.isOverdue(pod)) || this.find("StatefulSet", name) !== undefined;
      if (state === "Removing" && placed)
        throw new Error(`A member is created while the pod of the removed member ${name} still occupies its node`);
    }
  }

  /** Checks a deletion by the operator. These rules do not apply to anyone else. */
  checkDelete(kind: string, name: string, { storage }: ConcordClusterSpec): void {
    if (kind !== "PersistentVolumeClaim") return;
    const claim = this.find(kind, name);
    const disk = claim && this.disks.get(claim.uid);
    if (disk && this.groups.get(disk.clusterId)?.members.some((member) => member.id === disk.raftId)) {
      throw new Error(`The volume of a current member is deleted: ${name}`);
    }
    if (disk?.clusterId && storage?.retentionPolicy?.whenScaled === "Retain")
      throw new Error(`A volume that should be retained is deleted: ${name}`);
  }
}

/** A group that was restored beside its original has a suffix in the model, but reports the same cluster ID. */
export const reportedId = ({ clusterId }: Disk): string => clusterId.replace(/#.*/, "");

export const ownerOf = ({ manifest }: StoredObject): string | undefined =>
  manifest.metadata.ownerReferences?.find(({ kind }) => kind === "ConcordCluster")?.uid;

export const volumeOwnersOf = ({ manifest }: StoredObject): string[] =>
  (manifest.metadata.ownerReferences ?? []).flatMap(({ kind, uid }) => (kind === "PersistentVolumeClaim" ? uid : []));

export const requestedClass = (manifest: KubernetesObject): string | undefined =>
  (manifest["spec"] as { storageClassName?: string } | undefined)?.storageClassName;

/** Kubernetes fills in the default class. */
export const classOf = (manifest: KubernetesObject): string => requestedClass(manifest) ?? "standard";

/** Returns the requested size of a volume claim. */
const sizeOf = (manifest: KubernetesObject): string | undefined =>
  (manifest["spec"] as { resources?: { requests?: { storage?: string } } } | undefined)?.resources?.requests?.storage;
