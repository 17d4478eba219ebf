import { isIPv6 } from "node:net";
import { AdminClient, ConcordError } from "../../node/client/index.ts";
import type { HashReport, MemberReport } from "../plan/observed.ts";
import { adminSecretName, CLIENT_PORT, type ClusterName, memberHost, memberOfPod } from "../resources/names.ts";
import type { Logger } from "../runtime/logger.ts";
import { Semaphore } from "../runtime/semaphore.ts";
import { secretData } from "./object-info.ts";
import type { NamedCache } from "./named-cache.ts";
import type { PodObject, SecretObject } from "./shapes.ts";

export interface MemberClientsOptions {
  /** Port of the admin door. @default CLIENT_PORT */
  readonly port?: number;
  /** Milliseconds one status call may take. @default 2000 */
  readonly probeMs?: number;
  /** Status calls at the same time, over all clusters. @default 16 */
  readonly concurrency?: number;
  /** An answer younger than this is not asked for again. @default 1000 */
  readonly freshMs?: number;
}

/** The operator's own certificate for one cluster. */
interface Identity {
  readonly version: string;
  readonly tls: { readonly ca: string; readonly cert: string; readonly key: string };
}

interface MemberClient {
  readonly client: AdminClient;
  /** Pod IP and version of the certificate it was opened with. */
  readonly reach: string;
  report: { readonly value: Omit<MemberReport, "ageMs">; readonly atMs: number } | undefined;
  /** It costs a walk over all data, so it is asked for once. */
  hash: { readonly revision: number; readonly report: HashReport } | undefined;
}

/**
 * The admin doors of the members. A member is reached at its pod's IP address, while its certificate is checked for its
 * DNS name: so neither the cluster's DNS nor a stale address can lead to another member, and an operator that runs
 * outside the cluster reaches members too.
 */
export class MemberClients {
  readonly #secrets: NamedCache<SecretObject>;
  readonly #log: Logger;
  readonly #options: MemberClientsOptions;
  readonly #slots: Semaphore;
  /** By pod UID. */
  readonly #server = new Map<string, MemberClient>();
  readonly #podsOf = new Map<string, ReadonlySet<string>>();

  constructor(secrets: NamedCache<SecretObject>, log: Logger, options: MemberClientsOptions = {}) {
    this.#secrets = secrets;
    this.#log = log;
    this.#options = options;
    this.#slots = new Semaphore(options.concurrency ?? 16);
  }

