import type { OperationReply } from "../../contract/operations.ts";
import type { IndexStatus } from "../../contract/wire/query-types.ts";
import { send, REQUEST_OPTIONS, type RequestOptions, type StoreBackend } from "./backend.ts";
import { type Bytes, bytesOf, durationOf, leaseIdOf, optionsOf } from "./checks.ts";
import type { ConditionOptions } from "./conditions.ts";
import {
  campaign,
  type CampaignOptions,
  type Leader,
  leaderOf,
  type Leadership,
  lock,
  type Lock,
  type LockOptions,
  observe,
} from "./acquire.ts";
import { diff, type Diff, type DiffOptions, revert, type Reverted, type RevertOptions } from "./differences.ts";
import { folder, type Folder, type FolderOptions } from "./folder.ts";
import { history, type History, type HistoryOptions } from "./history.ts";
import { createIndex, deleteIndex, type IndexDefinition } from "./indexes.ts";
import { JsonView } from "./json-view.ts";
import { consume, type ConsumedBatch, type ConsumeOptions } from "./consume.ts";
import { grantLease, Lease } from "./lease.ts";
import { LiveMap, type LiveOptions } from "./live-map.ts";
import { op, type PutOptions, type Selection, selectionOf } from "./operations.ts";
import { QueueEntries } from "./queue-entries.ts";
import { Queue } from "./queue.ts";
import {
  COUNT_OPTIONS,
  type CountOptions,
  countRows,
  type GetOptions,
  KEY_READ_OPTIONS,
  type Page,
  PAGE_OPTIONS,
  type PageOptions,
  QUERY_OPTIONS,
  type QueryOptions,
  readAll,
  type KeyReadOptions,
  readPage,
} from "./reads.ts";
import type { Row } from "./row.ts";
import type { SchemaOption, StandardSchema } from "./schema.ts";
import { WRITE_OPTIONS, type WriteOptions, writeOptions } from "./settings.ts";
import { listText, pageText, readText, type TextRow } from "./text-reads.ts";
import { type Transaction, txn } from "./transaction.ts";
import { update, type Updated, type UpdateOptions, type Updater } from "./update.ts";
import { watching, type Watching, type WatchOptions } from "./watching.ts";
import type { PartialOption, WhereOption } from "./where.ts";
import {
  DELETE_OPTIONS,
  type Deleted,
  deleteRows,
  MERGE_OPTIONS,
  mergeOf,
  type MergeOptions,
  putRow,
} from "./writes.ts";

export type { History, HistoryOptions };

/**
 * The operations shared by the embedded store (`Concord`) and the remote client (`connect`). A write has three possible
 * outcomes: it resolves (applied), it rejects with a ConcordError whose `outcome` is `failed` (not applied, and never
 * will be), or it rejects with one whose `outcome` is `unknown`.
 */
export abstract class KeyValueStore implements AsyncDisposable {
  readonly #backend: StoreBackend;
  readonly #entries = new QueueEntries();

  protected constructor(backend: StoreBackend) {
    this.#backend = backend;
  }

  /**
   * Reads one key, at the current or a given `revision`. In a client, it is linearizable by default, and returns a
   * promise. In an embedded store, it is synchronous and reads local memory, so in a cluster the result may be stale.
   * Code that takes either should use `read`.
   */
  abstract get(key: Bytes, options?: GetOptions): Row | undefined | Promise<Row | undefined>;

