import { ConcordError } from "../../../common/errors.ts";
import type { Match } from "../../contract/wire/query-types.ts";
import { type Names, optionsOf, textOf, unexpected } from "./checks.ts";
import type { ConditionOptions } from "./conditions.ts";
import { mergedText, snapshotOf, updatedText } from "./json-edits.ts";
import type { LiveMap, LiveOptions } from "./live-map.ts";
import type { PutOptions } from "./operations.ts";
import { COUNT_OPTIONS, type KeyReadOptions, type QueryOptions } from "./reads.ts";
import type { Row, WatchedChange } from "./row.ts";
import { documentText, JsonCodec, type SchemaOption, storedJson } from "./schema.ts";
import { READ_MODE, type WriteOptions } from "./settings.ts";
import type { KeyValueStore } from "./store.ts";
import type { TextRow } from "./text-reads.ts";
import type { Updated, UpdateOptions } from "./update.ts";
import type { WatchOptions } from "./watching.ts";
import type { WhereOption } from "./where.ts";
import { type Deleted, KEY_WRITE_OPTIONS, PUT_CALL_OPTIONS } from "./writes.ts";

/** A validated value with its key and metadata. */
export interface JsonEntry<T> extends Pick<Row, "createRevision" | "modRevision" | "version" | "lease" | "ttlMs"> {
  /** The key without the view's prefix. */
  readonly key: string;
  readonly value: T;
}

/** A change in a view. `invalid` is a put whose value is not JSON or does not match the schema. */
export type JsonChange<T> = Pick<WatchedChange, "revision" | "last" | "resumeFrom"> & {
  /** The key without the view's prefix. */
  readonly key: string;
  readonly match?: Match;
} & (
    | { readonly type: "put"; readonly value: T }
    | { readonly type: "delete"; readonly value: undefined }
    | { readonly type: "invalid"; readonly value: undefined; readonly error: ConcordError }
  );

export interface JsonWatching<T> extends AsyncIterableIterator<JsonChange<T>> {
  /** The first revision that the watch covers. */
  readonly started: Promise<number>;
}

export interface JsonListOptions extends Omit<QueryOptions, "keysOnly" | "valueBytesMax" | "cursor"> {
  /** Receives each invalid entry, which is then omitted. Without it, an invalid entry fails the call. */
  readonly onInvalid?: (error: ConcordError, row: Row) => void;
}

export type JsonReadOptions = Omit<KeyReadOptions, "valueBytesMax">;
export type JsonPutOptions = PutOptions & ConditionOptions & WhereOption & WriteOptions;
export type JsonWatchOptions = Omit<WatchOptions, "previous" | "valueBytesMax">;

export interface JsonUpdated<T> extends Updated {
  /** The value that was written; undefined if nothing was. */
  readonly value: T | undefined;
}

/** A merge patch (RFC 7396) for a `T`: every field is optional, and `null` removes it. */
export type MergePatch<T> = T extends readonly unknown[] | Date
  ? T
  : T extends object
    ? {
        readonly [K in keyof T]?:
          | MergePatch<T[K]>
          | (undefined extends T[K] ? null : never)
          | RecordNull<K>
          | undefined;
      }
    : T;

/** Any entry of a record can be removed. */
type RecordNull<K> = string extends K ? null : never;

const contentType = "application/json";
const READ_OPTIONS: Names<JsonReadOptions> = { revision: true, ...READ_MODE };
const WATCH_OPTIONS: Names<JsonWatchOptions> = {
  fromRevision: true,
  only: true,
  where: true,
  partial: true,
  signal: true,
};
const LIST_OPTIONS: Names<JsonListOptions> = {
  ...COUNT_OPTIONS,
  limit: true,
  sortBy: true,
  sortOrder: true,
  onInvalid: true,
};

/**
 * The JSON values under a prefix, as values of type `T`. Keys are relative to the prefix. `Input` is the type that
 * writes accept; it differs from `T` if the schema has defaults or transforms. See `KeyValueStore.json`.
 */
export class JsonView<T, Input = T> {
  /** All keys of the view begin with this. */
  readonly prefix: string;
  readonly #store: KeyValueStore;
  readonly #codec: JsonCodec<T>;

  /** @internal */
  constructor(store: KeyValueStore, prefix: string, options: SchemaOption<T> | undefined) {
    this.prefix = textOf("prefix", prefix);
    this.#store = store;
    this.#codec = new JsonCodec("json", options);
  }

  /**
   * Reads a value, or undefined if the key does not exist. It is linearizable by default.
   *
   * @throws ConcordError `CONCORD_VALUE_INVALID` if the stored value is not JSON or does not match the schema.
   */
  async get(key: string, options?: JsonReadOptions): Promise<T | undefined> {
    return (await this.read(key, options))?.value;
  }

  /** Like `get`, but also returns metadata, such as the `modRevision` that `ifRevision` needs. */
  async read(key: string, options?: JsonReadOptions): Promise<JsonEntry<T> | undefined> {
    const [row] = await this.#store.listText({ key: this.#fullKey(key) }, optionsOf("read", options, READ_OPTIONS));
    return row === undefined ? undefined : this.#entryOf(row);
  }

