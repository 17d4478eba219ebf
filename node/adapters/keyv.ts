import { optionsOf, textOf, unexpected } from "../client/store/checks.ts";
import type { KeyValueStore } from "../client/store/store.ts";

export interface KeyvConcordOptions {
  /** All entries are stored under this prefix, and `clear` may delete any key there. @default "keyv/" */
  readonly prefix?: string | undefined;
}

const PAGE_ROWS = 100;
/** Programs pass huge TTLs to mean "forever", and the store would reject them. */
const FOREVER_MS = 100 * 365 * 24 * 60 * 60 * 1000;

/**
 * A store for Keyv 5 and 6. Reads are linearizable, and the cluster deletes expired entries.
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

  /** @param store - an embedded store or a client. Keyv's `disconnect` leaves it open. */
  constructor(store: KeyValueStore, options?: KeyvConcordOptions) {
    if (typeof (store as Partial<KeyValueStore> | undefined)?.readText !== "function")
      throw unexpected("The first argument of KeyvConcord", store, "the awaited result of Concord.open or connect");
    const { prefix = "keyv/" } = optionsOf("KeyvConcord", options, { prefix: true });
    if (textOf("prefix", prefix) === "") throw unexpected("prefix", prefix, 'a prefix such as "cache/"');
    this.#store = store;
    this.#prefix = prefix.endsWith("/") ? prefix : `${prefix}/`;
  }

  /** Returns the text that Keyv has serialized. */
  async get<Value>(key: string): Promise<Value | undefined> {
    return (await this.#store.readText(this.#prefix + key)) as Value | undefined;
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
    await this.#store.put(this.#prefix + key, value, expires ? { ttlMs: Math.max(1, Math.ceil(ttl)) } : {});
    return true;
  }

  async delete(key: string): Promise<boolean> {
    return (await this.#store.delete(this.#prefix + key)).deleted > 0;
  }

  async clear(): Promise<void> {
    await this.#store.delete(this.#selection(this.namespace));
  }

  /** Yields the entries of one revision, a page at a time. */
  async *iterator<Value>(namespace?: string): AsyncGenerator<[string, Value], void> {
    let cursor: string | undefined;
    do {
      const page = await this.#store.pageText(this.#selection(namespace), { limit: PAGE_ROWS, cursor });
      for (const { key, value } of page.rows) yield [key.slice(this.#prefix.length), value as Value];
      cursor = page.cursor;
    } while (cursor !== undefined);
  }

  /** Keyv subscribes to errors here. This store has no such events, because each call rejects with its own error. */
  on(): this {
    return this;
  }

  #selection(namespace = ""): { prefix: string } {
    return { prefix: namespace === "" ? this.#prefix : `${this.#prefix}${namespace}:` };
  }
}
