import type { KeyRange } from "../../contract/operations.ts";
import { isSingleKey, latin1, rangeContains } from "../../machine/key-range.ts";

/**
 * Finds all items whose range contains a key. Nearly all ranges are single keys or prefixes, which take one lookup for
 * the key and one per distinct prefix length. Only the other ranges are scanned linearly.
 */
export class RangeIndex<T> {
  readonly #keys = new Map<string, Set<T>>();
  readonly #prefixes = new Map<number, Map<string, Set<T>>>();
  readonly #others = new Map<T, KeyRange>();
  #size = 0;

  get size(): number {
    return this.#size;
  }

  /** `item` must not be present yet. */
  add(range: KeyRange, item: T): void {
    this.#size += 1;
    const key = latin1(range.key);
    if (isSingleKey(range)) this.#keys.getOrInsertComputed(key, () => new Set()).add(item);
    else if (isPrefix(range)) {
      const prefix = prefixOf(range);
      const sameLength = this.#prefixes.getOrInsertComputed(prefix.length, () => new Map());
      sameLength.getOrInsertComputed(prefix, () => new Set()).add(item);
    } else this.#others.set(item, range);
  }

  /** `item` must be present, with the same range. */
  delete(range: KeyRange, item: T): void {
    this.#size -= 1;
    if (isSingleKey(range)) deleteFrom(this.#keys, latin1(range.key), item);
    else if (isPrefix(range)) {
      const prefix = prefixOf(range);
      const sameLength = this.#prefixes.get(prefix.length);
      if (sameLength === undefined) return;
      deleteFrom(sameLength, prefix, item);
      if (sameLength.size === 0) this.#prefixes.delete(prefix.length);
    } else this.#others.delete(item);
  }

  /** `found` may delete the item that it receives. */
  find(key: Uint8Array, found: (item: T) => void): void {
    const text = latin1(key);
    this.#keys.get(text)?.forEach(found);
    for (const [length, sameLength] of this.#prefixes)
      if (length <= text.length) sameLength.get(text.slice(0, length))?.forEach(found);
    for (const [item, range] of this.#others) if (rangeContains(range, key)) found(item);
  }
}

/** Whether the range is all keys (the empty prefix), or ends at the key with its last byte incremented. */
function isPrefix({ key, rangeEnd }: KeyRange): boolean {
  const last = key.length - 1;
  if (rangeEnd.length !== key.length || last < 0) return false;
  if (last === 0 && key[0] === 0 && rangeEnd[0] === 0) return true;
  for (let at = 0; at < last; at += 1) if (key[at] !== rangeEnd[at]) return false;
  return rangeEnd[last] === (key[last] as number) + 1;
}

const prefixOf = ({ key, rangeEnd }: KeyRange): string => (rangeEnd[0] === 0 && key.length === 1 ? "" : latin1(key));

function deleteFrom<T>(sets: Map<string, Set<T>>, key: string, item: T): void {
  const set = sets.get(key);
  set?.delete(item);
  if (set?.size === 0) sets.delete(key);
}