  /**
   * Reads all entries, or those that match `where`. By default they are in key order.
   *
   * @throws ConcordError `CONCORD_VALUE_INVALID` for an invalid entry, unless you pass `onInvalid`.
   */
  async list(options?: JsonListOptions): Promise<JsonEntry<T>[]> {
    const { onInvalid, ...query } = optionsOf("list", options, LIST_OPTIONS);
    if (onInvalid !== undefined && typeof onInvalid !== "function")
      throw unexpected("onInvalid", onInvalid, "a function");
    const selection = { prefix: this.prefix };
    // `onInvalid` receives the bytes of a value, which need not be text.
    const rows = onInvalid ? this.#store.list(selection, query) : this.#store.listText(selection, query);
    const entries = [];
    for (const row of await rows) {
      try {
        entries.push(await this.#entryOf(row));
      } catch (error) {
        if (onInvalid === undefined || !isInvalidValue(error)) throw error;
        onInvalid(error, row as Row);
      }
    }
    return entries;
  }

  /**
   * Validates a value and writes it as JSON.
   *
   * @throws ConcordError `CONCORD_INVALID_ARGUMENT` if it does not match the schema, or `CONCORD_CONDITION_FAILED`.
   */
  async put(key: string, value: Input, options?: JsonPutOptions): Promise<{ readonly revision: number }> {
    const fullKey = this.#fullKey(key);
    const given = optionsOf("put", options, PUT_CALL_OPTIONS);
    const { text } = await this.#codec.encode(fullKey, value);
    return this.#store.put(fullKey, text, { contentType, ...given });
  }

  /**
   * Replaces a value with the result of `updater`, or writes nothing if that is undefined. If another write comes in
   * between, `updater` is called again with the newer value, so it should have no side effects. Stored data that
   * it did not change is kept, even if the schema has stripped or transformed it.
   */
  async update(
    key: string,
    updater: (value: T | undefined) => Input | undefined | Promise<Input | undefined>,
    options?: UpdateOptions,
  ): Promise<JsonUpdated<T>> {
    if (typeof updater !== "function") throw unexpected("The second argument of update", updater, "a function");
    const fullKey = this.#fullKey(key);
    return this.#rewrite(fullKey, options, async (row) => {
      const current = row === undefined ? undefined : await this.#codec.decode(row);
      const seen = snapshotOf(current);
      const value = await updater(current);
      if (value === undefined) return undefined;
      const { text } = await this.#codec.encode(fullKey, value);
      return row === undefined ? text : updatedText(fullKey, row.text(), seen, text);
    });
  }

  /**
   * Changes some fields atomically (RFC 7396), and keeps the others, including those that the schema does not declare.
   * The result is validated before it is written. A missing key is created.
   */
  async merge(key: string, patch: MergePatch<Input>, options?: UpdateOptions): Promise<JsonUpdated<T>> {
    const fullKey = this.#fullKey(key);
    const changes: unknown = JSON.parse(documentText(fullKey, patch));
    if (typeof changes !== "object" || changes === null || Array.isArray(changes))
      throw unexpected("patch", changes, "an object with the fields to change");
    return this.#rewrite(fullKey, options, (row) => {
      // The stored value need not match the schema, so that a merge can repair it, but it must be JSON.
      if (row !== undefined) storedJson(row);
      return mergedText(row?.text() ?? "{}", changes);
    });
  }

  /** Deletes one key. `deleted` is 0 if it did not exist. */
  async delete(key: string, options?: ConditionOptions & WhereOption & WriteOptions): Promise<Deleted> {
    return this.#store.delete(this.#fullKey(key), optionsOf("delete", options, KEY_WRITE_OPTIONS));
  }

  /** Streams the changes under the prefix, like the store's `watch`. An invalid value does not end the stream. */
  watch(options?: JsonWatchOptions): JsonWatching<T> {
    const watch = this.#store.watch({ prefix: this.prefix }, optionsOf("watch", options, WATCH_OPTIONS));
    return Object.assign(this.#decoded(watch), { started: watch.started });
  }

  /**
   * Returns a map of all valid values that keeps itself up to date. See `KeyValueStore.live`. An invalid entry is left
   * out and passed to `onInvalid`, which by default emits a process warning.
   */
  async live(options: Omit<LiveOptions<T>, "decode" | "relativeKeys"> = {}): Promise<LiveMap<T>> {
    return this.#store.live(this.prefix, { ...options, relativeKeys: true, decode: (row) => this.#codec.decode(row) });
  }

  async #rewrite(
    fullKey: string,
    options: UpdateOptions | undefined,
    compute: (row: Row | undefined) => string | Promise<string | undefined>,
  ): Promise<JsonUpdated<T>> {
    let value: T | undefined;
    const updater = async (row: Row | undefined): Promise<string | undefined> => {
      const text = await compute(row);
      value = text === undefined ? undefined : (await this.#codec.accept(fullKey, text)).value;
      return text;
    };
    const result = await this.#store.update(fullKey, updater, { contentType, ...options });
    return { ...result, value };
  }

  async *#decoded(changes: AsyncIterable<WatchedChange>): AsyncGenerator<JsonChange<T>, undefined> {
    for await (const { key, value: row, revision, last, resumeFrom, match } of changes) {
      const change = { key: key.slice(this.prefix.length), revision, last, resumeFrom, ...(match && { match }) };
      if (row === undefined) yield { type: "delete", value: undefined, ...change };
      else
        yield await this.#codec.decode(row).then(
          (value): JsonChange<T> => ({ type: "put", value, ...change }),
          (error: unknown): JsonChange<T> => {
            if (!isInvalidValue(error)) throw error;
            return { type: "invalid", value: undefined, error, ...change };
          },
        );
    }
    return undefined;
  }

  async #entryOf(row: Row | TextRow): Promise<JsonEntry<T>> {
    const { createRevision, modRevision, version, lease, ttlMs } = row;
    const value = await this.#codec.decode(row);
    return { key: row.key.slice(this.prefix.length), value, createRevision, modRevision, version, lease, ttlMs };
  }

  #fullKey(key: string): string {
    return this.prefix + textOf("key", key);
  }
}

function isInvalidValue(error: unknown): error is ConcordError {
  return ConcordError.is(error) && error.code === "CONCORD_VALUE_INVALID";
}