  /** Asks every pod for its status. Pods that do not answer are absent. */
  async probe(cluster: ClusterName, pods: readonly PodObject[], signal: AbortSignal): Promise<readonly MemberReport[]> {
    await this.#closeOthers(cluster, pods);
    const identity = await this.#identity(cluster, signal);
    if (identity === undefined) return [];
    const reports = await Promise.all(pods.map((pod) => this.#probeOne(cluster, pod, identity, signal)));
    return reports.filter((report) => report !== undefined);
  }

  /** Asks every pod for the hash of its data at a revision. Those that do not have it, or do not answer, are absent. */
  async hashes(
    cluster: ClusterName,
    pods: readonly PodObject[],
    revision: number,
    signal: AbortSignal,
  ): Promise<readonly HashReport[]> {
    const reports = pods.map(async (pod): Promise<HashReport | undefined> => {
      const api = this.#server.get(pod.metadata.uid ?? "");
      const memberId = api?.report?.value.id;
      if (api?.hash?.revision === revision) return api.hash.report;
      const admin = await this.open(cluster, pod, signal);
      if (admin === undefined || memberId === undefined) return undefined;
      try {
        const { compactRevision, hashedFrom = compactRevision, hash } = await admin.hash({ revision, signal });
        const report: HashReport = { type: "hash", memberId, hashedFrom, hash };
        if (api !== undefined) api.hash = { revision, report };
        return report;
      } catch (error) {
        this.#log.debug({ pod: pod.metadata.name, err: error }, "Member did not return a hash");
        return ConcordError.is(error) && error.code === "CONCORD_COMPACTED"
          ? { type: "compacted", memberId }
          : undefined;
      }
    });
    return (await Promise.all(reports)).filter((report) => report !== undefined);
  }

  /**
   * The admin door of one pod.
   *
   * @returns undefined while the pod has no address or the operator no certificate
   */
  async open(cluster: ClusterName, pod: PodObject, signal: AbortSignal): Promise<AdminClient | undefined> {
    const identity = await this.#identity(cluster, signal);
    return identity === undefined ? undefined : (await this.#api(cluster, pod, identity))?.client;
  }

  /** Makes the next probe ask the members again, after an action has changed what the answers say. */
  expire(cluster: ClusterName): void {
    for (const uid of this.#podsOf.get(cluster.uid) ?? []) {
      const api = this.#server.get(uid);
      if (api !== undefined) api.report = undefined;
    }
  }

  /** Closes the doors of a cluster that is gone. */
  async forget(clusterUid: string): Promise<void> {
    const uids = this.#podsOf.get(clusterUid) ?? new Set();
    this.#podsOf.delete(clusterUid);
    await Promise.all([...uids].map((uid) => this.#close(uid)));
  }

  async close(): Promise<void> {
    this.#podsOf.clear();
    await Promise.all([...this.#server.keys()].map((uid) => this.#close(uid)));
  }

  async #probeOne(
    cluster: ClusterName,
    pod: PodObject,
    identity: Identity,
    signal: AbortSignal,
  ): Promise<MemberReport | undefined> {
    const api = await this.#api(cluster, pod, identity);
    if (api === undefined) return undefined;
    const nowMs = performance.now();
    if (api.report !== undefined && nowMs - api.report.atMs < (this.#options.freshMs ?? 1000)) {
      return { ...api.report.value, ageMs: Math.round(nowMs - api.report.atMs) };
    }
    return this.#slots.run(async () => {
      const startedMs = performance.now();
      try {
        const status = await api.client.status({ signal, timeoutMs: this.#options.probeMs ?? 2000 });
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
          machineVersion: status.machineVersion,
          machineVersionMax: status.machineVersionMax ?? status.machineVersion,
          auth: status.auth,
          tls: status.tls ?? {},
          lastLog: { term: status.lastLogTerm ?? 0, index: status.lastLogIndex ?? 0 },
          // As `noSpace at <id>`.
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
        api.report = { value, atMs: startedMs };
        return { ...value, ageMs: Math.round(performance.now() - startedMs) };
      } catch (error) {
        this.#log.debug({ pod: pod.metadata.name, err: error }, "Member did not respond");
        return undefined;
      }
    });
  }

  async #api(cluster: ClusterName, pod: PodObject, identity: Identity): Promise<MemberClient | undefined> {
    const uid = pod.metadata.uid ?? "";
    const address = pod.status?.podIP;
    const member = memberOfPod(pod.metadata.name);
    if (address === undefined || member === undefined) return undefined;
    const reach = `${address} ${identity.version}`;
    const known = this.#server.get(uid);
    if (known?.reach === reach) return known;
    await this.#close(uid);
    const host = isIPv6(address) ? `[${address}]` : address;
    const client = new AdminClient(`https://${host}:${this.#options.port ?? CLIENT_PORT}`, {
      tls: { ...identity.tls, serverName: memberHost(cluster, member) },
    });
    const api: MemberClient = { client, reach, report: undefined, hash: undefined };
    this.#server.set(uid, api);
    return api;
  }

  async #identity(cluster: ClusterName, signal: AbortSignal): Promise<Identity | undefined> {
    const secret = await this.#secrets.get(cluster.namespace, adminSecretName(cluster), signal);
    if (secret === undefined) return undefined;
    const data = secretData(secret);
    const [ca, cert, key] = [data.get("ca.crt"), data.get("tls.crt"), data.get("tls.key")];
    if (ca === undefined || cert === undefined || key === undefined) return undefined;
    return { version: secret.metadata.resourceVersion ?? "", tls: { ca, cert, key } };
  }

  async #closeOthers(cluster: ClusterName, pods: readonly PodObject[]): Promise<void> {
    const current = new Set(pods.map((pod) => pod.metadata.uid ?? ""));
    const before = this.#podsOf.get(cluster.uid) ?? new Set();
    this.#podsOf.set(cluster.uid, current);
    for (const uid of before) if (!current.has(uid)) await this.#close(uid);
  }

  async #close(podUid: string): Promise<void> {
    const api = this.#server.get(podUid);
    if (api === undefined) return;
    this.#server.delete(podUid);
    await api.client.close();
  }
}
