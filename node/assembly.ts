import { join } from "node:path";
import { ConcordError } from "../common/errors.ts";
import type { PeerQuestion, Peers } from "./contract/peer-question.ts";
import type { AutoCompaction } from "./config/configuration.ts";
import type { JoinSettings } from "./config/joining.ts";
import { GracefulShutdown } from "./graceful-shutdown.ts";
import { decompressValue } from "./codec/value.ts";
import { CHANNELS } from "./observability/channels.ts";
import type { NodeHandle } from "./observability/events.ts";
import type { MachineLimits } from "./machine/machine.ts";
import type { Environment, RuntimeLogger } from "./runtime/environment.ts";
import { Member } from "./runtime/member/member.ts";
import type { BootstrapPeer, MemberOptions } from "./runtime/member/member-options.ts";
import { memoryNotes } from "./runtime/member/notes.ts";
import type { RetentionSetting } from "./machine/retention.ts";
import { settingOf } from "./runtime/space/retention-policy.ts";
import { isRetentionSetting } from "./runtime/version2/polled-retentions.ts";
import { ConcordNode } from "./runtime/node.ts";
import { ValueCompression } from "./runtime/value-compression.ts";
import { GROUP_ID, TICK_MS } from "./runtime/constants.ts";
import { systemEnvironment } from "./runtime/system-environment.ts";
import { TestClock } from "./runtime/test-clock.ts";
import { checkSecretSupport } from "./secret-check.ts";
import { deriveClusterSecret, secretWarning } from "./security/cluster-secret.ts";
import type { CheckpointFactory } from "./storage/checkpoint-store.ts";
import { openDataDirectory } from "./storage/data-directory.ts";
import { MemoryCheckpoints } from "./storage/memory/checkpoint-store.ts";
import { MemoryLogStore } from "./storage/memory/log-store.ts";
import { LevelCheckpoints } from "./storage/level/checkpoints.ts";
import { keepName } from "./storage/replica-name.ts";
import { NodeDisk } from "./storage/node-disk.ts";
import { NoteFiles } from "./storage/note-files.ts";
import { SetAsideFolders } from "./storage/set-aside.ts";
import { logSizes, capacityAt, checkpointLogBytesMax } from "./storage/volume.ts";
import { createLog, openLog } from "./storage/wal/open.ts";
import type { WalOptions } from "./storage/wal/options.ts";
import type { PeerCredentials, PeerSecret } from "./transport/credentials.ts";
import { NetworkDiscovery } from "./transport/discovery/network-discovery.ts";
import { PeerQuestions } from "./transport/questions.ts";
import { TcpTransport } from "./transport/tcp/transport.ts";
import type { PeerStatistics } from "./transport/tcp/statistics.ts";

/**
 * The options of a member, from a configuration or from an embedding program. Limits, the quota, compression and
 * compaction are read on every use, because they may change while the member runs.
 */
export interface AssemblyOptions {
  readonly name: string;
  /** If undefined, the member keeps its data in memory, for tests and scratch stores. */
  readonly dataDir: string | undefined;
  readonly listenPeerUrls: readonly string[];
  /** With `join`, the member finds its own address if this is empty. */
  readonly advertisePeerUrls: readonly string[];
  readonly clientUrls: readonly string[];
  readonly initialCluster: readonly BootstrapPeer[];
  readonly initialClusterState: "new" | "existing";
  readonly join?: JoinSettings | undefined;
  /** The cluster's secret, or two during a change. They are never logged or displayed. */
  readonly secrets?: readonly string[] | undefined;
  readonly firstUsers?: MemberOptions["firstUsers"];
  readonly authRequirement?: MemberOptions["authRequirement"];
  readonly token: string;
  readonly clusterUid: string;
  readonly heartbeatMs: number;
  readonly electionTimeoutMs: number;
  /** The number of log entries retained after a checkpoint for lagging members, up to 16 MiB. */
  readonly logEntriesKept: number;
  readonly quotaBytes: number;
  /** The memory limit. It also limits the log's sizes, because a member holds parts of the log in memory. */
  readonly memoryBytes?: number | undefined;
  readonly spaceAdvice?: MemberOptions["spaceAdvice"];
  readonly limits: MachineLimits;
  /** Values longer than this many bytes are compressed. With 0, only writes that request it are. */
  readonly compressValuesOver: number;
  readonly autoCompaction: AutoCompaction;
  /** Whether nobody has set the retention, so that it yields to that of another member. */
  readonly hasDefaultRetention?: boolean;
  /** Tests use tiny logs. @default derived from the size of the volume */
  readonly logSizes?: WalOptions & { readonly checkpointLogBytes: number };
  readonly fastRestart?: boolean | undefined;
  readonly peerTls: PeerCredentials | undefined;
  readonly logger: RuntimeLogger;
  readonly onFatal: (error: Error) => void;
}

