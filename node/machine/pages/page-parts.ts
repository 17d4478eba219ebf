import { invariant } from "../../../common/assert.ts";
import { type PageBytes, PageReader, PageWriter } from "./page-bytes.ts";

/**
 * A page has the whole history of its keys, so it can be of any length. A long one is handled as consecutive parts,
 * which are cut at any byte. Each part has a page number of its own:
 *
 *     u8 format version │ u53 length of the whole page │ the next bytes of the page
 *
 * The format version follows that of whole pages, so releases without parts report newer data instead of damage.
 */
const PART_FORMAT_VERSION = 2;
const HEAD_BYTES = 1 + 8;

/** Longer pages are split. Older releases cannot open a checkpoint with parts, so this is as high as one step allows. */
export const PAGE_BYTES_MAX = 8 << 20;
/** A part is this many times shorter than the longest whole page, unless that would take too many parts. */
const PART_DIVISOR = 8;
const PARTS_MAX = 2 ** 12;
const KEY_PAGES_END = 2 ** 40;
const FIRST_PART = KEY_PAGES_END * PARTS_MAX;

export interface PagePart {
  readonly page: number;
  /** Position among the parts of the page, from 0. */
  readonly index: number;
  readonly pageLength: number;
  readonly bytes: Uint8Array;
}

/** Only pages with keys are split. */
export function isKeyPage(number: number): boolean {
  return number < KEY_PAGES_END;
}

export function isPart(number: number): boolean {
  return number >= FIRST_PART;
}

export function partNumber(page: number, index: number): number {
  return FIRST_PART + page * PARTS_MAX + index;
}

/** @throws CorruptPageError */
export function readPart({ number, bytes }: PageBytes): PagePart {
  const page = Math.floor((number - FIRST_PART) / PARTS_MAX);
  const index = number % PARTS_MAX;
  const reader = new PageReader(bytes, `Part ${index} of page ${page}`);
  reader.version(PART_FORMAT_VERSION);
  return { page, index, pageLength: reader.u53(), bytes: reader.raw(reader.remaining) };
}

/** Cuts a page of known length into parts as its bytes arrive. */
export class PageSplitter {
  readonly #page: number;
  readonly #pageLength: number;
  readonly #partBytes: number;
  #part: PageWriter | undefined;
  #count = 0;
  #remaining: number;

  constructor(page: number, pageLength: number, pageBytesMax: number) {
    this.#page = page;
    this.#pageLength = pageLength;
    this.#partBytes = Math.ceil(Math.max(pageBytesMax / PART_DIVISOR, pageLength / PARTS_MAX));
    this.#remaining = pageLength;
  }

  /** The number of parts so far. */
  get count(): number {
    return this.#count;
  }

  /** Bytes of the page that have not arrived yet. */
  get remaining(): number {
    return this.#remaining;
  }

  /**
   * Copies the next bytes of the page.
   *
   * @returns the parts that are complete now
   */
  push(bytes: Uint8Array): PageBytes[] {
    invariant(bytes.length <= this.#remaining, "A page is longer than its measured size");
    const parts: PageBytes[] = [];
    for (let from = 0; from < bytes.length;) {
      const capacity = HEAD_BYTES + this.#partBytes;
      this.#part ??= new PageWriter(capacity).u8(PART_FORMAT_VERSION).u53(this.#pageLength);
      const taken = bytes.subarray(from, from + capacity - this.#part.length);
      this.#part.raw(taken);
      from += taken.length;
      this.#remaining -= taken.length;
      if (this.#part.length < capacity && this.#remaining > 0) break;
      parts.push({ number: partNumber(this.#page, this.#count), bytes: this.#part.view() });
      this.#count += 1;
      this.#part = undefined;
    }
    return parts;
  }
}
