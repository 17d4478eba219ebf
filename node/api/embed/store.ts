import { ConcordError, STATUS_OK } from "../../../common/errors.ts";
import type {
  BackendResponse,
  BackendOptions,
  BackendWatch,
  StoreBackend,
  StoreClock,
} from "../../client/store/backend.ts";
import {
  type Bytes,
  bytesOf,
  objectOf,
  optionsOf,
  textOf,
  unexpected,
  checkedInteger,
} from "../../client/store/checks.ts";
import { checkedOptions, checkedRequest, checkedWatch } from "../../client/store/request-checks.ts";
import { type GetOptions, localRevisionOf } from "../../client/store/reads.ts";
import { OWNED, Row, utf8Of, valueText } from "../../client/store/row.ts";
import { KeyValueStore } from "../../client/store/store.ts";
import type { KeyValue } from "../../contract/operations.ts";
import type { SessionRequest, WatchRequest } from "../../contract/wire/types.ts";
import type { SavedBackup } from "../../contract/saved-backup.ts";
import type { ByteArena } from "../../machine/tables/byte-arena.ts";
import type { NodeHandle } from "../../observability/events.ts";
import type { NodeApi, NodeInfo } from "../../runtime/node-api.ts";
import type { Principal } from "../../service/principal.ts";
import { responseOf } from "../../service/rejections.ts";
import type { Services } from "../../service/services.ts";
import type { PeerStatistics } from "../../transport/tcp/statistics.ts";
import { VERSION } from "../../../common/package.ts";
import { dispatch } from "../calls.ts";
import { type Administration, administration } from "./administration.ts";
import { withCause } from "./failure.ts";
import { LocalWatch, rejectedWatch } from "./local-watch.ts";
import type { EmbeddedMetrics } from "./metrics.ts";
import { isProposed, WriteRetries } from "./retries.ts";
import { KeyBuffer, textBetween } from "./text.ts";
import { problemOf } from "../http/problem.ts";
import { RequestEvents } from "../request-events.ts";

/** The embedding program has all permissions, since it could read the disk anyway. */
const OWNER: Principal = { kind: "admin", name: "embedding program" };

/** Options of `Store.backup`. */
export interface BackupOptions {
  /** A file in the format of `--seal-key-file`, whose first key encrypts the backup. */
  readonly sealKeyFile?: string | undefined;
  /** Replaces any existing file, even another cluster's backup or an unreadable file. @default false */
  readonly overwrite?: boolean | undefined;
  /** Rescues this member's data without a quorum. The backup may lack acknowledged writes. @default false */
  readonly stale?: boolean | undefined;
}

/** A registry of prom-client. It is declared here because the published types must not need that package. */
export interface MetricsRegistry {
  registerMetric(metric: never): void;
  removeSingleMetric(name: string): void;
}

/** A store's dependencies other than its member. */
export interface StoreParts {
  readonly services: Services;
  readonly limits: () => { readonly quotaBytes: number; readonly idempotencyBytesMax: number };
  readonly peers: () => readonly PeerStatistics[];
  /** Allocates the rows that the program reads. The machine's own arena also holds responses for other clients. */
  readonly arena: ByteArena;
  /** A standalone store cannot lose a response or its leader, so its writes avoid the cost of deduplication. */
  readonly isStandalone: boolean;
  /** See `StoreBackend.failure`. */
  readonly failure: AbortSignal;
  readonly clock: (StoreClock & { catchUp(): Promise<void> | undefined }) | undefined;
  /** See `StoreBackend.runLease`. */
  readonly runLease: StoreBackend["runLease"];
  readonly servesStale?: StoreBackend["servesStale"];
  readonly close: () => Promise<void>;
}

/** A member of a Concord cluster inside this program. */
export class Store extends KeyValueStore {
  readonly #node: NodeApi;
  readonly #parts: StoreParts;
  readonly #events: RequestEvents;
  readonly #keyBuffer = new KeyBuffer();
  #metrics: Promise<EmbeddedMetrics> | undefined;

  protected constructor(node: NodeApi, parts: StoreParts) {
    const events = new RequestEvents(node.handle);
    super(new LocalBackend(parts, events));
    this.#node = node;
    this.#parts = parts;
    this.#events = events;
  }

