import { PAGE_BYTES_MAX, partNumber } from "./page-parts.ts";

/** Remembers which pages the checkpoint holds in parts, so that the next one can remove the parts it does not replace. */
export class SplitPages {
  /** Longer pages are split. */
  readonly bytesMax: number;
  /** The most parts that a page may have there. A write that was reported as failed may still have been committed. */
  readonly #counts = new Map<number, number>();

  constructor(bytesMax = PAGE_BYTES_MAX) {
    this.bytesMax = bytesMax;
  }

  get isEmpty(): boolean {
    return this.#counts.size === 0;
  }

  has(page: number): boolean {
    return this.#counts.has(page);
  }

  /**
   * Notes that a page is about to be written in `count` parts. 0 means that it is written whole, or removed.
   *
   * @returns the page numbers that this makes obsolete
   */
  replace(page: number, count: number): number[] {
    const before = this.#counts.get(page) ?? 0;
    this.set(page, Math.max(before, count));
    const obsolete = count === 0 ? [] : [page];
    for (let index = count; index < before; index += 1) obsolete.push(partNumber(page, index));
    return obsolete;
  }

  /** The checkpoint is known to have exactly `count` parts of the page. */
  set(page: number, count: number): void {
    if (count === 0) this.#counts.delete(page);
    else this.#counts.set(page, count);
  }
}
