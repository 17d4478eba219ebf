/**
 * Embeds Concord in your program, as a standalone store or as one member of a cluster.
 *
 * @packageDocumentation
 */
import { Store } from "./api/embed/store.ts";
import { type Assembled, openMember } from "./assembly.ts";
import { checkedShape } from "./api/embed/check-options.ts";
import { Failure } from "./api/embed/failure.ts";
import { checkOptions, type CheckedOptions, LOGGER_OFF, type OpenOptions } from "./api/embed/options.ts";
import { takeOverLeases } from "./api/embed/run-leases.ts";
import { bootstrapList } from "./bootstrap-list.ts";
import { ByteArena } from "./machine/tables/byte-arena.ts";
import { Services } from "./service/services.ts";
import { Serving } from "./serving.ts";

export { type BackupOptions, Store } from "./api/embed/store.ts";
export type { SavedBackup } from "./contract/saved-backup.ts";
export * from "./client/store/index.ts";
export type { ClusterOptions, FoundingMember, MemberDiscovery, OpenOptions } from "./api/embed/options.ts";
export { CHANNELS, type EventChannel } from "./observability/channels.ts";
export type {
  AlarmChanged,
  Answered,
  ApiRequest,
  Applied,
  CertificateReloaded,
  Checkpointed,
  Committed,
  Compacted,
  DoorName,
  Election,
  Expired,
  Forwarded,
  LeaderChanged,
  MembershipChanged,
  NodeEvent,
  NodeHandle,
  PeerAnswered,
  Persisted,
  Proposed,
  RequestFinished,
  RequestKind,
  RoleChanged,
  SnapshotMoved,
  Synced,
  TermChanged,
  TraceContext,
} from "./observability/events.ts";
export { ConcordError, ERROR_TABLE, type ErrorCode } from "../common/errors.ts";

const POOL_BYTES = 64 * 1024;

/** A key-value store that runs inside your process. Create one with {@link Concord.open}. */
export class Concord extends Store {
  /**
   * Resolves with the cause if this member has to stop: a damaged or failed disk, its removal from the cluster, or a
   * bug. It never rejects. The store's live maps, watches, workers and locks report the cause too.
   */
  readonly failed: Promise<Error>;
  /** The URLs that this member serves for `listenClientUrls`, with the assigned port in place of port 0. */
  readonly clientUrls: readonly string[];
  readonly #purge: Assembled["purge"];

  private constructor(
    assembled: Assembled,
    { name, idempotency, limits, quotaBytes, pooledBuffers, advertisePeerUrls }: CheckedOptions,
    { failed, failure }: Failure,
    listeners: Serving,
    nextLeaseId: (() => bigint) | undefined,
  ) {
    const maxRequestBytes = limits.valueBytesMax;
    super(assembled.node, {
      services: new Services(assembled.node, { name, clusterUid: "", idempotency, maxRequestBytes }),
      limits: { quotaBytes, idempotencyBytesMax: idempotency.budgetBytes },
      peers: assembled.peerStatistics,
      isStandalone: advertisePeerUrls.length === 0,
      failure,
      clock: assembled.clock,
      nextLeaseId,
      arena: new ByteArena(pooledBuffers ? POOL_BYTES : 0),
      close: async () => {
        await assembled.node.handOver();
        await listeners.close();
        await assembled.close();
      },
    });
    this.failed = failed;
    this.clientUrls = listeners.urls;
    this.#purge = assembled.purge;
  }

  /**
   * Removes the history that has been compacted from this member's disk, so that no file has a deleted or replaced value
   * from before the compaction. It writes the whole store once. Without this call, a member does so once an hour.
   *
   * @throws ConcordError `CONCORD_STORAGE_FAILED` if the disk has no space for a second checkpoint
   */
  purge(): Promise<void> {
    return new Promise((resolve, reject) => this.#purge((error) => (error === undefined ? resolve() : reject(error))));
  }

  /**
   * Opens a store and resolves when it is ready for requests. It installs no signal handlers, never exits the process,
   * and logs only to the `logger` that you pass.
   *
   * @throws ConcordError `CONCORD_DATA_DIR_LOCKED` if another process is using the data directory.
   * @throws ConcordError `CONCORD_STORAGE_DAMAGED` if the stored data is corrupt.
   * @throws ConcordError `CONCORD_CONFIGURATION_INVALID` if an option is invalid.
   * @throws ConcordError `CONCORD_TIMEOUT` if the cluster is not ready within `readyTimeoutMs`.
   * @example
   * ```ts
   * import { Concord } from "concord-kv";
   *
   * await using store = await Concord.open({ memory: true });
   * await store.put("greeting", "hello");
   * console.log(store.getText("greeting")); // hello
   * ```
   */
  static async open(options: OpenOptions): Promise<Concord> {
    const given = checkedShape(options);
    const checked = checkOptions(given, await bootstrapList(given));
    const ending = new Failure();
    const { listenClientUrls = [], logger = LOGGER_OFF } = given;
    const assembled = await openMember({ ...checked, logger, onFatal: ending.fail });
    const listeners = new Serving({ assembled, given, checked, startedAtMs: Date.now() });
    const waiting = new AbortController();
    try {
      await Promise.race([
        assembled.node.ready({ timeoutMs: checked.readyTimeoutMs, signal: waiting.signal }),
        ending.failed.then(() => ending.failure.throwIfAborted()),
      ]);
      const isPrivate = given.cluster === undefined && listenClientUrls.length === 0;
      const nextLeaseId = isPrivate ? await takeOverLeases(assembled.node) : undefined;
      await listeners.open();
      return new Concord(assembled, checked, ending, listeners, nextLeaseId);
    } catch (error) {
      // After a failure, the wait would keep the process alive until its timeout.
      waiting.abort();
      await listeners.close();
      await assembled.close();
      throw error;
    }
  }
}
