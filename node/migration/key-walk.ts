/** A range of keys as etcd's API has it: an end of one zero byte is none. */
export interface WalkRange {
  readonly key: Buffer;
  readonly range_end: Buffer;
}

/** What etcd says of a range. */
export interface WalkResponse {
  /** Keys from the beginning of the range on, in order, at most `limit`. */
  readonly keys: readonly Buffer[];
  readonly limit: number;
  /** Keys in the whole range. */
  readonly count: number;
}

const FIRST_KEY = Buffer.of(0);
const OPEN_END = Buffer.of(0);
/** A range may hold so many pages; one with less than an eighth of a page is too small. */
const PAGES_MAX = 16;
const PAGE_SHARE = 8;

/**
 * Walks all keys in ranges of a few pages, because etcd counts the keys of the whole range on every request, whatever
 * the limit, and blocks writers meanwhile: with a million keys, a quarter of a second per page.
 *
 * A range is what begins as its first key does, with as many bytes as turn out well.
 */
export class KeyWalk {
  #key: Buffer = FIRST_KEY;
  /** Bytes that the keys of the range have in common with the first. */
  #common = 0;
  #done = false;

  /** Undefined at the end. */
  get range(): WalkRange | undefined {
    return this.#done ? undefined : { key: this.#key, range_end: endOf(this.#key.subarray(0, this.#common)) };
  }

  advance({ keys, limit, count }: WalkResponse): void {
    const [first, last] = [keys[0], keys.at(-1)];
    if (first !== undefined && last !== undefined && count > keys.length) {
      // The first key behind the last one.
      this.#key = Buffer.concat([last, Buffer.of(0)]);
      if (count > PAGES_MAX * limit) this.#common = Math.max(this.#common, commonLength(first, last)) + 1;
      return;
    }
    this.#key = endOf(this.#key.subarray(0, this.#common));
    this.#done = this.#key.equals(OPEN_END);
    const isSmall = keys.length * PAGE_SHARE < limit;
    this.#common = Math.max(0, Math.min(this.#common, this.#key.length) - Number(isSmall));
  }
}

/** The first key behind all that begin with a prefix. */
function endOf(prefix: Buffer): Buffer {
  let length = prefix.length;
  while (length > 0 && prefix[length - 1] === 0xff) length -= 1;
  if (length === 0) return OPEN_END;
  const end = Buffer.from(prefix.subarray(0, length));
  end[length - 1] = (end[length - 1] as number) + 1;
  return end;
}

function commonLength(left: Buffer, right: Buffer): number {
  let length = 0;
  while (length < left.length && left[length] === right[length]) length += 1;
  return length;
}