  /**
   * Reads one key synchronously from this member's memory, without a quorum. The result is committed data, but may be
   * stale.
   *
   * @throws ConcordError for a key that is empty or too long, a revision that is compacted or in the future, or a store
   * that has failed.
   */
  get(key: Bytes, options?: GetOptions): Row | undefined {
    const request = this.#events.begin("embed", "get");
    try {
      const revision = options === undefined ? 0 : localRevisionOf("get", options);
      const { arena } = this.#parts;
      this.#throwIfFailed();
      // The row keeps these bytes as its key.
      const bytes = typeof key === "string" ? utf8Of(key, arena) : new Uint8Array(bytesOf(key));
      const row = this.#find(bytes, revision, arena);
      request.end(STATUS_OK);
      return row === undefined ? undefined : new Row(row, OWNED);
    } catch (error) {
      request.end(problemOf(error).status);
      throw error;
    }
  }

  /** Like `get`, but returns only the value, as `Row.text` decodes it. This is the fastest way to read a key. */
  getText(key: Bytes, options?: GetOptions): string | undefined {
    const request = this.#events.begin("embed", "get");
    try {
      const revision = options === undefined ? 0 : localRevisionOf("getText", options);
      this.#throwIfFailed();
      const bytes = typeof key === "string" ? this.#keyBuffer.encode(key) : bytesOf(key);
      let text = revision === 0 ? this.#node.peekLocal(bytes, textBetween) : undefined;
      if (text === undefined) {
        const row = this.#find(bytes, revision);
        text = row && valueText(row.value);
      }
      request.end(STATUS_OK);
      return text;
    } catch (error) {
      request.end(problemOf(error).status);
      throw error;
    }
  }

