import { ANNOTATION } from "../../operator/resources/labels.ts";
import { isDecisive, type Action, type DecisiveAction } from "../../operator/plan/actions.ts";
import { isDeepStrictEqual } from "node:util";
import type { CertificateInfo, MemberReport, ObjectInfo, Observed, PodInfo } from "../../operator/plan/observed.ts";
import { plan, type Plan } from "../../operator/plan/plan.ts";
import { checkTrust, issue } from "./operator-certificates.ts";
import { CLUSTER, WorldError, type World, type Pod, type StoredObject } from "./operator-world.ts";

/** Probabilities of the faults that affect the operator. */
export interface FaultRates {
  /** Probability that the caches are stale in a pass. */
  readonly stale: number;
  /** Probability that a member's response is lost in a pass. */
  readonly lostResponse: number;
  /**
   * Probability that the process crashes before an action, and that it crashes after it without knowing the outcome.
   */
  readonly crash: number;
}

/** No faults at all. */
export const FAIR: FaultRates = { stale: 0, lostResponse: 0, crash: 0 };

interface Caches {
  readonly objects: readonly StoredObject[];
  readonly pods: readonly Pod[];
  readonly certificates: ReadonlyMap<string, Record<string, CertificateInfo>>;
  readonly cluster: Observed["cluster"];
  readonly operations: Observed["operations"];
}

class Crash extends Error {}

/**
 * A small model of the operator's impure half: caches that lag, memory that is lost, and actions with preconditions.
 */
export class OperatorProcess {
  readonly #world: World;
  #caches: Caches;
  #lastApplied = new Map<string, { hash: string; resourceVersion: string }>();
  /** The operator's own writes, which the caches must catch up with. */
  #expected = new Map<string, number>();
  #faults = FAIR;
  readonly trace: string[] = [];

  constructor(world: World) {
    this.#world = world;
    this.#caches = this.#snapshot();
  }

  /** Runs one pass, and returns the plan and whether anything was written. */
  pass(faults: FaultRates): { readonly plan: Plan; readonly wrote: boolean } {
    const world = this.#world;
    this.#faults = faults;
    if (!world.random.chance(faults.stale)) this.#caches = this.#snapshot();
    const observed = this.#observe(faults);
    const next = plan(observed, world.now);
    const decisive = next.actions.filter(isDecisive);
    if (decisive.length > 1) throw new Error(`${decisive.length} decisive actions in one plan`);
    // The world may change between the observation and the actions.
    if (faults !== FAIR && world.random.chance(0.3)) world.tick();
    let wrote = false;
    try {
      wrote = this.#writeStatus(observed, next);
      wrote = this.#writeOperations(next) || wrote;
      for (const action of next.actions) {
        this.#maybeCrash(faults);
        this.#execute(action);
        wrote = true;
        this.#maybeCrash(faults);
      }
    } catch (error) {
      if (error instanceof Crash) this.restart();
      else if (!(error instanceof WorldError)) throw error;
    }
    return { plan: next, wrote };
  }

  /** Loses all memory and refills the caches. */
  restart(): void {
    this.trace.push("restart");
    this.#lastApplied = new Map();
    this.#expected = new Map();
    this.#caches = this.#snapshot();
  }

  #maybeCrash(faults: FaultRates): void {
    if (this.#world.random.chance(faults.crash)) throw new Crash();
  }

