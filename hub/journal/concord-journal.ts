import { op, type Selection, when } from "../../node/client/store/operations.ts";
import type { KeyValueStore } from "../../node/client/store/store.ts";
import { ConcordError } from "../../common/errors.ts";
import type { Journal, JournalEntry } from "./journal.ts";

/** Keys are sorted as text, so numbers are padded to the length of the largest safe integer. */
const DIGITS = 16;
/** An entry can be a megabyte, so pages are short. */
const PAGE_ENTRIES = 32;

/** A journal in a Concord store. Each partition has a key for each entry and a key with its end. */
export class ConcordJournal implements Journal {
  readonly #store: KeyValueStore;
  readonly #prefix: string;

  constructor(store: KeyValueStore, prefix: string) {
    this.#store = store;
    this.#prefix = prefix;
  }

  async append(partition: string, entry: Uint8Array, at?: number): Promise<number> {
    const end = this.endKey(partition);
    for (;;) {
      const number = at ?? (await this.end(partition));
      const { succeeded } = await this.#store.txn(
        {
          if: [number === 0 ? when.missing(end) : when.value(end, String(number))],
          then: [op.put(this.entryKey(partition, number), entry), op.put(end, String(number + 1))],
        },
        // Entries are encrypted, so they do not compress.
        { compress: false },
      );
      if (succeeded) return number;
      if (at !== undefined)
        throw new ConcordError(
          "CONCORD_CONDITION_FAILED",
          `Entry ${at} is not the next one in the journal partition ${partition}, because another process writes to it`,
        );
    }
  }

  async *read(partition: string, from: number, signal: AbortSignal): AsyncGenerator<JournalEntry> {
    const to = this.entryKey(partition, Number.MAX_SAFE_INTEGER);
    for (let next = from; !signal.aborted;) {
      const selection = { from: this.entryKey(partition, next), to };
      const { rows, revision } = await this.#store.page(selection, { limit: PAGE_ENTRIES });
      for (const { key, value } of rows) {
        const at = Number(key.slice(-DIGITS));
        yield { at, entry: value };
        next = at + 1;
      }
      if (rows.length > 0) continue;
      for await (const entry of this.#appendedAfter(selection, revision, signal)) {
        yield entry;
        next = entry.at + 1;
      }
    }
  }

  async end(partition: string): Promise<number> {
    return Number((await this.#store.read(this.endKey(partition)))?.text() ?? 0);
  }

  async trim(partition: string, before: number): Promise<void> {
    if (before > 0)
      await this.#store.delete({ from: this.entryKey(partition, 0), to: this.entryKey(partition, before) });
  }

  /** Ends early if compaction overtakes the watch. */
  async *#appendedAfter(selection: Selection, revision: number, signal: AbortSignal): AsyncGenerator<JournalEntry> {
    try {
      for await (const { value: row } of this.#store.watch(selection, { fromRevision: revision + 1, signal }))
        if (row !== undefined) yield { at: Number(row.key.slice(-DIGITS)), entry: row.value };
    } catch (error) {
      if (!ConcordError.is(error) || error.code !== "CONCORD_COMPACTED") throw error;
    }
  }

  entryKey(partition: string, at: number): string {
    return `${this.#prefix}entries/${partition}:${String(at).padStart(DIGITS, "0")}`;
  }

  endKey(partition: string): string {
    return `${this.#prefix}ends/${partition}`;
  }
}
