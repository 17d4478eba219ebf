import type { AssemblyOptions } from "../../assembly.ts";
import { invalidConfiguration } from "../../../common/errors.ts";
import { requireGuardedPeers } from "../../config/auth-defaults.ts";
import type { AutoCompaction } from "../../config/configuration.ts";
import { secretsIn } from "../../config/joining.ts";
import { listenAddress } from "../../config/values.ts";
import type { IdempotencyLimits } from "../../service/idempotency.ts";
import { joinMembership, type JoinOptions, type Membership } from "./join-options.ts";
import type { Quota } from "../../runtime/space/quota.ts";
import { embeddedQuota, quotaAdvice } from "./quota.ts";

export type EmbedLogger = AssemblyOptions["logger"];

/** A member of the initial cluster. */
export interface FoundingMember {
  readonly name: string;
  readonly peerUrls: readonly string[];
}

/**
 * Discovers the initial members through DNS, as published by a Kubernetes headless service: one SRV record per member,
 * with the member's name as the first label of the host. The service must include members that are not ready yet
 * (`publishNotReadyAddresses`).
 */
export interface MemberDiscovery {
  /** Name of the SRV records, such as `_peer._tcp.app.default.svc`; the system's search list applies. */
  readonly service: string;
  /**
   * Number of initial members. `open` waits for this many records; a member that already has data, or joins an existing
   * cluster, waits only for its own record.
   */
  readonly size: number;
  /** Name servers to query instead of the system's. */
  readonly servers?: readonly string[];
}

/** A cluster with a fixed list of members, which keep their names, addresses and disks. */
export interface ClusterOptions {
  /** All initial members, including this one, or how to discover them. */
  readonly members: readonly FoundingMember[] | MemberDiscovery;
  /** Where this member listens for the others. @default its URLs in `members` */
  readonly listenPeerUrls?: readonly string[];
  /** `new` bootstraps the cluster with the others, and `existing` waits to be added. @default "new" */
  readonly state?: "new" | "existing";
  /** Distinguishes clusters with the same member list. @default "concord-cluster" */
  readonly token?: string;
  /** Authenticates the members and encrypts their traffic on `https` peer URLs. While you change it, pass both. */
  readonly secret?: JoinOptions["secret"];
  /** Certificates that take the place of `secret`. */
  readonly tls?: AssemblyOptions["peerTls"];
  /**
   * Allows peer URLs that other machines can reach without `secret` or a certificate of a CA. Anyone who reaches one can
   * act as a member.
   *
   * @default false
   */
  readonly allowPlainPeers?: boolean;
}