  #snapshot(): Caches {
    const world = this.#world;
    return {
      objects: [...world.objects.values()].map((object) => ({ ...object })),
      pods: [...world.pods.values()].map((pod) => ({ ...pod, labels: { ...pod.labels } })),
      certificates: new Map(world.certificates),
      operations: [...world.operations],
      cluster: {
        ...CLUSTER,
        generation: world.generation,
        resourceVersion: String(world.clusterResourceVersion),
        createdAt: world.now,
        deleting: false,
        annotations: {},
        spec: world.spec,
        status: world.status,
      },
    };
  }

  #observe(faults: FaultRates): Observed {
    const { objects, pods, certificates, cluster } = this.#caches;
    const ofKinds = (...kinds: string[]) => objects.filter((object) => kinds.includes(object.kind));
    return {
      cluster,
      settings: { defaultImage: "concord:1", clusterDomain: "cluster.local", assignsUserIds: false },
      objects: ofKinds("ConfigMap", "Service", "ServiceAccount", "PodDisruptionBudget").map((object) =>
        this.#info(object),
      ),
      statefulSets: ofKinds("StatefulSet").map((object) => ({
        ...this.#info(object),
        ...templateInfo(object),
        settled: true,
        replicas: (object.manifest["spec"] as { replicas: number }).replicas,
        readyReplicas: 1,
      })),
      pods: pods.map((pod) => podInfo(pod, this.#world.isOverdue(pod))),
      nodes: this.#world.nodes.map((name) => {
        const lostAt = pods.find((pod) => pod.nodeName === name && pod.lostAt !== undefined)?.lostAt;
        const silentMs = lostAt === undefined ? 0 : this.#world.now - lostAt;
        return { name, gone: false, silentMs, labels: {}, taints: [] };
      }),
      incidents: [],
      volumeClaims: ofKinds("PersistentVolumeClaim").map((object) => ({
        ...this.#info(object),
        phase: "Bound",
        requestedSize: "1Gi",
        storageClassName: undefined,
        nodeName: undefined,
        restartRequestedSince: object.resizePendingSince,
      })),
      secrets: ofKinds("Secret").map((object) => ({
        ...this.#info(object),
        certificates: certificates.get(object.name) ?? {},
        keys: [],
      })),
      givenSecrets: [],
      clientCopies: [],
      reports: this.#reports(faults),
      rejections: [],
      pending: [...this.#expected]
        .filter(([key, version]) => !this.#shows(key, version))
        .map(([key]) => ({ kind: key, name: key, waitingFor: "own write" })),
      configurationHash: "",
      maintenance: { open: true, changesAt: undefined, fault: undefined },
      operations: this.#caches.operations,
      hashes: undefined,
      verification: undefined,
      // The model treats sending the data and bootstrapping as one step.
      restoration: undefined,
      retainedClaims: [],
      shipper: undefined,
      restoreSource: undefined,
      proposedClusterId: this.#world.hexId(),
    };
  }

  #shows(key: string, version: number): boolean {
    const operation = this.#caches.operations.find(({ uid }) => key === `operation ${uid}`);
    if (operation !== undefined) return Number(operation.resourceVersion) >= version;
    if (key === "cluster") return Number(this.#caches.cluster.resourceVersion) >= version;
    if (version < 0) {
      // After a deletion, the object with this uid must be gone or terminating.
      const uid = key;
      const pod = this.#caches.pods.find((candidate) => candidate.uid === uid);
      const object = this.#caches.objects.find((candidate) => candidate.uid === uid);
      return (pod === undefined || pod.deleting) && (object === undefined || object.deleting);
    }
    const object = this.#caches.objects.find((candidate) => `${candidate.kind}/${candidate.name}` === key);
    return object === undefined ? !this.#world.objects.has(key) : object.resourceVersion >= version;
  }

  #reports(faults: FaultRates): MemberReport[] {
    const { random } = this.#world;
    return this.#caches.pods
      .map((cached) => this.#world.pods.get(cached.name))
      .filter((pod): pod is Pod => pod !== undefined)
      .map((pod) => this.#world.report(pod))
      .filter((report): report is MemberReport => report !== undefined && !random.chance(faults.lostResponse))
      .map((report) => ({ ...report, ageMs: random.below(3000) }));
  }

  #info(object: StoredObject): ObjectInfo {
    const { metadata } = object.manifest;
    return {
      kind: object.kind,
      name: object.name,
      uid: object.uid,
      resourceVersion: String(object.resourceVersion),
      contentVersion: String(object.resourceVersion),
      deleting: object.deleting,
      labels: metadata.labels ?? {},
      annotations: metadata.annotations ?? {},
      controllerUid: object.kind === "PersistentVolumeClaim" ? undefined : CLUSTER.uid,
      lastApplied: this.#lastApplied.get(`${object.kind}/${object.name}`),
    };
  }

  #writeStatus(observed: Observed, next: Plan): boolean {
    const world = this.#world;
    if (isDeepStrictEqual(next.status, observed.cluster.status)) return false;
    if (String(world.clusterResourceVersion) !== observed.cluster.resourceVersion) throw new WorldError("conflict");
    const before = world.status.clusterID;
    const renewed = next.status.renewal?.previousClusterID === before;
    if (before !== undefined && next.status.clusterID !== before && !renewed) throw new Error("The cluster id changed");
    world.status = next.status;
    world.clusterResourceVersion = world.next();
    this.#expected.set("cluster", world.clusterResourceVersion);
    return true;
  }

  #writeOperations({ operations }: Plan): boolean {
    const world = this.#world;
    let wrote = false;
    for (const { operation, status } of operations) {
      const at = world.operations.findIndex(({ uid }) => uid === operation.uid);
      const live = world.operations[at];
      if (live?.resourceVersion !== operation.resourceVersion) throw new WorldError("conflict");
      if (isDeepStrictEqual(status, operation.status)) continue;
      const resourceVersion = world.next();
      world.operations[at] = { ...live, status, resourceVersion: String(resourceVersion) };
      this.#expected.set(`operation ${operation.uid}`, resourceVersion);
      wrote = true;
    }
    return wrote;
  }

  #execute(action: Action): void {
    const world = this.#world;
    if (isDecisive(action)) this.trace.push(describe(action));
    switch (action.type) {
      case "apply": {
        const key = `${action.object.kind}/${action.object.metadata.name}`;
        const live = world.objects.get(key);
        if (action.uid !== undefined && live?.uid !== action.uid) throw new WorldError("another object");
        if (live?.deleting === true) throw new WorldError("is being deleted");
        if (live === undefined && this.#faults === FAIR)
          world.checkCreate(action.object.kind, action.object.metadata.name);
        const stored = world.apply(action.object);
        this.#lastApplied.set(key, { hash: action.hash, resourceVersion: String(stored.resourceVersion) });
        this.#expected.set(key, stored.resourceVersion);
        return;
      }
      case "issueAuthority":
      case "issueLeaves":
        world.replaceSecret(action.secret, action.resourceVersion);
        world.certificates.set(action.secret.metadata.name, issue(world, action));
        checkTrust(world);
        return;
      case "copyClientSecret":
        throw new Error("The model has only one namespace");
      case "labelPod": {
        const pod = this.#pod(action.podName, action.podUid);
        for (const [label, value] of Object.entries(action.labels)) {
          if (value === null) Reflect.deleteProperty(pod.labels, label);
          else pod.labels[label] = value;
        }
        return;
      }
      case "grantFounding": {
        const { founding, clusterID } = world.status;
        if (clusterID !== action.clusterId || founding?.member !== action.target.memberName) {
          throw new Error("The status does not record this bootstrap");
        }
        const claim = world.find("PersistentVolumeClaim", action.volumeClaimName);
        if (claim?.uid !== action.volumeClaimUid) throw new WorldError("another volume");
        world.grant(this.#pod(action.target.podName, action.target.podUid), action.clusterId, action.size);
        return;
      }
      case "addLearner":
        world.addLearner(this.#pod(action.leader.podName, action.leader.podUid), action.memberName);
        return;
      case "promote":
        world.promote(this.#pod(action.leader.podName, action.leader.podUid), action.memberId);
        return;
      case "removeMember":
        world.removeMember(this.#pod(action.leader.podName, action.leader.podUid), action.memberId);
        return;
      case "transferLeadership":
        world.transfer(this.#pod(action.leader.podName, action.leader.podUid), action.toId);
        return;
      case "createJob":
        throw new Error("The model has no restores");
      case "disarmAlarms":
        throw new Error("The model has no alarms");
      case "setAuth":
      case "raiseVersion":
        throw new Error("The model has no users");
      case "compact":
        world.leaderGroup(this.#pod(action.leader.podName, action.leader.podUid)).compacted = action.revision;
        return;
      case "deletePod":
        if (this.#faults === FAIR) world.checkRestart(this.#pod(action.podName, action.podUid));
        this.#pod(action.podName, action.podUid).deleting = true;
        this.#expected.set(action.podUid, -1);
        return;
      case "deleteObject": {
        const live = world.find(action.kind, action.name);
        if (live?.uid !== action.uid) throw new WorldError("another object");
        world.checkDelete(action.kind, action.name);
        world.delete(action.kind, action.name);
        this.#expected.set(action.uid, -1);
        return;
      }
    }
  }

  #pod(name: string, uid: string): Pod {
    const pod = this.#world.pods.get(name);
    if (pod?.uid !== uid) throw new WorldError("another pod");
    return pod;
  }
}

function templateInfo(set: StoredObject): { templateHash: string | undefined; image: string | undefined } {
  const { template } = set.manifest["spec"] as {
    template: { metadata: { annotations: Record<string, string> }; spec: { containers: { image: string }[] } };
  };
  return {
    templateHash: template.metadata.annotations[ANNOTATION.templateHash],
    image: template.spec.containers[0]?.image,
  };
}

function podInfo(pod: Pod, overdue: boolean): PodInfo {
  return {
    name: pod.name,
    uid: pod.uid,
    resourceVersion: "1",
    createdAt: pod.createdAt,
    deleting: pod.deleting,
    overdue,
    labels: pod.labels,
    annotations: { [ANNOTATION.templateHash]: pod.templateHash },
    controllerUid: pod.statefulSetUid,
    ready: pod.ready,
    readyMs: pod.ready ? 60_000 : 0,
    running: pod.running,
    nodeName: pod.nodeName,
    problem: undefined,
    unscheduledMs: 0,
    restartCount: 0,
    lastTermination: pod.exitedClean ? { exitCode: 0, reason: "Completed", code: "", message: "" } : undefined,
    waitingReason: pod.running ? undefined : pod.exitedClean ? "CrashLoopBackOff" : "ImagePullBackOff",
  };
}

function describe(action: DecisiveAction): string {
  switch (action.type) {
    case "grantFounding":
      return `${action.type} ${action.target.memberName}`;
    case "transferLeadership":
      return `${action.type} ${action.toName}`;
    case "createJob":
      return `${action.type} ${action.job.metadata.name}`;
    case "compact":
      return `${action.type} ${action.revision}`;
    case "setAuth":
    case "raiseVersion":
    case "disarmAlarms":
      return action.type;
    case "deletePod":
      return `${action.type} ${action.podName}`;
    case "deleteObject":
      return `${action.type} ${action.kind} ${action.name}`;
    case "addLearner":
    case "promote":
    case "removeMember":
      return `${action.type} ${action.memberName}`;
  }
}
