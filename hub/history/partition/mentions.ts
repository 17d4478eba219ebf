import { isStoreFull } from "../../../common/errors.ts";
import { op } from "../../../node/client/store/operations.ts";
import type { DeleteOperation } from "../../../node/contract/operations.ts";
import { Mutex } from "../../../common/concurrency.ts";
import { writeAsOwner } from "../../cluster/ownership.ts";
import type { PersonKey } from "../keys/keys.ts";
import { messageOf, type Row } from "../model/row.ts";
import { isDamaged } from "../parquet/files.ts";
import type { Person } from "./person.ts";
import type { Services } from "./services.ts";

const DIGITS = 8;
/** An entry with more names than this is replaced by `ANYONE`, so that no writer can fill the store with names. */
export const NAMES_MAX = 1000;
const ANYONE = "*";
const PAGE_ENTRIES = 200;

/** Returns whether a row is a group's message or a member's copy, without parsing it. Only a copy's origin has a colon. */
export const mayMention = (row: Pick<Row, "origin" | "json">): boolean =>
  row.origin?.includes(":") === true || row.json.includes('"copyTo":');

/** Returns the other people whom a group's message or a member's copy names. It builds a filed row's JSON only once. */
export function mentionsIn({ origin, json }: Pick<Row, "origin" | "json">): string[] {
  if (!mayMention({ origin, json })) return [];
  const { person, copyTo, group, sender } = messageOf({ json });
  if (copyTo === undefined && origin?.includes(":") !== true) return [];
  return [...(copyTo ?? []), group, sender].filter((name): name is string => name !== undefined && name !== person);
}

interface Entry {
  readonly lock: Mutex;
  digests?: ReadonlySet<string>;
}

/**
 * An index of the histories that mention other people, so that an erasure need not read everyone's files. Each such
 * history has an entry in the store with prefixes of the mentioned pseudonyms. It is written before the files are.
 */
export class Mentions {
  readonly #parts: Pick<Services, "store" | "keys">;
  readonly #prefix: string;
  /** This key exists if the index covers every file. Release 0.2.0 kept no index. */
  readonly #completeKey: string;
  readonly #entries = new WeakMap<PersonKey, Entry>();

  constructor(parts: Pick<Services, "store" | "prefix" | "keys">) {
    this.#parts = parts;
    this.#prefix = `${parts.prefix}mentions/`;
    this.#completeKey = `${parts.prefix}mentions-complete`;
  }

  async isComplete(): Promise<boolean> {
    return (await this.#parts.store.read(this.#completeKey)) !== undefined;
  }

  async setComplete(isComplete: boolean): Promise<void> {
    const { store } = this.#parts;
    await (isComplete ? store.put(this.#completeKey, "") : store.delete(this.#completeKey));
  }

  deletion(pseudonym: string): DeleteOperation {
    return op.delete(this.#prefix + pseudonym);
  }

  /** Adds the names in these rows to a person's entry. It writes to the store only if one of them is new. */
  async note(person: Person, rows: Iterable<Row>): Promise<void> {
    const names = new Set<string>();
    for (const row of rows) for (const name of mentionsIn(row)) names.add(name);
    if (names.size === 0) return;
    await this.#change(person, (old) => Promise.resolve(new Set([...old, ...this.#digestsOf(names)]))).catch(
      (error: unknown) => {
        if (!isStoreFull(error)) throw error;
        // Flushes must go on in a full store. The next erasure then reads all files instead.
        return this.setComplete(false);
      },
    );
  }

  /** Replaces a person's entry by the names that `readAll` yields. */
  rebuild(person: Person, readAll: () => AsyncIterable<Iterable<string>>): Promise<void> {
    return this.#change(person, async () => {
      const names = new Set<string>();
      try {
        for await (const found of readAll()) {
          for (const name of found) names.add(name);
          if (names.size > NAMES_MAX) break;
        }
      } catch (error) {
        if (!isDamaged(error)) throw error;
        return new Set([ANYONE]);
      }
      return new Set(this.#digestsOf(names));
    });
  }

  /**
   * Returns the pseudonyms of the histories that may mention these people. `isListed` is false for a match by `ANYONE`.
   */
  async historiesNaming(pseudonyms: readonly string[]): Promise<Map<string, { readonly isListed: boolean }>> {
    const wanted = new Set(pseudonyms.map((pseudonym) => pseudonym.slice(0, DIGITS)));
    const histories = new Map<string, { readonly isListed: boolean }>();
    for (let from = this.#prefix; ;) {
      const { rows } = await this.#parts.store.page({ from, to: `${this.#prefix}~` }, { limit: PAGE_ENTRIES });
      if (rows.length === 0) return histories;
      for (const row of rows) {
        const digests = digestsIn(row.text());
        const isListed = digests.some((digest) => wanted.has(digest));
        if (isListed || digests[0] === ANYONE) histories.set(row.key.slice(this.#prefix.length), { isListed });
        from = `${row.key}\0`;
      }
    }
  }

  #digestsOf(names: ReadonlySet<string>): string[] {
    if (names.size > NAMES_MAX) return [ANYONE];
    return [...names].map((name) => this.#parts.keys.pseudonymOf(name).slice(0, DIGITS));
  }

  async #change(person: Person, next: (old: ReadonlySet<string>) => Promise<Set<string>>): Promise<void> {
    const { key, pseudonym, partition } = person;
    const { store } = this.#parts;
    if (key === undefined) return;
    const entry = this.#entries.getOrInsertComputed(key, () => ({ lock: new Mutex() }));
    await entry.lock.run(async () => {
      const row = this.#prefix + pseudonym;
      const old = (entry.digests ??= new Set(digestsIn((await store.read(row))?.text() ?? "")));
      const found = await next(old);
      const digests = found.size > NAMES_MAX || found.has(ANYONE) ? new Set([ANYONE]) : found;
      if (person.key !== key || (digests.size === old.size && [...digests].every((each) => old.has(each)))) return;
      delete entry.digests;
      await writeAsOwner(store, partition.claim, [
        digests.size === 0 ? op.delete(row) : op.put(row, [...digests].join(" ")),
      ]);
      entry.digests = digests;
    });
  }
}

const digestsIn = (text: string): string[] => (text === "" ? [] : text.split(" "));
