import { op, type Selection, when } from "../../node/client/store/operations.ts";
import type { KeyValueStore } from "../../node/client/store/store.ts";
import { ConcordError } from "../../common/errors.ts";
import type { Journal, JournalEntry } from "./journal.ts";

/** Keys are sorted as text, so numbers are padded to the length of the largest safe integer. */
const DIGITS = 16;
/** An entry can be a megabyte, so pages are short. */
const PAGE_ENTRIES = 32;
/** Appends share a transaction up to these sizes, which every store that takes the largest entry accepts. */
const SHARED = { appends: 32, bytes: 256 * 1024 } as const;

interface Append {
  readonly partition: string;
  readonly entry: Uint8Array;
  readonly at: number;
}

/** Appends that begin together. `succeeded` is false if one has the wrong number, and then none is written. */
interface Group {
  readonly appends: Append[];
  bytes: number;
  readonly succeeded: Promise<boolean>;
}

/** A journal in a Concord store. Each partition has a key for each entry and a key with its end. */
export class ConcordJournal implements Journal {
  readonly #store: KeyValueStore;
  readonly #prefix: string;
  #group: Group | undefined;

  constructor(store: KeyValueStore, prefix: string) {
    this.#store = store;
    this.#prefix = prefix;
  }

  async append(partition: string, entry: Uint8Array, at?: number): Promise<number> {
    for (;;) {
      const append = { partition, entry, at: at ?? (await this.end(partition)) };
      const group = this.#join(append);
      if (await group.succeeded) return append.at;
      // Another partition's append may have been the cause.
      if (group.appends.length > 1 && (await this.#write([append]))) return append.at;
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

  #join(append: Append): Group {
    let group = this.#group;
    const fits = ({ appends, bytes }: Group): boolean =>
      appends.length < SHARED.appends &&
      bytes + append.entry.length <= SHARED.bytes &&
      appends.every(({ partition }) => partition !== append.partition);
    if (group === undefined || !fits(group)) {
      const appends: Append[] = [];
      const succeeded = Promise.resolve().then(() => {
        if (this.#group?.appends === appends) this.#group = undefined;
        return this.#write(appends);
      });
      this.#group = group = { appends, bytes: 0, succeeded };
    }
    group.appends.push(append);
    group.bytes += append.entry.length;
    return group;
  }

  async #write(appends: readonly Append[]): Promise<boolean> {
    const conditions = appends.map(({ partition, at }) =>
      at === 0 ? when.missing(this.endKey(partition)) : when.value(this.endKey(partition), String(at)),
    );
    const then = appends.flatMap(({ partition, entry, at }) => [
      op.put(this.entryKey(partition, at), entry),
      op.put(this.endKey(partition), String(at + 1)),
    ]);
    // Entries are encrypted, so they do not compress.
    return (await this.#store.txn({ if: conditions, then }, { compress: false })).succeeded;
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
