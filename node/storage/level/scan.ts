import { CodecError } from "../../codec/bytes.ts";
import type { Page } from "../checkpoint-store.ts";
import { type PageTable, PageTotals } from "./page-table.ts";
import { META_KEY, type MetaRow, readMetaRow, readPageKey, readPageRow } from "./rows.ts";

/** A row that was superseded or belongs to an uncommitted write. */
export interface ObsoleteRow {
  readonly number: number;
  readonly generation: number;
}

export type Row = readonly [key: Uint8Array, value: Uint8Array];

interface Candidate {
  readonly number: number;
  readonly generation: number;
  readonly row: Row;
}

/**
 * Reads a checkpoint's rows in key order and verifies that they are complete, intact and match the meta row. Otherwise
 * throws a CodecError that locates the problem.
 */
export class CheckpointScan {
  readonly obsolete: ObsoleteRow[] = [];
  readonly totals = new PageTotals();
  readonly #groupId: number;
  readonly #meta: MetaRow | undefined;
  readonly #table: PageTable | undefined;
  #metaSeen = false;
  #candidate: Candidate | undefined;
  #last: ObsoleteRow = { number: -1, generation: -1 };
  #highestGeneration = 0;

  /**
   * @param meta the meta row, read beforehand
   * @param table filled with the visible pages, when given
   */
  constructor(groupId: number, meta: MetaRow | undefined, table: PageTable | undefined) {
    this.#groupId = groupId;
    this.#meta = meta;
    this.#table = table;
  }

  /** Consumes rows and returns the visible pages, which own their bytes. The last page is held until the next call. */
  rows(rows: readonly Row[]): Page[] {
    const pages: Page[] = [];
    for (const row of rows) this.#row(row, pages);
    return pages;
  }

  /** Returns the remaining page and verifies the totals. Call after the last row. */
  end(): Page[] {
    const pages: Page[] = [];
    this.#decide(pages);
    const { count, bytes, hash } = this.totals;
    if (this.#meta === undefined) {
      // A crash during the first write leaves only first-generation rows, which is not corruption.
      if (this.#metaSeen || this.#highestGeneration > 1)
        throw new CodecError(`The meta row is missing, but there are rows up to generation ${this.#highestGeneration}`);
      return pages;
    }
    if (!this.#metaSeen) throw new CodecError("The meta row was found by a lookup, but not by a full scan");
    if (count !== this.#meta.pageCount || bytes !== this.#meta.pageBytes)
      throw new CodecError(
        `Found ${count} pages and ${bytes} bytes, but the meta row declares ${this.#meta.pageCount} and ${this.#meta.pageBytes}`,
      );
    if (hash !== this.#meta.hash) throw new CodecError("The hash of all pages does not match");
    return pages;
  }

  #row(row: Row, pages: Page[]): void {
    const [key, value] = row;
    if (key.length === META_KEY.length && key[0] === META_KEY[0]) {
      this.#checkMeta(value);
      return;
    }
    const pageId = readPageKey(key);
    if (pageId === undefined) throw new CodecError(`Row has unknown key ${Buffer.from(key).toString("hex")}`);
    const { number, generation } = pageId;
    if (number < this.#last.number || (number === this.#last.number && generation <= this.#last.generation))
      throw new CodecError(`Page ${number} of generation ${generation} is out of order`);
    this.#last = pageId;
    this.#highestGeneration = Math.max(this.#highestGeneration, generation);
    if (this.#candidate !== undefined && this.#candidate.number !== number) this.#decide(pages);
    if (generation > (this.#meta?.generation ?? 0)) {
      this.obsolete.push(pageId);
      return;
    }
    if (this.#candidate !== undefined) this.obsolete.push(obsoleteRowOf(this.#candidate));
    this.#candidate = { number, generation, row };
  }

  /** Emits the candidate, which is the page's current row once all its committed generations have been seen. */
  #decide(pages: Page[]): void {
    if (this.#candidate === undefined) return;
    const [key, value] = this.#candidate.row;
    const { number, generation, removed, crc, bytes } = readPageRow(this.#groupId, key, value);
    this.#candidate = undefined;
    if (removed) {
      this.obsolete.push({ number, generation });
      return;
    }
    const fingerprint = { number, generation, crc, length: bytes.length };
    this.totals.add(fingerprint);
    this.#table?.set(fingerprint);
    pages.push({ number, bytes });
  }

  #checkMeta(value: Uint8Array): void {
    const { generation } = readMetaRow(this.#groupId, value);
    if (generation !== this.#meta?.generation)
      throw new CodecError(`The meta row was read as generation ${this.#meta?.generation ?? 0} and as ${generation}`);
    this.#metaSeen = true;
  }
}

function obsoleteRowOf({ number, generation }: Candidate): ObsoleteRow {
  return { number, generation };
}