interface CommonOptions<Cluster> {
  /**
   * The name of this member, which is unique in the cluster.
   *
   * @default "default"; this host's name where `members` are found by DNS; a name of the replica's choice with `join`
   */
  readonly name?: string;
  /** The cluster of this member. Omit it for a standalone store. */
  readonly cluster?: Cluster;
  /** With `cluster.join`, the same as `cluster.listenPeerUrls`. */
  readonly listenPeerUrls?: readonly string[];
  /**
   * Lets `open` resolve without a quorum, after two seconds, if this member has the cluster's data on its disk. `get`
   * and live maps then serve that data, and `isStale` is true until the quorum returns.
   *
   * @default false
   */
  readonly openWithoutQuorum?: boolean;
  /**
   * Where this member also serves the command line and other clients, such as `unix:///run/app/concord.sock` or
   * `http://127.0.0.1:2379`. There is no TLS, so only addresses of this machine are accepted.
   *
   * @default none
   */
  readonly listenClientUrls?: readonly string[];
  /**
   * `on` makes those clients authenticate, and writes root's token to `root-token` in `dataDir`. The setting is stored
   * with the data, so `off` does not undo it. This program itself always has all permissions.
   *
   * @default "off"
   */
  readonly auth?: "on" | "off";
  /** An object with `debug`, `info`, `warn` and `error`, such as `console` or a pino logger. @default only errors are logged, to standard error */
  readonly logger?: EmbedLogger;
  /**
   * Data size in bytes, history included, above which writes are rejected.
   *
   * @default 60% of the memory limit beyond 192 MiB, or 35% with `cluster`; at least an eighth of it, at most 1 GiB
   */
  readonly quotaBytes?: number;
  /** Maximum size of a value in bytes, up to 64 MiB. @default 1.5 MiB */
  readonly maxRequestBytes?: number;
  /** Values over this many bytes are stored compressed; 0: only if a write requests it. @default 32 KiB */
  readonly compressValuesOver?: number;
  /**
   * Lets the rows of `get`, `read`, `list` and `page` share buffers of 64 KiB, which makes these reads much faster. The
   * bytes are still copies, but `value.buffer` also contains other rows, and a row that you keep retains the entire
   * buffer.
   * @default false
   */
  readonly pooledBuffers?: boolean;
  /**
   * Writes more checkpoints under heavy load, so that a large store restarts sooner after a crash. They take processor
   * time from writes.
   * @default false
   */
  readonly fastRestart?: boolean;
  /**
   * How much history is retained, such as `{ mode: "periodic", retentionMs: 600_000, whenFull: true }`.
   *
   * @default what the other members have set; otherwise one hour, or less if the store needs the space
   */
  readonly autoCompaction?: AutoCompaction;
  /** Milliseconds between heartbeats. @default 50 */
  readonly heartbeatMs?: number;
  /** Milliseconds without a leader before an election. @default 300 */
  readonly electionTimeoutMs?: number;
  /** How long `open` waits for the cluster, in milliseconds. @default 60 000 */
  readonly readyTimeoutMs?: number;
  /** Makes `open` stop waiting, and reject with `CONCORD_CANCELLED`. It has no effect on a store that is open. */
  readonly signal?: AbortSignal | undefined;
}

/**
 * On disk, or in memory for tests and scratch stores; exactly one of the two. The options of a replica with
 * `cluster.join` are `OpenOptions<JoinOptions>`.
 */
export type OpenOptions<Cluster extends ClusterOptions | JoinOptions = ClusterOptions> = CommonOptions<Cluster> &
  (
    | {
        /** A directory that no other process uses. */
        readonly dataDir: string;
        /** `true` keeps the data only in memory, in place of `dataDir`. */
        readonly memory?: false;
      }
    | { readonly memory: true; readonly dataDir?: undefined }
  );

export type AnyOpenOptions = OpenOptions<ClusterOptions | JoinOptions>;

/** The initial members, configured or discovered; empty for a standalone store and with `join`. */
export interface BootstrapList {
  /** This member's name. */
  readonly name: string;
  readonly members: readonly FoundingMember[];
  /** The remainder of the ready timeout. */
  readonly readyTimeoutMs: number;
}

const LOG_ENTRIES_KEPT = 10_000;
/** A lower threshold would halve the speed of lists of objects from 2 to 10 KiB, such as those of kube-apiserver. */
const COMPRESS_VALUES_OVER = 32 * 1024;
const HISTORY_MS = 3_600_000;
const IDEMPOTENCY_TTL_MS = 24 * 3_600_000;
export const READY_TIMEOUT_MS = 60_000;
const REQUEST_BYTES = 1_572_864;
const LIMITS = { keyBytesMax: 1024, operationsMax: 500, nestingMax: 16 };
const PEER_OPTIONS = { credentials: "cluster.secret or cluster.tls", allowPlain: "cluster.allowPlainPeers" };
const nothing = (): void => undefined;

export const LOGGER_OFF: EmbedLogger = { debug: nothing, info: nothing, warn: nothing, error: nothing };

/** Options with their defaults. */
export interface CheckedOptions extends Omit<AssemblyOptions, "logger" | "onFatal" | "quotaBytes"> {
  readonly quota: Quota;
  readonly readyTimeoutMs: number;
  readonly idempotency: IdempotencyLimits;
  readonly pooledBuffers: boolean;
  readonly openWithoutQuorum: boolean;
}

