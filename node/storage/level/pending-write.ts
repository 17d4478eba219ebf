import type { CheckpointMeta, Page } from "../checkpoint-store.ts";
import { PageTable, type PageTotals } from "./page-table.ts";
import { type MetaRow, pageKey, pageValue, RowMemory } from "./rows.ts";
import type { ObsoleteRow, Row } from "./scan.ts";

/**
 * An uncommitted write: its rows and the totals for its meta row. The totals are updated incrementally, so that the
 * cost of a commit does not depend on the number of pages.
 */
export class PendingWrite {
  readonly generation: number;
  readonly totals: PageTotals;
  /** Holds the rows that `put` returns. */
  readonly memory = new RowMemory();
  readonly #groupId: number;
  readonly #base: PageTable;
  readonly #changed = new PageTable();
  readonly #removed = new Set<number>();

  /** @param base the visible pages of the last commit; changed only by `apply` */
  constructor(groupId: number, generation: number, base: PageTable, totals: PageTotals) {
    this.generation = generation;
    this.totals = totals.copy();
    this.#groupId = groupId;
    this.#base = base;
  }

  put({ number, bytes }: Page): Row {
    const key = pageKey(number, this.generation);
    const { value, crc } = pageValue(this.#groupId, key, bytes, this.memory);
    this.#forget(number);
    const page = { number, generation: this.generation, crc, length: bytes.length };
    this.#changed.set(page);
    this.#removed.delete(number);
    this.totals.add(page);
    return [key, value];
  }

  /** Returns the page's tombstone row, or undefined if the page does not exist. */
  remove(number: number): Row | undefined {
    if (!this.#forget(number)) return undefined;
    this.#changed.delete(number);
    this.#removed.add(number);
    const key = pageKey(number, this.generation);
    return [key, pageValue(this.#groupId, key, undefined).value];
  }

  metaRow(meta: CheckpointMeta): MetaRow {
    const { count, bytes, hash } = this.totals;
    return { generation: this.generation, pageCount: count, pageBytes: bytes, hash, meta };
  }

  /** Yields all rows of this write, for deletion if it is abandoned. */
  *rows(): Generator<ObsoleteRow> {
    for (const number of this.#changed.numbers()) yield { number, generation: this.generation };
    for (const number of this.#removed) yield { number, generation: this.generation };
  }

  /** Updates the base table after the commit, one page per step, and yields all obsolete rows of that page. */
  *apply(): Generator<readonly ObsoleteRow[]> {
    for (const number of this.#changed.numbers()) {
      const old = this.#base.get(number);
      const page = this.#changed.get(number);
      if (page !== undefined) this.#base.set(page);
      yield old === undefined ? [] : [{ number, generation: old.generation }];
    }
    for (const number of this.#removed) {
      const mark = { number, generation: this.generation };
      const old = this.#base.get(number);
      this.#base.delete(number);
      yield old === undefined ? [mark] : [{ number, generation: old.generation }, mark];
    }
  }

  /** Subtracts the page's current version from the totals. */
  #forget(number: number): boolean {
    if (this.#removed.has(number)) return false;
    const page = this.#changed.get(number) ?? this.#base.get(number);
    if (page === undefined) return false;
    this.totals.subtract(page);
    return true;
  }
}
