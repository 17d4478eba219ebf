import { createHash, randomBytes } from "node:crypto";
import { effectiveSpec } from "../api/v1alpha1/defaults.ts";
import { clientCopies } from "../plan/certificates/client-copies.ts";
import type {
  ClientCopyInfo,
  ClusterInfo,
  HashReport,
  JobInfo,
  NodeInfo,
  ObjectInfo,
  Observed,
  OperationInfo,
  OperatorSettings,
  Restoration,
  VolumeClaimInfo,
} from "../plan/observed.ts";
import { identitySecretNames } from "../plan/access.ts";
import { identify } from "../plan/identity/identify.ts";
import { currentOperation } from "../plan/operation.ts";
import { providedSecretNames } from "../plan/certificates/ca.ts";
import { supportedSpec } from "../plan/member-settings.ts";
import { configurationText } from "../resources/configuration.ts";
import {
  anyServiceName,
  caSecretName,
  issuedCaName,
  clientServiceName,
  type ClusterName,
  configMapName,
  memberSecretName,
  memberName,
  memberOfPod,
  objectUid,
  peersServiceName,
  podDisruptionBudgetName,
  restoreJobName,
  serviceAccountName,
  shipperName,
  verifyJobName,
  volumeClaimSerial,
  volumeJobName,
} from "../resources/names.ts";
import { isRejected } from "../runtime/api-error.ts";
import type { Expectations } from "../runtime/expectations.ts";
import {
  controllerOf,
  type KubernetesObject,
  keyOf,
  objectKey,
  type ResourceType,
  RESOURCES,
} from "../runtime/kubernetes-object.ts";
import type { RestClient } from "../runtime/rest-client.ts";
import { BY_CLUSTER_KEY, BY_CLUSTER_UID, clusterUidKey, type Caches, type CacheSet, type Cluster } from "./caches.ts";
import { type CaKey, caKeyOf } from "./certificate-info.ts";
import { NamedCache } from "./named-cache.ts";
import {
  clusterInfo,
  objectInfo,
  podInfo,
  secretData,
  secretInfo,
  statefulSetInfo,
  volumeClaimInfo,
} from "./object-info.ts";
import type { LastAppliedMemory } from "./last-applied.ts";
import { maintenanceAt } from "./maintenance.ts";
import type { MemberClients } from "./member-clients.ts";
import { type JobSources, observeJob } from "./jobs.ts";
import { DeletionPolicy } from "./deletion-policy.ts";
import { initialSource, restoreSource } from "./restore-source.ts";
import { Incidents, stuckObjects } from "./incidents.ts";
import { Nodes } from "./nodes.ts";
import { operationsOf } from "./operations.ts";
import { observeSearches } from "./searches.ts";
import type { PodObject, SecretObject } from "./shapes.ts";
import { ShipperClient } from "./shipper-client.ts";
import { shipperSecretsVersion } from "./shipper-secrets.ts";

/** Polling interval for objects that have one of the operator's names but not its label. */
const FOREIGN_OBJECT_AGE_MS_MAX = 60_000;

/** This is short because an application can be reinstalled at any time, and its pods wait for the Secret's data. */
const COPIES_AGE_MS_MAX = 4_000;

export interface ObserverParts {
  readonly client: RestClient;
  readonly caches: Caches;
  readonly secrets: NamedCache<SecretObject>;
  readonly memberClients: MemberClients;
  readonly expectations: Expectations;
  readonly lastApplied: LastAppliedMemory;
  readonly settings: OperatorSettings;
}

/** Collects the input of `plan` for one cluster. */
export class Observer {
  readonly #parts: ObserverParts;
  readonly #foreignObjects = new Map<string, NamedCache<KubernetesObject>>();
  readonly #nodes: Nodes;
  readonly #incidents: Incidents;
  readonly #shipperClient: ShipperClient;
  readonly #deletionPolicy: DeletionPolicy;

  constructor(parts: ObserverParts) {
    this.#parts = parts;
    this.#nodes = new Nodes(parts.client);
    this.#incidents = new Incidents(parts.client);
    this.#shipperClient = new ShipperClient(parts.client, this.#incidents);
    this.#deletionPolicy = new DeletionPolicy(parts.client);
  }