  /** Reads one key, by default linearizably. It then sees every write acknowledged before this call. */
  async read(key: Bytes, options: KeyReadOptions = {}): Promise<Row | undefined> {
    return (await readPage(this.#backend, { key }, optionsOf("read", options, KEY_READ_OPTIONS))).rows[0];
  }

  /** Reads many keys, by default linearizably and in byte order of their keys. */
  async list(selection: Selection, options: QueryOptions = {}): Promise<Row[]> {
    return readAll(this.#backend, selection, optionsOf("list", options, QUERY_OPTIONS));
  }

  /**
   * Like `list`, but reads one page, and also returns its cursor, revision and consistency. For monotonic reads across
   * members, pass its `revision` as `minRevision` of the next read.
   */
  async page(selection: Selection, options: PageOptions = {}): Promise<Page> {
    return readPage(this.#backend, selection, optionsOf("page", options, PAGE_OPTIONS));
  }

  /** Like `get`, but returns only the value, as `Row.text` decodes it. This is faster, because it allocates no buffer. */
  abstract getText(key: Bytes, options?: GetOptions): string | undefined | Promise<string | undefined>;

  /** Like `read`, but returns only the value, as text. */
  readText(key: Bytes, options: KeyReadOptions = {}): Promise<string | undefined> {
    return readText(this.#backend, key, options);
  }

  /** Like `list`, but the values are text. */
  listText(selection: Selection, options: QueryOptions = {}): Promise<TextRow[]> {
    return listText(this.#backend, selection, options);
  }

  /** Like `page`, but the values are text. */
  pageText(selection: Selection, options: PageOptions = {}): Promise<Page<TextRow>> {
    return pageText(this.#backend, selection, options);
  }

  /**
   * Reads a page of the keys and subfolders directly below a prefix. Keys that the caller may not read are excluded.
   */
  async folder(prefix: Bytes, options: FolderOptions = {}): Promise<Folder> {
    return folder(this.#backend, prefix, options);
  }

  /** Counts the keys in a selection, or only those that match `where`. */
  async count(selection: Selection, options: CountOptions = {}): Promise<number> {
    return countRows(this.#backend, selection, optionsOf("count", options, COUNT_OPTIONS));
  }

  /**
   * Returns the changes to one key since the last compaction, newest first.
   *
   * @throws ConcordError `CONCORD_COMPACTED` or `CONCORD_FUTURE_REVISION` if a bound is outside the retained history.
   *
   * @example
   * ```ts
   * import { Concord } from "concord-kv";
   *
   * await using store = await Concord.open({ memory: true });
   * await store.put("limit", "10");
   * await store.put("limit", "20");
   * const { changes } = await store.history("limit");
   * console.log(changes.map(({ value }) => value?.text())); // [ '20', '10' ]
   * ```
   */
  async history(key: Bytes, options: HistoryOptions = {}): Promise<History> {
    return history(this.#backend, key, options);
  }

  /**
   * Writes one key. Resolves when a majority has it on disk.
   *
   * @throws ConcordError `CONCORD_CONDITION_FAILED` if `ifRevision`, `ifAbsent` or `where` is not met.
   * @example
   * ```ts
   * import { Concord } from "concord-kv";
   *
   * await using store = await Concord.open({ memory: true });
   * await store.put("session/7", "ann", { ttlMs: 60_000 });
   * console.log(store.getText("session/7")); // ann
   * ```
   */
  put(
    key: Bytes,
    value: Bytes,
    options: WriteOptions & PutOptions & WhereOption & ConditionOptions = {},
  ): Promise<{ readonly revision: number }> {
    return putRow(this.#backend, key, value, options);
  }

  /**
   * Atomically changes fields of a JSON value (RFC 7396); `null` removes a field. A missing key is created, unless
   * there is a `where`. The key keeps its lease, content type and TTL.
   *
   * @param patch - a plain object, or JSON text as a string or bytes
   * @throws ConcordError `CONCORD_CONDITION_FAILED` if the key does not match `where`, or its value is not JSON.
   */
  async merge(key: Bytes, patch: object | string, options: MergeOptions = {}): Promise<{ readonly revision: number }> {
    const given = optionsOf("merge", options, MERGE_OPTIONS);
    const { revision } = await send(this.#backend, "put", mergeOf(key, patch, given), writeOptions(given));
    return { revision };
  }

  /**
   * Replaces a value with the result of `updater`. If a concurrent write changes the key, it backs off and calls
   * `updater` again with the newer row, so the function should have no side effects.
   *
   * @throws ConcordError `CONCORD_CONDITION_FAILED` after 100 conflicting attempts.
   */
  async update(key: Bytes, updater: Updater, options: UpdateOptions = {}): Promise<Updated> {
    return update(this.#backend, key, updater, options);
  }

  /**
   * Atomically adds to a key whose value is a decimal integer. A missing key counts as 0. Requires machine version 2.
   *
   * @throws ConcordError `CONCORD_CONDITION_FAILED` if the value is not an integer, or the sum exceeds 64 bits.
   */
  async add(
    key: Bytes,
    delta: number | bigint,
    options: WriteOptions = {},
  ): Promise<{ readonly revision: number; readonly sum: bigint }> {
    const settings = writeOptions(optionsOf("add", options, WRITE_OPTIONS));
    const { revision, reply } = await send(this.#backend, "add", op.add(key, delta), settings);
    return { revision, sum: reply.sum };
  }

  /**
   * Sets a key's TTL, counted from now; 0 removes the TTL. Creates no revision and no watch event.
   *
   * @returns false if the key does not exist.
   */
  async touch(key: Bytes, ttlMs: number, options: WriteOptions = {}): Promise<boolean> {
    const settings = writeOptions(optionsOf("touch", options, WRITE_OPTIONS));
    return (await send(this.#backend, "touch", op.touch(key, ttlMs), settings)).reply.touched;
  }

  /**
   * Deletes one key, or all keys of a selection, in one revision. With `where`, it deletes the matching keys page by
   * page, possibly in several revisions. That is safe to repeat, and accepts no idempotency key.
   */
  async delete(
    what: Bytes | Selection,
    options: WriteOptions & WhereOption & PartialOption & ConditionOptions = {},
  ): Promise<Deleted> {
    return deleteRows(this.#backend, selectionOf(what), optionsOf("delete", options, DELETE_OPTIONS));
  }

  /**
   * Returns a typed view of the JSON values under a prefix. With a `schema` (zod, valibot, a compiled TypeBox type),
   * the type is inferred, and every value that is written or read is validated.
   */
  json<T, Input>(prefix: string, options: { readonly schema: StandardSchema<T, Input> }): JsonView<T, Input>;
  json<T = unknown>(prefix: string, options?: SchemaOption<T>): JsonView<T>;
  json<T>(prefix: string, options?: SchemaOption<T>): JsonView<T> {
    return new JsonView(this, prefix, options);
  }

  /**
   * Returns the work queue that is stored under a prefix. Its jobs are JSON values, typed and validated as in `json`.
   */
  queue<T, Input>(prefix: string, options: { readonly schema: StandardSchema<T, Input> }): Queue<T, Input>;
  queue<T = unknown>(prefix: string, options?: SchemaOption<T>): Queue<T>;
  queue<T>(prefix: string, options?: SchemaOption<T>): Queue<T> {
    return new Queue(this, prefix, options, this.#backend, this.#entries);
  }

  /** Runs `then` if all conditions hold, otherwise `else`; see `op` and `when`. */
  txn(
    transaction: Transaction,
    options: WriteOptions = {},
  ): Promise<{ readonly succeeded: boolean; readonly revision: number; readonly replies: readonly OperationReply[] }> {
    return txn(this.#backend, transaction, options);
  }

  /**
   * Streams the changes to a selection, in order and without gaps, starting at `fromRevision` or now. The watch starts
   * before any request made after this call. To resume later, save `resumeFrom` of the last change you processed.
   *
   * @throws ConcordError `CONCORD_COMPACTED` during iteration if compaction overtakes the watch: list again, and watch
   * from there.
   */
  watch(selection: Selection, options: WatchOptions = {}): Watching {
    return watching(this.#backend, selection, options);
  }

  /** Loads the keys of a prefix into a map that stays current through reconnects, compaction and a restore. */
  live<T>(prefix: Bytes, options: LiveOptions<T> & { decode: (row: Row) => T | Promise<T> }): Promise<LiveMap<T>>;
  live(prefix: Bytes, options?: LiveOptions): Promise<LiveMap>;
  live<T>(prefix: Bytes, options: LiveOptions<T> = {}): Promise<LiveMap<T>> {
    return LiveMap.open(this.#backend, prefix, options);
  }

  /** Returns the keys whose value or content type has changed since `fromRevision`, with their old and new rows. */
  async diff(selection: Selection, fromRevision: number, options: DiffOptions = {}): Promise<Diff> {
    return diff(this.#backend, selection, fromRevision, options);
  }

  /** Restores the keys of a selection to their state at `revision`. It uses new writes, so the history is kept. */
  async revert(selection: Selection, revision: number, options: RevertOptions = {}): Promise<Reverted> {
    return revert(this.#backend, selection, revision, options);
  }

  /** Creates or replaces an index. Members build it in the background, and queries scan until it is ready. */
  async createIndex(
    name: string,
    definition: IndexDefinition,
    options: WriteOptions = {},
  ): Promise<{ readonly revision: number }> {
    const settings = writeOptions(optionsOf("createIndex", options, WRITE_OPTIONS));
    return { revision: await createIndex(this.#backend, name, definition, settings) };
  }

  /** Lists the indexes, with their state at the responding member. */
  async indexes(options: RequestOptions = {}): Promise<readonly IndexStatus[]> {
    const settings = optionsOf("indexes", options, REQUEST_OPTIONS);
    return (await send(this.#backend, "indexes", { type: "indexes" }, settings)).reply.indexes;
  }

  /**
   * Deletes an index.
   *
   * @returns false if it does not exist.
   */
  async deleteIndex(name: string, options: WriteOptions = {}): Promise<boolean> {
    const settings = writeOptions(optionsOf("deleteIndex", options, WRITE_OPTIONS));
    return deleteIndex(this.#backend, name, settings);
  }

  /**
   * Consumes a durable watch, which has a name and saves its position in the store. One program holds it at a time, and
   * the others wait. The next holder gets every change since the last `done()`, in order, so a change can arrive twice.
   *
   * @throws ConcordError `CONCORD_CONDITION_FAILED` during iteration if this program no longer holds the watch.
   */
  consume(name: string, selection: Selection, options: ConsumeOptions = {}): AsyncGenerator<ConsumedBatch, void> {
    return consume(this, this.#backend, name, selection, options);
  }

  /** Discards the history before `revision`; reads at older revisions then fail. */
  async compact(revision: number, options: WriteOptions = {}): Promise<void> {
    const settings = writeOptions(optionsOf("compact", options, WRITE_OPTIONS));
    await send(this.#backend, "compact", { type: "compact", revision }, settings);
  }

  /** Grants a lease with a TTL of `ttlSeconds` (at least 2), whose `id` the store chooses unless you pass one. */
  async lease(ttlSeconds: number, options: WriteOptions & { readonly id?: bigint } = {}): Promise<Lease> {
    const { id = 0n, ...settings } = optionsOf("lease", options, { id: true, ...WRITE_OPTIONS });
    return grantLease(this.#backend, ttlSeconds, { ...writeOptions(settings), id });
  }

  /** Returns a handle for a lease id, such as one from another program. Use `timeToLive` to check that it exists. */
  leaseOf(id: bigint, ttlSeconds: number): Lease {
    return new Lease(this.#backend, leaseIdOf("id", id), durationOf("ttlSeconds", ttlSeconds, "seconds"));
  }

  /** Lists the ids of all leases. */
  async leases(options: RequestOptions = {}): Promise<readonly bigint[]> {
    const settings = optionsOf("leases", options, REQUEST_OPTIONS);
    return (await send(this.#backend, "leases", { type: "leases" }, settings)).reply.ids;
  }

  /**
   * Acquires a lock. Locks are shared with `etcdctl lock` and the REST API.
   *
   * @throws ConcordError `CONCORD_LOCK_HELD` if the lock is still held by someone else after `waitMs`.
   * @example
   * ```ts
   * import { Concord } from "concord-kv";
   *
   * await using store = await Concord.open({ memory: true });
   * await using lock = await store.lock("jobs/nightly", { waitMs: 10_000 });
   * console.log(lock.fencingToken > 0); // true
   * ```
   */
  async lock(name: string, options: LockOptions = {}): Promise<Lock> {
    return lock(this.#backend, this.#entries, name, options);
  }

  /**
   * Campaigns in an election and resolves when the caller is elected. Elections are shared with `etcdctl elect` and the
   * other APIs.
   *
   * @param value - the value to publish as leader, such as your address.
   * @throws ConcordError `CONCORD_ELECTION_HELD` if someone else is still the leader after `waitMs`.
   * @example
   * ```ts
   * import { Concord } from "concord-kv";
   *
   * await using store = await Concord.open({ memory: true });
   * await using leadership = await store.campaign("scheduler", "node-7");
   * console.log((await store.leader("scheduler"))?.text()); // node-7
   * await leadership.proclaim("node-7, busy");
   * ```
   */
  async campaign(name: string, value: Bytes, options: CampaignOptions = {}): Promise<Leadership> {
    return campaign(this.#backend, this.#entries, name, value, options);
  }

  /** Returns the leader of an election, or undefined if there is none. Linearizable. */
  async leader(name: string, options: RequestOptions = {}): Promise<Leader | undefined> {
    const settings = optionsOf("leader", options, REQUEST_OPTIONS);
    const { row } = (await send(this.#backend, "leader", { type: "leader", name }, settings)).reply;
    return row === undefined ? undefined : leaderOf(name, row);
  }

  /**
   * Streams the leaders of an election and the values they proclaim, starting with the current leader. A very
   * short-lived leader between two others may be skipped.
   */
  observe(name: string, options: Pick<WatchOptions, "signal"> = {}): AsyncGenerator<Leader, undefined> {
    return observe(this.#backend, name, optionsOf("observe", options, { signal: true }).signal);
  }

  /**
   * Returns the revision at which the write with this idempotency key was applied. It is undefined if no such write has
   * been applied yet or the key is no longer retained.
   */
  async writeRevision(idempotencyKey: Bytes, options: RequestOptions = {}): Promise<number | undefined> {
    const key = bytesOf(idempotencyKey, "idempotencyKey");
    const settings = optionsOf("writeRevision", options, REQUEST_OPTIONS);
    return (await send(this.#backend, "writeRevision", { type: "writeRevision", key }, settings)).reply.writtenAt;
  }

  /**
   * Closes the store. It first releases the locks and resigns the elections that it holds on automatically granted
   * leases, so that the next waiter takes over immediately. Requests in flight complete or are rejected.
   */
  async close(): Promise<void> {
    await this.#entries.close();
    await this.#backend.close();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.close();
  }
}
