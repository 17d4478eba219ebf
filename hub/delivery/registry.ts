import type { KeyObject } from "node:crypto";
import { isDeepStrictEqual } from "node:util";
import { op, when } from "../../node/client/store/operations.ts";
import type { KeyValueStore } from "../../node/client/store/store.ts";
import { ConcordError } from "../../node/contract/errors.ts";
import { decrypt, encrypt } from "../history/cipher.ts";
import { checked, invalid } from "../history/input.ts";
import { mapInParallel, Mutex } from "../history/mutex.ts";
import { type Page, PageOptions } from "../history/schema.ts";

export interface StorageOptions {
  readonly store: KeyValueStore;
  /** The prefix of the hub's rows, such as `hub/data/`. */
  readonly prefix: string;
  readonly secrets: { secret(purpose: string): KeyObject };
}

/** JSON values by name. They are encrypted in the store, and cached in memory. */
export class Table<Row> {
  readonly rows = new Map<string, Row>();
  readonly #store: KeyValueStore;
  readonly #prefix: string;
  readonly #key: KeyObject;

  constructor(folder: string, { store, prefix, secrets }: StorageOptions) {
    this.#store = store;
    this.#prefix = `${prefix}${folder}/`;
    this.#key = secrets.secret(folder);
  }

  /** @param initial - the rows of a new table. A marker keeps them from coming back after they were deleted. */
  async load(initial?: Readonly<Record<string, Row>>): Promise<void> {
    if (initial !== undefined) {
      const marker = this.#prefix.slice(0, -1);
      const puts = Object.entries(initial).map(([name, row]) => op.put(this.#prefix + name, this.#encode(name, row)));
      await this.#store.txn({ if: [when.missing(marker)], then: [op.put(marker, ""), ...puts] });
    }
    for (const { key, value } of await this.#store.list({ prefix: this.#prefix })) {
      const name = key.slice(this.#prefix.length);
      const json = decrypt(this.#key, name, value);
      const damage = `The key "${key}" in the store cannot be decrypted. Restore it from a backup, or delete it`;
      if (json === undefined) throw new ConcordError("CONCORD_STORAGE_DAMAGED", damage);
      this.rows.set(name, JSON.parse(json) as Row);
    }
  }

  async set(name: string, row: Row): Promise<void> {
    await this.#store.put(this.#prefix + name, this.#encode(name, row));
    this.rows.set(name, row);
  }

  async delete(name: string): Promise<void> {
    await this.#store.delete(this.#prefix + name);
    this.rows.delete(name);
  }

  #encode(name: string, row: Row): Buffer {
    return encrypt(this.#key, name, JSON.stringify(row));
  }
}

/** The settings of accounts or endpoints, by name. */
type Config = Readonly<Record<string, unknown>>;

export interface Managed {
  /** The entry comes from `--config-file`. */
  readonly managed?: boolean;
}

/** The common part of accounts and endpoints. A stored `Row` is used as an `Entry`, and shown as an `Info`. */
export abstract class Registry<Row extends Managed, Entry, Info> {
  readonly #kind: string;
  readonly #table: Table<Row>;
  readonly #entries = new Map<string, Entry>();
  readonly #changing = new Mutex();

  protected constructor(kind: "account" | "endpoint", options: StorageOptions) {
    this.#kind = kind;
    this.#table = new Table(`${kind}s`, options);
  }

  /** Validates a request and merges it with the present row. */
  protected abstract rowOf(name: string, body: unknown, old: Row | undefined, managed: boolean): Row;
  protected abstract entryOf(name: string, row: Row): Entry;
  protected abstract infoOf(name: string, row: Row): Promise<Info>;
  protected abstract changed(name: string, old: Row | undefined, row: Row | undefined): void;

  find(name: string): Entry | undefined {
    return this.#entries.get(name);
  }

  require(name: string): Entry {
    return this.find(name) ?? this.#missing(name);
  }

  all(): Entry[] {
    return [...this.#entries.values()];
  }

  async get(name: string): Promise<Info> {
    return this.infoOf(name, this.#table.rows.get(name) ?? this.#missing(name));
  }

  async list(options: PageOptions = {}): Promise<Page<Info>> {
    const { cursor = "", limit = 50 } = checked("options", PageOptions, options);
    const rows = [...this.#table.rows].filter(([name]) => name > cursor).sort(([a], [b]) => (a < b ? -1 : 1));
    const items = await mapInParallel(rows.slice(0, limit), ([name, row]) => this.infoOf(name, row));
    const last = rows.length > limit ? rows[limit - 1] : undefined;
    return { items, ...(last && { cursor: last[0] }) };
  }

  async put(name: string, body: unknown): Promise<Info> {
    return this.infoOf(name, (await this.save(name, body)).row);
  }

  async remove(name: string): Promise<void> {
    await this.change(name, (old) => (this.#unmanaged(name, old) === undefined ? this.#missing(name) : undefined));
  }

  /** Throws if `applyConfig` would reject an entry. */
  checkConfig(entries: Config = {}): void {
    for (const name of Object.keys(entries)) this.#configured(entries, name, this.#table.rows.get(name));
  }

  /** Makes the managed entries match `--config-file`. It changes nothing if one of them is invalid. */
  async applyConfig(entries: Config = {}): Promise<void> {
    this.checkConfig(entries);
    for (const name of new Set([...Object.keys(entries), ...this.#table.rows.keys()]))
      await this.change(name, (old) => this.#configured(entries, name, old));
  }

  protected async load(initial?: Readonly<Record<string, Row>>): Promise<void> {
    await this.#table.load(initial);
    for (const [name, row] of this.#table.rows) this.#entries.set(name, this.entryOf(name, row));
  }

  protected save(name: string, body: unknown): Promise<{ old: Row | undefined; row: Row }> {
    return this.change(name, (old) => this.#checkedRow(name, body, this.#unmanaged(name, old), false));
  }

  /** Replaces a row atomically. `next` returns undefined to remove it, or its argument to leave it alone. */
  protected change<Next extends Row | undefined>(
    name: string,
    next: (old: Row | undefined) => Next,
  ): Promise<{ old: Row | undefined; row: Next }> {
    return this.#changing.run(async () => {
      const old = this.#table.rows.get(name);
      const row = next(old);
      if (row === old) return { old, row };
      await (row === undefined ? this.#table.delete(name) : this.#table.set(name, row));
      if (row === undefined) this.#entries.delete(name);
      else this.#entries.set(name, this.entryOf(name, row));
      this.changed(name, old, row);
      return { old, row };
    });
  }

  #configured(entries: Config, name: string, old: Row | undefined): Row | undefined {
    if (!Object.hasOwn(entries, name)) return old?.managed === true ? undefined : old;
    try {
      const row = this.#checkedRow(name, entries[name], old, true);
      return isDeepStrictEqual(row, old) ? old : row;
    } catch (error) {
      if (!ConcordError.is(error)) throw error;
      const where = `The ${this.#kind} ${JSON.stringify(name)} in --config-file`;
      throw new ConcordError("CONCORD_CONFIGURATION_INVALID", `${where} is invalid: ${error.message}`);
    }
  }

  /** Names are part of URLs, people's names, permissions and metrics, so they contain nothing that needs escaping. */
  #checkedRow(name: string, body: unknown, old: Row | undefined, managed: boolean): Row {
    if (!/^[a-z\d][\w.-]{0,63}$/i.test(name))
      throw invalid(
        `The name of the ${this.#kind} is invalid. Use up to 64 of the characters a-z, A-Z, 0-9, ".", "_" and "-", ` +
          "and start with a letter or digit",
      );
    return { ...this.rowOf(name, body, old, managed), ...(managed && { managed }) };
  }

  #unmanaged(name: string, row: Row | undefined): Row | undefined {
    if (row?.managed !== true) return row;
    throw invalid(`The ${this.#kind} "${name}" comes from --config-file. Change it there, and send SIGHUP to the hub`);
  }

  #missing(name: string): never {
    const subject = `The ${this.#kind} ${JSON.stringify(name.slice(0, 256))}`;
    throw new ConcordError(
      "CONCORD_NOT_FOUND",
      `${subject} does not exist. Add it with "concord hub ${this.#kind} add"`,
    );
  }
}