  #find(key: Uint8Array, revision: number, arena?: ByteArena): KeyValue | undefined {
    const result = this.#node.getLocal(key, checkedInteger("revision", revision), arena);
    return (result.ok && result.reply.type === "range" ? result.reply : responseOf(result, "range").reply).rows[0];
  }

  #throwIfFailed(): void {
    const { failure } = this.#parts;
    if (failure.aborted) throw withCause(new ConcordError("CONCORD_STOPPED"), failure);
  }

  /** Returns the status of this member. */
  status(): NodeInfo {
    return this.#node.info();
  }

  /** Identifies this store in the events published on `CHANNELS`. */
  get handle(): NodeHandle {
    return this.#node.handle;
  }

  /** Has the methods `addLearner`, `promote`, `remove`, `transfer`, `grant`, `raiseVersion` and `disarm`. */
  get admin(): Administration {
    return administration(this.#node);
  }

  /**
   * Backs up the whole store while it is in use, to a file or to a bucket (`s3://<bucket>/<key>`). The backup appears
   * under its name only once it is complete and durable. It may overwrite an older backup of the same store, but
   * nothing else. If the name ends in `.zst`, it is compressed. `concord snapshot verify` and `restore` read it.
   * It includes every write that was acknowledged before the call.
   *
   * @throws ConcordError `CONCORD_FILE_FAILED`, or `CONCORD_NO_LEADER` or `CONCORD_TIMEOUT` without a quorum
   * @example
   * ```ts
   * import { Concord } from "concord-kv";
   *
   * export async function backUp(store: Concord): Promise<void> {
   *   const { bytes, revision } = await store.backup("backups/today.zst");
   *   console.log(`${bytes} bytes at revision ${revision}`);
   * }
   * ```
   */
  async backup(path: string, options?: BackupOptions): Promise<SavedBackup> {
    const { sealKeyFile, overwrite, stale } = optionsOf("backup", options, {
      sealKeyFile: true,
      overwrite: true,
      stale: true,
    });
    const name = textOf("path", path);
    if (name === "") throw unexpected("path", name, "a file name");
    // The value is omitted from the message because it may be the key itself.
    if (sealKeyFile !== undefined && typeof sealKeyFile !== "string")
      throw new ConcordError("CONCORD_INVALID_ARGUMENT", "sealKeyFile must be a string that names a file");
    return (await import("./backup.ts")).saveBackup(this.#node, name, sealKeyFile, {
      overwrite: overwrite === true,
      stale: stale === true,
    });
  }

  /**
   * Returns this member's metrics in the Prometheus text format. Request counting starts at the first call.
   *
   * @example
   * ```ts
   * import { Concord } from "concord-kv";
   *
   * await using store = await Concord.open({ memory: true });
   * await store.put("greeting", "hello");
   * console.log((await store.metrics()).includes("concord_store_keys 1")); // true
   * ```
   */
  async metrics(): Promise<string> {
    return (await this.#measured()).text();
  }

  /**
   * Adds the same metrics to a prom-client registry until the store is closed. Use one registry per store.
   *
   * @param registry - prom-client's `register`, or your own registry
   */
  async addMetricsTo(registry: MetricsRegistry): Promise<void> {
    const given = objectOf("registry", registry, "a prom-client Registry") as Partial<MetricsRegistry>;
    if (typeof given.registerMetric !== "function") throw unexpected("registry", registry, "a prom-client Registry");
    (await this.#measured()).addTo(registry);
  }

  #measured(): Promise<EmbeddedMetrics> {
    this.#metrics ??= import("./metrics.ts").then((module) => new module.EmbeddedMetrics(this.#node, this.#parts));
    return this.#metrics;
  }

  /**
   * Transfers leadership if this member is the leader, finishes requests in flight, and unlocks the data directory.
   * Before that, it releases the locks and resigns the elections that it holds on automatically granted leases.
   */
  override async close(): Promise<void> {
    await super.close();
    (await this.#metrics)?.close();
  }
}

/** A backend that calls the services of the member in this process. */
class LocalBackend implements StoreBackend {
  readonly rows: typeof OWNED = OWNED;
  readonly failure: AbortSignal;
  readonly clock: StoreParts["clock"];
  readonly runLease: StoreParts["runLease"];
  readonly servesStale: StoreParts["servesStale"];
  readonly #arena: ByteArena;
  readonly #services: Services;
  readonly #retries: WriteRetries | undefined;
  readonly #events: RequestEvents;
  readonly #close: () => Promise<void>;

  constructor(
    { services, arena, isStandalone, failure, clock, runLease, servesStale, close }: StoreParts,
    events: RequestEvents,
  ) {
    this.#retries = isStandalone ? undefined : new WriteRetries();
    this.failure = failure;
    this.clock = clock;
    this.runLease = runLease;
    this.servesStale = servesStale;
    this.#arena = arena;
    this.#services = services;
    this.#events = events;
    this.#close = close;
  }

  get machineVersion(): number | undefined {
    return this.#services.machineVersion();
  }

  get restores(): number {
    return this.#services.replacements();
  }

  async dispatch(request: SessionRequest, options: BackendOptions): Promise<BackendResponse> {
    const open = this.#events.begin("embed", request.type === "range" ? "read" : request.type);
    try {
      const checked = checkedOptions(options);
      const keepsRows = (request.type === "range" || request.type === "query") && options.borrowsRows !== true;
      const settings = keepsRows ? { arena: this.#arena, ...checked } : checked;
      const signal = (): AbortSignal => settings.signal ?? new AbortController().signal;
      const context = { services: this.#services, principal: OWNER, version: VERSION, signal };
      const valid = checkedRequest(request);
      const catchingUp = this.clock?.catchUp();
      if (catchingUp !== undefined) await catchingUp;
      const response = await open.run(() =>
        this.#retries !== undefined && isProposed(valid)
          ? this.#retries.run(valid, settings, (attempt) => dispatch(valid, attempt, context))
          : dispatch(valid, settings, context),
      );
      open.end(STATUS_OK);
      return response;
    } catch (error) {
      open.end(problemOf(error).status);
      throw withCause(error, this.failure);
    }
  }

  watch(request: Omit<WatchRequest, "fragment">): BackendWatch {
    const checked = checkedWatch(request);
    const open = this.#events.begin("embed", "watch", { kind: "serverStream" });
    try {
      return new LocalWatch(
        (onWake) => this.#services.watch.open(OWNER, checked, onWake),
        checked.startRevision,
        open,
        this.failure,
      );
    } catch (error) {
      open.end(problemOf(error).status);
      if (ConcordError.is(error) && error.code === "CONCORD_INVALID_ARGUMENT") return rejectedWatch(error);
      throw error;
    }
  }

  close(): Promise<void> {
    return this.#close();
  }
}
