import { isIPv6 } from "node:net";
import { AdminClient, ConcordError } from "../../node/client/index.ts";
import type { HashReport, MemberReport } from "../plan/observed.ts";
import {
  adminSecretName,
  CLIENT_PORT,
  type ClusterName,
  memberHost,
  memberOfPod,
  objectUid,
} from "../resources/names.ts";
import type { Logger } from "../runtime/logger.ts";
import { FairQueue } from "../../common/fair-queue.ts";
import { secretData } from "./object-info.ts";
import type { NamedCache } from "./named-cache.ts";
import type { PodObject, SecretObject } from "./shapes.ts";

export interface MemberClientsOptions {
  /** Port of the admin API. @default CLIENT_PORT */
  readonly port?: number;
  /** Timeout of one status request, in milliseconds. @default 2000 */
  readonly probeMs?: number;
  /** Maximum concurrent status requests across all clusters. @default 16 */
  readonly concurrency?: number;
  /** A response is reused for this many milliseconds. @default 1000 */
  readonly freshMs?: number;
}

/** The operator's own certificate for one cluster. */
interface Identity {
  readonly version: string;
  readonly tls: { readonly ca: string; readonly cert: string; readonly key: string };
}

interface MemberClient {
  readonly client: AdminClient;
  /** The pod IP and certificate version that the client was created with. */
  readonly reach: string;
  report: { readonly value: Omit<MemberReport, "ageMs">; readonly atMs: number } | undefined;
  /** Cached, because computing a hash scans all of the member's data. */
  hash: { readonly revision: number; readonly report: HashReport } | undefined;
}

/**
 * Clients for the members' admin APIs. Each connects to the pod's IP address, but verifies the certificate against the
 * member's DNS name. Neither DNS nor a stale address can therefore lead to the wrong member, and the operator can also
 * run outside the Kubernetes cluster.
 */
export class MemberClients {
  readonly #secrets: NamedCache<SecretObject>;
  readonly #log: Logger;
  readonly #options: MemberClientsOptions;
  readonly #slots: FairQueue;
  /** Keyed by pod UID. */
  readonly #clients = new Map<string, MemberClient>();
  readonly #podsOf = new Map<string, ReadonlySet<string>>();

  constructor(secrets: NamedCache<SecretObject>, log: Logger, options: MemberClientsOptions = {}) {
    this.#secrets = secrets;
    this.#log = log;
    this.#options = options;
    this.#slots = new FairQueue(options.concurrency ?? 16);
  }