export interface Assembled {
  readonly member: Member;
  readonly node: ConcordNode;
  /** Removes compacted history from the disk. See `Purger`. */
  readonly purge: (done: (error: Error | undefined) => void) => void;
  /** Returns traffic statistics for each of the other members. */
  readonly peerStatistics: () => readonly PeerStatistics[];
  readonly peers: Peers;
  readonly shutdown: GracefulShutdown;
  /** The peer listeners, with the assigned port in place of port 0. */
  readonly listenPeerUrls: readonly string[];
  /** Only a standalone store follows fake timers. */
  readonly clock: TestClock | undefined;
  /** Writes the commit index to the log of a cluster's member, without waiting for the next entries. */
  recordCommit(): Promise<void>;
  /** Stops the member and releases its data directory. */
  close(): Promise<void>;
}

/** This question has no schema, because loading the validator would slow the start of every store. */
const RETENTION: PeerQuestion<null, RetentionSetting> = {
  kind: "retention",
  isQuestion: (body) => body === null,
  isReply: isRetentionSetting,
};
const RETENTION_TIMEOUT_MS = 2_000;

/** Assembles and opens a member. It may still be waiting for its cluster: see `ConcordNode.ready`. */
export async function openMember(options: AssemblyOptions): Promise<Assembled> {
  const handle = { name: options.name };
  const { dataDir, listenPeerUrls } = options;
  const clock = listenPeerUrls.length === 0 ? new TestClock(() => member.replica) : undefined;
  const environment = clock ?? systemEnvironment;
  let transport: TcpTransport | undefined;
  const secret = await secretOf(options);
  const boundUrls = (): readonly string[] => transport?.urls ?? [];
  const joining = joinOptionsOf(options, secret, boundUrls);
  const storage =
    dataDir === undefined ? memoryStorage(environment, options) : await diskStorage(dataDir, options, handle, clock);
  const peers = new PeerQuestions((to, payload) => transport?.sendAside(to, payload) ?? "dropped");
  peers.handle(RETENTION, () => settingOf(member.options.autoCompaction));
  const member: Member = new Member({
    environment,
    handle,
    logger: options.logger,
    openLog: storage.openLog,
    createLog: storage.createLog,
    setAside: storage.setAside,
    notes: storage.notes,
    setAsideFolders: storage.setAsideFolders,
    checkpoints: storage.checkpoints,
    transport: (identity) => (transport = transportOf(options, secret, identity, handle, peers)),
    name: options.name,
    get peerUrls() {
      return joining?.discovery.ownUrls ?? options.advertisePeerUrls;
    },
    join: joining,
    get clientUrls() {
      return options.clientUrls;
    },
    token: options.token,
    clusterUid: options.clusterUid,
    initialCluster: options.initialCluster,
    initialClusterState: options.initialClusterState,
    ...(options.firstUsers === undefined ? {} : { firstUsers: options.firstUsers }),
    authRequirement: options.authRequirement,
    machine: {
      limits: options.limits,
      get quotaBytes() {
        return options.quotaBytes;
      },
      decompress: decompressValue,
    },
    spaceAdvice: options.spaceAdvice,
    get autoCompaction() {
      return options.hasDefaultRetention === true
        ? { ...options.autoCompaction, isDefault: true as const }
        : options.autoCompaction;
    },
    askRetention: (id, done) =>
      void peers.request(id, RETENTION, null, RETENTION_TIMEOUT_MS).then((reply) => {
        done(reply.type === "replied" ? reply.body : undefined);
      }),
    core: {
      electionTimeoutTicks: Math.max(1, Math.round(options.electionTimeoutMs / TICK_MS)),
      heartbeatTicks: Math.max(1, Math.round(options.heartbeatMs / TICK_MS)),
    },
    logEntriesKept: options.logEntriesKept,
    replica: { ...storage.replica, fastRestart: options.fastRestart },
    onFatal: (error) => {
      if (!(shutdown.isRemovalRequested && member.state === "removed")) options.onFatal(error);
    },
  });
  const node = new ConcordNode(member, new ValueCompression(options));
  const shutdown: GracefulShutdown = new GracefulShutdown(member, node);
  const close = async (): Promise<void> => {
    // The next run continues at the time in the log, which must include a test's last advance.
    if (member.replica?.inOffice === true) await clock?.catchUp();
    clock?.stop();
    await recordCommit(member);
    await new Promise<void>((resolve) => {
      if (member.replica === undefined) resolve();
      else member.replica.checkpointer.settled(resolve);
    });
    await new Promise<void>((resolve) => member.close(resolve));
    storage.close();
  };
  try {
    await new Promise<void>((resolve, reject) => {
      member.open((error) => {
        if (error === undefined) resolve();
        else reject(error);
      });
    });
    if (secret !== undefined && options.peerTls === undefined) await checkSecretSupport(member);
  } catch (error) {
    await close();
    throw error;
  }
  return {
    member,
    clock,
    node,
    shutdown,
    listenPeerUrls: boundUrls(),
    purge: (done) => {
      if (member.replica === undefined) done(new ConcordError("CONCORD_STOPPED"));
      else member.replica.checkpointer.purger.purge(done);
    },
    peerStatistics: () => transport?.statistics() ?? [],
    peers,
    recordCommit: () => recordCommit(member),
    close,
  };
}