  /**
   * Collects the state of a cluster from the caches, the API server and its members.
   *
   * @throws ApiError if a read from the API server fails
   */
  async observe(cluster: Cluster, signal: AbortSignal): Promise<Observed> {
    const { caches, memberClients, expectations, lastApplied, settings } = this.#parts;
    // Expectations are checked first, because caches that are read later can only be newer. In the reverse order, an
    // expectation could be met between the two reads, and the plan would use the stale cache.
    const pending = expectations.pending(keyOf(cluster));
    const set = caches.in(cluster.metadata.namespace ?? "");
    const { cluster: info, leftovers } = identify(clusterInfo(cluster), labelledObjects(set, keyOf(cluster)));
    const name: ClusterName = { name: info.name, namespace: info.namespace, uid: info.uid, adoptedBy: info.adoptedBy };
    const pods = set.pods.byIndex(BY_CLUSTER_UID, clusterUidKey(info));
    const sets = set.statefulSets.byIndex(BY_CLUSTER_UID, clusterUidKey(info));
    const statefulSets = sets.map((object) => statefulSetInfo(object, lastApplied.get("StatefulSet", object)));
    const now = Date.now();
    const claims = set.volumeClaims.byIndex(BY_CLUSTER_UID, clusterUidKey(info));
    const volumeClaims = claims.map((object) =>
      volumeClaimInfo(object, lastApplied.get("PersistentVolumeClaim", object), now),
    );
    const members = new Set([
      ...statefulSets.map((each) => each.name),
      ...(info.status.members ?? []).map((each) => each.name),
      ...volumeClaims.flatMap((each) => {
        const serial = volumeClaimSerial(name, each.name);
        return serial === undefined ? [] : [memberName(name, serial)];
      }),
    ]);
    const operations = operationsOf(set, name);
    const current = currentOperation(operations);
    const [shipperSet] = sets.filter(({ metadata }) => metadata.name === shipperName(name));
    const memberSets = sets.filter((set) => set !== shipperSet);
    const stuck = stuckObjects({ statefulSets: memberSets, pods, volumeClaims: claims }, now);
    const [objects, secrets, givenSecrets, clientCopies, reports, restoration, nodes, incidents, shipper] =
      await Promise.all([
        this.#objects(set, name, info.spec, signal),
        this.#secrets(info, members, pods, signal),
        this.#givenSecrets(name, info.spec, signal),
        observeClientCopies(this.#parts.secrets, info, signal),
        memberClients.probe(name, pods, signal),
        this.#restoration(set, info, signal),
        this.#nodesOf(pods, volumeClaims, signal),
        this.#incidents.of(stuck, signal),
        shipperSet && this.#shipperClient.observe(name, shipperSet, signal),
      ]);
    const workload = { cluster: info, settings, statefulSets, pods: pods.map((pod) => podInfo(pod, now)) };
    return {
      ...workload,
      objects,
      nodes,
      incidents,
      volumeClaims,
      secrets,
      givenSecrets,
      clientCopies,
      reports,
      rejections: lastApplied.rejections(objectKey(info.namespace, info.name)),
      clientUserCreatedIn: lastApplied.clientUsers.get(objectKey(info.namespace, info.name)),
      pending,
      configurationHash: createHash("sha256")
        .update(configurationText(supportedSpec({ ...workload, volumeClaims })))
        .digest("hex"),
      maintenance: maintenanceAt(info.spec.maintenanceWindows, now),
      operations,
      hashes: await this.#hashes(name, pods, current, signal),
      restoration,
      leftovers,
      ...(await observeSearches(this.#jobSources, caches, { cluster: info, settings, leftovers }, signal)),
      // The policy is cluster-scoped, so a namespaced operator cannot read it.
      isDeletionPolicyInstalled:
        info.spec.deletionProtection === true && caches.watchesAll
          ? await this.#deletionPolicy.isInstalled(signal)
          : undefined,
      verification: current?.spec.restore && (await this.#verification(name, current, signal)),
      shipper,
      shipperSecretsVersion: await shipperSecretsVersion(this.#parts.secrets, info, shipperSet, signal),
      restoreSource: current?.spec.restore && restoreSource(set, info, current.spec.restore),
      proposedClusterId: randomBytes(8).toString("hex"),
    };
  }

  /** Drops the state of a deleted cluster. */
  forget(clusterUid: string): void {
    this.#shipperClient.forget(clusterUid);
  }

  get #jobSources(): JobSources {
    return { client: this.#parts.client, incidents: this.#incidents };
  }

  #nodesOf(
    pods: readonly PodObject[],
    claims: readonly VolumeClaimInfo[],
    signal: AbortSignal,
  ): Promise<readonly NodeInfo[]> {
    // Nodes are cluster-scoped, so a namespaced operator cannot read them.
    if (!this.#parts.caches.watchesAll) return Promise.resolve([]);
    const taken = pods.flatMap(({ spec }) => spec?.nodeName ?? []);
    const hasUnscheduled = pods.length > taken.length;
    const names = [...taken, ...(hasUnscheduled ? claims.flatMap(({ nodeName }) => nodeName ?? []) : [])];
    return new Set(taken).size < taken.length ? this.#nodes.all(names, signal) : this.#nodes.named(names, signal);
  }

  async #restoration(set: CacheSet, info: ClusterInfo, signal: AbortSignal): Promise<Restoration | undefined> {
    const { namespace, status } = info;
    const { renewal, founding, bootstrapTime } = status;
    const desired = initialSource(info);
    if (bootstrapTime !== undefined || (renewal === undefined && desired === undefined)) return undefined;
    const names = renewal === undefined ? desired?.volumeClaimNames : undefined;
    const isBackup = renewal === undefined && names === undefined;
    const found = isBackup && desired ? restoreSource(set, info, desired) : { source: renewal, fault: "" };
    if (founding === undefined) return { ...found, job: undefined };
    const look = (name: string) => observeJob(this.#jobSources, { namespace, name, ownerUid: objectUid(info) }, signal);
    const volume = async (claimName: string, at: number) => ({ claimName, job: await look(volumeJobName(info, at)) });
    return {
      ...found,
      job: await look(restoreJobName(founding.member)),
      volumes: names && (await Promise.all(names.map(volume))),
    };
  }

  #verification(cluster: ClusterName, operation: OperationInfo, signal: AbortSignal): Promise<JobInfo | undefined> {
    const job = {
      namespace: cluster.namespace,
      name: verifyJobName(cluster, operation.uid),
      ownerUid: objectUid(cluster),
    };
    return observeJob(this.#jobSources, job, signal);
  }

  /**
   * Collects the members' hashes for a consistency check. Hashing scans all of a member's data, so only that operation
   * requests it.
   */
  async #hashes(
    cluster: ClusterName,
    pods: readonly PodObject[],
    operation: OperationInfo | undefined,
    signal: AbortSignal,
  ): Promise<readonly HashReport[] | undefined> {
    const { spec, status } = operation ?? {};
    if (spec?.checkConsistency === undefined || status?.revision === undefined) return undefined;
    return this.#parts.memberClients.hashes(cluster, pods, status.revision, signal);
  }

  async #objects(
    set: CacheSet,
    cluster: ClusterName,
    spec: ClusterInfo["spec"],
    signal: AbortSignal,
  ): Promise<ObjectInfo[]> {
    const { namespace } = cluster;
    const kinds = [
      { type: RESOURCES.configMaps, store: set.configMaps, names: [configMapName(cluster)] },
      { type: RESOURCES.serviceAccounts, store: set.serviceAccounts, names: [serviceAccountName(cluster)] },
      {
        type: RESOURCES.services,
        store: set.services,
        names: [clientServiceName(cluster), peersServiceName(cluster), anyServiceName(cluster)],
      },
      {
        type: RESOURCES.podDisruptionBudgets,
        store: set.podDisruptionBudgets,
        names: [podDisruptionBudgetName(cluster)],
      },
    ];
    const info: ObjectInfo[] = [];
    for (const { type, store, names } of kinds) {
      const found = new Map(
        store.byIndex(BY_CLUSTER_UID, clusterUidKey(cluster)).map((object) => [object.metadata.name, object]),
      );
      for (const name of names) {
        if (found.has(name)) continue;
        const existing =
          store.get(objectKey(namespace, name)) ?? (await this.#foreignObject(type, namespace, name, signal));
        if (existing !== undefined) found.set(name, existing);
      }
      for (const object of found.values()) {
        info.push(objectInfo(type.kind, object, this.#parts.lastApplied.get(type.kind, object)));
      }
    }
    const { tls } = effectiveSpec(spec, "");
    for (const ca of ["client", "peer"] as const) {
      if (tls[ca].issuerRef === undefined) continue;
      const type = RESOURCES.certificates;
      const found = await this.#parts.client.get(type, namespace, issuedCaName(cluster, ca), { signal });
      if (found !== undefined) info.push(objectInfo(type.kind, found, this.#parts.lastApplied.get(type.kind, found)));
    }
    return info;
  }

  #foreignObject(
    type: ResourceType,
    namespace: string,
    name: string,
    signal: AbortSignal,
  ): Promise<KubernetesObject | undefined> {
    let cache = this.#foreignObjects.get(type.plural);
    if (cache === undefined) {
      cache = new NamedCache<KubernetesObject>(this.#parts.client, type, { ageMsMax: FOREIGN_OBJECT_AGE_MS_MAX });
      this.#foreignObjects.set(type.plural, cache);
    }
    return cache.getUnless(namespace, name, signal, () => true);
  }

  /**
   * Reads the Secrets that the user provides. They can be corrected or renewed at any time, and missing ones are
   * probably about to be created.
   */
  async #givenSecrets(
    { namespace, ...cluster }: ClusterName,
    spec: ClusterInfo["spec"],
    signal: AbortSignal,
  ): Promise<Observed["givenSecrets"]> {
    const { secrets } = this.#parts;
    const read = async (name: string) =>
      (await secrets.getUnless(namespace, name, signal, () => true)) ?? (await secrets.read(namespace, name, signal));
    const found = await Promise.all(providedSecretNames({ namespace, ...cluster }, spec).map(read));
    return found.filter((secret) => secret !== undefined).map((secret) => secretInfo(secret, [], undefined));
  }

  async #secrets(
    cluster: ClusterInfo,
    members: ReadonlySet<string>,
    pods: readonly PodObject[],
    signal: AbortSignal,
  ): Promise<Observed["secrets"]> {
    const caNames = [caSecretName(cluster, "client"), caSecretName(cluster, "peer")];
    const leafNames = [...identitySecretNames(cluster), ...[...members].map(memberSecretName)];
    // A pod may be waiting for a Secret that was deleted.
    const awaited = pods
      .filter(({ status }) => status?.phase === "Pending")
      .map(({ metadata }) => memberSecretName(memberOfPod(metadata.name) ?? ""));
    const blocks = (secret: SecretObject): boolean =>
      controllerOf(secret)?.uid !== objectUid(cluster) ||
      secret.metadata.deletionTimestamp !== undefined ||
      awaited.includes(secret.metadata.name);
    const read = (name: string) => this.#parts.secrets.getUnless(cluster.namespace, name, signal, blocks);
    const authorities = (await Promise.all(caNames.map(read))).filter((secret) => secret !== undefined);
    const leaves = (await Promise.all(leafNames.map(read))).filter((secret) => secret !== undefined);
    const keys: CaKey[] = [];
    for (const secret of authorities) {
      const key = caKeyOf(secretData(secret).get("tls.crt"));
      if (key !== undefined) keys.push(key);
    }
    return [...authorities, ...leaves].map((secret) =>
      secretInfo(secret, keys, this.#parts.lastApplied.get("Secret", secret)),
    );
  }
}

/** Returns the objects that are labelled with a cluster's name, whichever cluster of that name they belong to. */
function labelledObjects(set: CacheSet, key: string): readonly ObjectInfo[] {
  const kinds = [
    [RESOURCES.services, set.services],
    [RESOURCES.configMaps, set.configMaps],
    [RESOURCES.serviceAccounts, set.serviceAccounts],
    [RESOURCES.podDisruptionBudgets, set.podDisruptionBudgets],
    [RESOURCES.statefulSets, set.statefulSets],
    [RESOURCES.persistentVolumeClaims, set.volumeClaims],
  ] as const;
  return kinds.flatMap(([{ kind }, store]) =>
    store.byIndex(BY_CLUSTER_KEY, key).map((object) => objectInfo(kind, object, undefined)),
  );
}

/** Reads the Secrets in other namespaces that should receive the client certificate. */
const observeClientCopies = (
  secrets: NamedCache<SecretObject>,
  cluster: ClusterInfo,
  signal: AbortSignal,
): Promise<readonly ClientCopyInfo[]> =>
  Promise.all(
    clientCopies(cluster, cluster.spec).map(async (copy) => {
      try {
        const secret = await secrets.get(copy.namespace, copy.name, signal, COPIES_AGE_MS_MAX);
        return { ...copy, secret: secret && secretInfo(secret, [], undefined), unreadable: undefined };
      } catch (error) {
        if (!isRejected(error)) throw error;
        return { ...copy, secret: undefined, unreadable: error.message };
      }
    }),
  );