  /** Requests the status of every pod. Pods that do not respond are omitted. */
  async probe(cluster: ClusterName, pods: readonly PodObject[], signal: AbortSignal): Promise<readonly MemberReport[]> {
    await this.#closeStale(cluster, pods);
    const identity = await this.#identity(cluster, signal);
    if (identity === undefined) return [];
    const reports = await Promise.all(pods.map((pod) => this.#probeOne(cluster, pod, identity, signal)));
    return reports.filter((report) => report !== undefined);
  }

  /** Requests every pod's data hash at a revision. Pods that lack the revision or do not respond are omitted. */
  async hashes(
    cluster: ClusterName,
    pods: readonly PodObject[],
    revision: number,
    signal: AbortSignal,
  ): Promise<readonly HashReport[]> {
    const reports = pods.map(async (pod): Promise<HashReport | undefined> => {
      const entry = this.#clients.get(pod.metadata.uid ?? "");
      const memberId = entry?.report?.value.id;
      if (entry?.hash?.revision === revision) return entry.hash.report;
      const admin = await this.open(cluster, pod, signal);
      if (admin === undefined || memberId === undefined) return undefined;
      try {
        const { hash } = await admin.hash({ revision, signal });
        const report: HashReport = { type: "hash", memberId, hash };
        if (entry !== undefined) entry.hash = { revision, report };
        return report;
      } catch (error) {
        this.#log.debug(
          { event: "reconcile.member_hash_missing", pod: pod.metadata.name, err: error },
          "Member did not return a hash",
        );
        return ConcordError.is(error) && error.code === "CONCORD_COMPACTED"
          ? { type: "compacted", memberId }
          : undefined;
      }
    });
    return (await Promise.all(reports)).filter((report) => report !== undefined);
  }

  /**
   * Returns the admin API client of one pod.
   *
   * @returns undefined while the pod has no address or the operator has no certificate
   */
  async open(cluster: ClusterName, pod: PodObject, signal: AbortSignal): Promise<AdminClient | undefined> {
    const identity = await this.#identity(cluster, signal);
    return identity === undefined ? undefined : (await this.#clientOf(cluster, pod, identity))?.client;
  }

  /** Discards the cached responses after an action, so that the next probe queries the members again. */
  expire(cluster: ClusterName): void {
    for (const uid of this.#podsOf.get(objectUid(cluster)) ?? []) {
      const entry = this.#clients.get(uid);
      if (entry !== undefined) entry.report = undefined;
    }
  }

  /** Closes the clients of a deleted cluster. */
  async forget(clusterUid: string): Promise<void> {
    const uids = this.#podsOf.get(clusterUid) ?? new Set();
    this.#podsOf.delete(clusterUid);
    await Promise.all([...uids].map((uid) => this.#close(uid)));
  }

  async close(): Promise<void> {
    this.#podsOf.clear();
    await Promise.all([...this.#clients.keys()].map((uid) => this.#close(uid)));
  }

  async #probeOne(
    cluster: ClusterName,
    pod: PodObject,
    identity: Identity,
    signal: AbortSignal,
  ): Promise<MemberReport | undefined> {
    const entry = await this.#clientOf(cluster, pod, identity);
    if (entry === undefined) return undefined;
    const nowMs = performance.now();
    if (entry.report !== undefined && nowMs - entry.report.atMs < (this.#options.freshMs ?? 1000)) {
      return { ...entry.report.value, ageMs: Math.round(nowMs - entry.report.atMs) };
    }
    return this.#slots.run(async () => {
      const startedMs = performance.now();
      try {
        const status = await entry.client.status({ signal, timeoutMs: this.#options.probeMs ?? 2000 });
        const own = status.health?.members.find(({ id }) => id === status.id);
        const value: Omit<MemberReport, "ageMs"> = {
          podName: pod.metadata.name,
          podUid: pod.metadata.uid ?? "",
          state: status.state,
          id: status.id,
          name: status.name,
          clusterId: status.clusterId,
          clusterUid: status.clusterUid,
          role: status.role,
          leaderId: status.leaderId,
          term: status.term,
          revision: status.revision,
          compactRevision: status.compactRevision,
          configurationHash: status.configHash ?? "",
          isConfigurationRejected: own?.configurationRejected === true,
          isRolledBack: own?.replication === "rolledBack",
          divergence: own?.divergence,
          setAside: own?.setAside,
          departedIds: status.departedIds,
          version: status.version,
          machineVersion: status.machineVersion,
          machineVersionMax: status.machineVersionMax ?? status.machineVersion,
          auth: status.auth,
          tls: status.tls ?? {},
          lastLog: { term: status.lastLogTerm ?? 0, index: status.lastLogIndex ?? 0 },
          // Each alarm has the form `noSpace at <id>`.
          alarms: status.alarms.map((alarm) => alarm.slice(alarm.lastIndexOf(" ") + 1)),
          members: status.members.map(({ id, name, peerUrls, learner, active, caughtUp }) => ({
            id,
            name,
            peerUrls,
            learner,
            active,
            caughtUp,
          })),
        };
        entry.report = { value, atMs: startedMs };
        return { ...value, ageMs: Math.round(performance.now() - startedMs) };
      } catch (error) {
        this.#log.debug(
          { event: "reconcile.member_unreachable", pod: pod.metadata.name, err: error },
          "Member did not respond",
        );
        return undefined;
      }
    });
  }

  async #clientOf(cluster: ClusterName, pod: PodObject, identity: Identity): Promise<MemberClient | undefined> {
    const uid = pod.metadata.uid ?? "";
    const address = pod.status?.podIP;
    const member = memberOfPod(pod.metadata.name);
    if (address === undefined || member === undefined) return undefined;
    const reach = `${address} ${identity.version}`;
    const known = this.#clients.get(uid);
    if (known?.reach === reach) return known;
    await this.#close(uid);
    const host = isIPv6(address) ? `[${address}]` : address;
    const client = new AdminClient(`https://${host}:${this.#options.port ?? CLIENT_PORT}`, {
      tls: { ...identity.tls, serverName: memberHost(cluster, member) },
    });
    const entry: MemberClient = { client, reach, report: undefined, hash: undefined };
    this.#clients.set(uid, entry);
    return entry;
  }

  async #identity(cluster: ClusterName, signal: AbortSignal): Promise<Identity | undefined> {
    const secret = await this.#secrets.get(cluster.namespace, adminSecretName(cluster), signal);
    if (secret === undefined) return undefined;
    const data = secretData(secret);
    const ca = data.get("ca.crt");
    const cert = data.get("tls.crt");
    const key = data.get("tls.key");
    if (ca === undefined || cert === undefined || key === undefined) return undefined;
    return { version: secret.metadata.resourceVersion ?? "", tls: { ca, cert, key } };
  }

  async #closeStale(cluster: ClusterName, pods: readonly PodObject[]): Promise<void> {
    const current = new Set(pods.map((pod) => pod.metadata.uid ?? ""));
    const before = this.#podsOf.get(objectUid(cluster)) ?? new Set();
    this.#podsOf.set(objectUid(cluster), current);
    for (const uid of before) if (!current.has(uid)) await this.#close(uid);
  }

  async #close(podUid: string): Promise<void> {
    const entry = this.#clients.get(podUid);
    if (entry === undefined) return;
    this.#clients.delete(podUid);
    await entry.client.close();
  }
}
