import { createHash } from "node:crypto";
import { ConcordError } from "../../common/errors.ts";
import { optionsOf, textOf, unexpected } from "../client/store/checks.ts";
import type { Row } from "../client/store/row.ts";
import type { KeyValueStore } from "../client/store/store.ts";
import { KEY_BYTES_MAX } from "../contract/rest-limits.ts";

export interface KeyvConcordOptions {
  /** All entries are stored under this prefix, and `clear` may delete any key there. @default "keyv/" */
  readonly prefix?: string | undefined;
  /** Deletes an entry if its new value is too large or does not fit, so that a cache misses. @default false */
  readonly deleteOnRejection?: boolean | undefined;
}

const PAGE_ROWS = 100;
const VALUE_REJECTED: readonly string[] = ["CONCORD_REQUEST_TOO_LARGE", "CONCORD_NO_SPACE", "CONCORD_TENANT_FULL"];
const TAG = "text/plain; namespace=";
/** Programs pass huge TTLs to mean "forever", and the store would reject them. */
const FOREVER_MS = 100 * 365 * 24 * 60 * 60 * 1000;
/** Precedes the digest in a shortened key. UTF-8 never contains this byte, so no other key can look the same. */
const SHORTENED = 0xff;

/**
 * A store for Keyv 5 and 6. Reads are linearizable, and the cluster deletes expired entries.
 *
 * A key that is too long for the store is shortened, and ends with its digest. Its value then contains the full key too.
 *
 * It has no `deleteMany`, whose result differs between the two versions. Keyv then calls `delete` for each key.
 */
export class KeyvConcord {
  /** Keyv 5 offers `iterator` only for the dialects that it knows. */
  readonly opts: { dialect: string } = { dialect: "etcd" };
  /** Keyv 5 sets this. Both versions add their namespace to each key themselves. */
  namespace: string | undefined;
  readonly #store: KeyValueStore;
  readonly #prefix: string;
  readonly #deletesOnRejection: boolean;

  /** @param store - an embedded store or a client. Keyv's `disconnect` leaves it open. */
  constructor(store: KeyValueStore, options?: KeyvConcordOptions) {
    if (typeof (store as Partial<KeyValueStore> | undefined)?.readText !== "function")
      throw unexpected("The first argument of KeyvConcord", store, "the awaited result of Concord.open or connect");
    const known = { prefix: true, deleteOnRejection: true } as const;
    const { prefix = "keyv/", deleteOnRejection } = optionsOf("KeyvConcord", options, known);
    if (textOf("prefix", prefix) === "") throw unexpected("prefix", prefix, 'a prefix such as "cache/"');
    this.#store = store;
    this.#deletesOnRejection = deleteOnRejection === true;
    this.#prefix = prefix.endsWith("/") ? prefix : `${prefix}/`;
  }

  /** Returns the text that Keyv has serialized. */
  async get<Value>(key: string): Promise<Value | undefined> {
    const stored = this.#storedKey(key);
    const text = await this.#store.readText(stored);
    return (text === undefined || typeof stored === "string" ? text : entryIn(text)[1]) as Value | undefined;
  }

  async getMany<Value>(keys: string[]): Promise<(Value | undefined)[]> {
    const values = [];
    for (let at = 0; at < keys.length; at += PAGE_ROWS)
      values.push(...(await Promise.all(keys.slice(at, at + PAGE_ROWS).map((key) => this.get<Value>(key)))));
    return values;
  }

  /** @param ttl - in milliseconds */
  async set(key: string, value: string, ttl?: number): Promise<boolean> {
    const expires = ttl !== undefined && ttl !== 0 && ttl < FOREVER_MS;
    const stored = this.#storedKey(key);
    const text = typeof stored === "string" ? value : JSON.stringify([key, value]);
    const contentType = key.startsWith(`${this.namespace ?? ""}:`) ? tagOf(this.namespace) : undefined;
    const options = { ...(expires && { ttlMs: Math.max(1, Math.ceil(ttl)) }), ...(contentType && { contentType }) };
    await this.#store.put(stored, text, options).catch(async (error: unknown) => {
      const isRejected = ConcordError.is(error) && VALUE_REJECTED.includes(error.code);
      if (isRejected && this.#deletesOnRejection) await this.delete(key).catch(() => false);
      throw error;
    });
    return true;
  }

  async delete(key: string): Promise<boolean> {
    return (await this.#store.delete(this.#storedKey(key))).deleted > 0;
  }

  async clear(): Promise<void> {
    const { namespace = "" } = this;
    const selection = this.#selection(namespace);
    const rows = namespace === "" ? [] : await this.#store.list(selection, { keysOnly: true });
    const own = rows.filter((row) => isIn(namespace, row)).map(({ keyBytes }) => keyBytes);
    const hasOthers = own.length < rows.length;
    if (!hasOthers) await this.#store.delete(selection);
    for (let at = 0; hasOthers && at < own.length; at += PAGE_ROWS)
      await Promise.all(own.slice(at, at + PAGE_ROWS).map((key) => this.#store.delete(key)));
  }

  /** Yields the entries of one revision, a page at a time. */
  async *iterator<Value>(namespace?: string): AsyncGenerator<[string, Value], void> {
    let cursor: string | undefined;
    do {
      const page = await this.#store.page(this.#selection(namespace), { limit: PAGE_ROWS, cursor });
      for (const row of page.rows.filter((each) => isIn(namespace, each))) {
        const isShortened = row.keyBytes.includes(SHORTENED);
        yield (isShortened ? entryIn(row.text()) : [row.key.slice(this.#prefix.length), row.text()]) as [string, Value];
      }
      cursor = page.cursor;
    } while (cursor !== undefined);
  }

  /** Keyv subscribes to errors here. This store has no such events, because each call rejects with its own error. */
  on(): this {
    return this;
  }

  /** A shortened key keeps its beginning, so that it stays within the prefix and its namespace. */
  #storedKey(key: string): string | Uint8Array {
    const full = this.#prefix + key;
    if (Buffer.byteLength(full) <= KEY_BYTES_MAX) return full;
    const end = Buffer.concat([Buffer.of(SHORTENED), createHash("sha256").update(full).digest()]);
    const keptBytes = Math.max(KEY_BYTES_MAX - end.length, Buffer.byteLength(this.#prefix));
    return Buffer.concat([Buffer.from(full).subarray(0, keptBytes), end]);
  }

  #selection(namespace = ""): { prefix: string } {
    return { prefix: namespace === "" ? this.#prefix : `${this.#prefix}${namespace}:` };
  }
}

/**
 * The keys of the namespace `users:old` also begin with `users:`. So an entry of a namespace with a colon records that
 * namespace in its content type.
 */
const tagOf = (namespace = ""): string | undefined =>
  namespace.includes(":") ? TAG + createHash("sha256").update(namespace).digest("hex").slice(0, 16) : undefined;

const isIn = (namespace = "", { contentType }: Row): boolean =>
  namespace === "" || contentType?.startsWith(TAG) !== true || contentType === tagOf(namespace);

/** Reads the value of a shortened key. */
const entryIn = (text: string): [key: string, value: string] => JSON.parse(text) as [string, string];