async function recordCommit({ replica, options }: Member): Promise<void> {
  if (replica === undefined || replica.stopped || options.peerUrls.length === 0) return;
  replica.step({ type: "recordCommit" });
  await new Promise<void>((resolve) => replica.environment.defer(resolve));
}

async function secretOf({ secrets, logger }: AssemblyOptions): Promise<PeerSecret | undefined> {
  if (secrets === undefined) return undefined;
  const reason = secretWarning(secrets);
  if (reason !== undefined) logger.warn("Configuration warning", { event: "configuration.warning", reason });
  return deriveClusterSecret(secrets);
}

function joinOptionsOf(
  { join: settings, token, advertisePeerUrls: advertiseUrls, logger, dataDir }: AssemblyOptions,
  secret: PeerSecret | undefined,
  listenUrls: () => readonly string[],
): MemberOptions["join"] {
  if (settings === undefined) return undefined;
  const { sources, size } = settings;
  const discovery = new NetworkDiscovery({ join: sources, size, token, secret, advertiseUrls, listenUrls, logger });
  return { ...settings, discovery, isInMemory: dataDir === undefined };
}

/** A standalone member has no peer URLs, so its transport opens no socket. */
function transportOf(
  options: AssemblyOptions,
  secret: PeerSecret | undefined,
  identity: Parameters<MemberOptions["transport"]>[0],
  node: NodeHandle,
  peers: PeerQuestions,
): TcpTransport {
  const tls = options.peerTls ?? secret;
  return new TcpTransport({
    listenUrls: options.listenPeerUrls,
    identity,
    logger: options.logger,
    onAside: (from, payload) => peers.receive(from, payload),
    onRoundTrip: (memberId, durationMs) => {
      if (CHANNELS.peer.hasSubscribers) CHANNELS.peer.publish({ node, memberId, durationMs });
    },
    ...(tls === undefined ? {} : { tls }),
  });
}

interface Storage extends Pick<
  MemberOptions,
  "openLog" | "createLog" | "setAside" | "setAsideFolders" | "notes" | "replica"
> {
  readonly checkpoints: CheckpointFactory;
  close(): void;
}

async function diskStorage(
  dataDir: string,
  { logger, name, join: joins, logSizes: given, memoryBytes }: AssemblyOptions,
  node: NodeHandle,
  clock: TestClock | undefined,
): Promise<Storage> {
  const directory = await openDataDirectory(dataDir);
  for (const warning of directory.warnings)
    logger.warn("The data directory was repaired", { event: "disk.directory_repaired", warning });
  const disk = new NodeDisk(clock);
  const logDirectory = join(directory.path, "log");
  const checkpoints = new LevelCheckpoints(directory.path);
  const setAside = new SetAsideFolders(disk, directory.path);
  const { checkpointLogBytes, ...sizes } = given ?? logSizes(capacityAt(directory.path), memoryBytes);
  const walOptions = { groupId: GROUP_ID, ...sizes, onWriting: (bytes: number) => syncing(node, bytes) };
  return {
    openLog: () => {
      if (joins !== undefined) keepName(disk, directory.path, name);
      return openLog(disk, logDirectory, walOptions);
    },
    createLog: (identity) => createLog(disk, logDirectory, identity, walOptions),
    setAside: (reason) => setAside.add(reason, systemEnvironment.wallTime()),
    setAsideFolders: () => setAside.list(),
    notes: new NoteFiles(disk, directory.path),
    checkpoints,
    replica: { checkpointLogBytes, capacity: () => capacityAt(directory.path) },
    close: () => directory.close(),
  };
}

/** Returns a function to call when the write that starts now is durable. */
function syncing(node: NodeHandle, bytes: number): () => void {
  if (!CHANNELS.synced.hasSubscribers) return () => undefined;
  const began = performance.now();
  return () => CHANNELS.synced.publish({ node, bytes, durationMs: performance.now() - began });
}

function memoryStorage(environment: Environment, { memoryBytes }: AssemblyOptions): Storage {
  const defer = (run: () => void): void => environment.defer(run);
  // Only a restart would load a checkpoint, whose pages would be a second copy of the data.
  const checkpoints = new MemoryCheckpoints(defer, { keepsPages: false });
  return {
    openLog: () => ({ type: "empty" }),
    createLog: (identity) => new MemoryLogStore(identity, defer),
    setAside: () => {
      checkpoints.setAside();
      return "";
    },
    notes: memoryNotes(),
    checkpoints: checkpoints.factory(),
    replica: { checkpointLogBytes: checkpointLogBytesMax(memoryBytes) },
    close: () => undefined,
  };
}