/**
 * Applies the defaults.
 *
 * @throws ConcordError `CONCORD_CONFIGURATION_INVALID` for inconsistent options.
 */
export function checkOptions(options: AnyOpenOptions, list: BootstrapList): CheckedOptions {
  const { cluster, memory, dataDir } = options;
  const { name, readyTimeoutMs } = list;
  if (name === "") throw invalidConfiguration("name must not be empty");
  if (options.auth === "on" && memory === true)
    throw invalidConfiguration('auth is "on", which requires a dataDir to store the root token');
  const heartbeatMs = options.heartbeatMs ?? 50;
  const electionTimeoutMs = options.electionTimeoutMs ?? 300;
  if (!(heartbeatMs >= 10 && electionTimeoutMs >= 3 * heartbeatMs))
    throw invalidConfiguration(
      `heartbeatMs is ${heartbeatMs} and electionTimeoutMs is ${electionTimeoutMs}; heartbeatMs must be at least 10, and electionTimeoutMs at least three times heartbeatMs`,
    );
  const quota = embeddedQuota(options.quotaBytes, cluster !== undefined);
  return {
    name,
    dataDir: memory === true ? undefined : dataDir,
    ...(joins(cluster) ? joinMembership(cluster) : fixedMembership(cluster, list)),
    clientUrls: [],
    token: cluster?.token ?? "concord-cluster",
    clusterUid: "",
    heartbeatMs,
    electionTimeoutMs,
    logEntriesKept: LOG_ENTRIES_KEPT,
    quota,
    memoryBytes: quota.memoryBytes,
    spaceAdvice: quotaAdvice(quota, (options.listenClientUrls ?? []).length > 0),
    idempotency: {
      ttlMs: IDEMPOTENCY_TTL_MS,
      get budgetBytes() {
        return Math.floor(quota.bytes / 2);
      },
    },
    limits: { ...LIMITS, valueBytesMax: options.maxRequestBytes ?? REQUEST_BYTES },
    compressValuesOver: options.compressValuesOver ?? COMPRESS_VALUES_OVER,
    autoCompaction: options.autoCompaction ?? { mode: "periodic", retentionMs: HISTORY_MS, whenFull: true },
    hasDefaultRetention: options.autoCompaction === undefined,
    fastRestart: options.fastRestart,
    peerTls: cluster?.tls,
    pooledBuffers: options.pooledBuffers ?? false,
    openWithoutQuorum: cluster !== undefined && options.openWithoutQuorum === true,
    readyTimeoutMs,
  };
}

function joins(cluster: AnyOpenOptions["cluster"]): cluster is JoinOptions {
  return cluster !== undefined && cluster.members === undefined;
}

function fixedMembership(cluster: ClusterOptions | undefined, { name, members }: BootstrapList): Membership {
  const peerUrls = members.find((member) => member.name === name)?.peerUrls ?? [];
  if (cluster !== undefined && peerUrls.length === 0)
    throw invalidConfiguration(`cluster.members must include this member, "${name}", with its peer URLs`);
  const listenPeerUrls = cluster?.listenPeerUrls ?? peerUrls;
  const { secret, tls, allowPlainPeers = false } = cluster ?? {};
  const urls = [...listenPeerUrls, ...members.flatMap((member) => member.peerUrls)];
  const secure = urls.find((url) => listenAddress(url).secure);
  if (secure !== undefined && secret === undefined && tls === undefined)
    throw invalidConfiguration(`${secure} uses https, which requires cluster.secret or cluster.tls`);
  if (!allowPlainPeers) requireGuardedPeers(urls, tls?.acceptsAnyone !== true, PEER_OPTIONS);
  return {
    secrets: secret === undefined ? undefined : secretsIn("cluster.secret", [secret].flat().join("\n")),
    listenPeerUrls,
    advertisePeerUrls: peerUrls,
    initialCluster: cluster === undefined ? [{ name, peerUrls: [] }] : members,
    initialClusterState: cluster?.state ?? "new",
  };
}
