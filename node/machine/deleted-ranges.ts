import type { Bytes, KeyRange } from "../contract/operations.ts";
import { countWhile } from "./count-while.ts";
import { compareBytes, isOpenEnd, isSingleKey } from "./key-range.ts";

/**
 * The ranges that a txn has deleted so far. They stay empty, because a txn cannot put a key that it deletes, so its
 * later deletes need not scan them again.
 */
export class DeletedRanges {
  /** They are sorted and do not overlap. */
  readonly #ranges: KeyRange[] = [];

  /** Adds a range, and returns its parts that were not deleted before, in key order. */
  add(range: KeyRange): KeyRange[] {
    if (isSingleKey(range)) return [range];
    if (!endsAfter(range, range.key)) return [];
    const ranges = this.#ranges;
    const from = countWhile(ranges.length, (at) => !endsAfter(ranges[at] as KeyRange, range.key));
    const to = countWhile(ranges.length, (at) => endsAfter(range, (ranges[at] as KeyRange).key));
    const overlapping = ranges.slice(from, to);
    const parts: KeyRange[] = [];
    let { key, rangeEnd } = range;
    for (const earlier of overlapping) {
      if (compareBytes(key, earlier.key) < 0) parts.push({ key, rangeEnd: earlier.key });
      key = earlier.rangeEnd;
    }
    const [first = range, last] = [overlapping[0], overlapping.at(-1)];
    if (last === undefined || (!isOpenEnd(key) && endsAfter(range, key))) parts.push({ key, rangeEnd });
    else rangeEnd = last.rangeEnd;
    ranges.splice(from, to - from, { key: compareBytes(first.key, range.key) < 0 ? first.key : range.key, rangeEnd });
    return parts;
  }
}

function endsAfter({ rangeEnd }: KeyRange, key: Bytes): boolean {
  return isOpenEnd(rangeEnd) || compareBytes(key, rangeEnd) < 0;
}
