import type { Bytes } from "../../contract/operations.ts";
import { type KeyTable, markOf } from "./keys.ts";

/**
 * A sorted list of key slots. Reading each key's bytes during a search would mostly incur cache misses, so the list
 * stores a mark per key: the four bytes after the common prefix, as a number. Keys are read only when marks are equal.
 */
export class KeyList {
  readonly #slots: number[];
  readonly #marks: number[];
  /** Lower bound on the length of the keys' common prefix. */
  #common: number;

  private constructor(slots: number[], marks: number[], common: number) {
    this.#slots = slots;
    this.#marks = marks;
    this.#common = common;
  }

  /** Takes ownership of a sorted array of slots. */
  static of(keys: KeyTable, slots: number[]): KeyList {
    const last = slots.at(-1);
    const common = last === undefined ? 0 : keys.commonLength(slots[0] as number, last, Infinity);
    return new KeyList(
      slots,
      slots.map((slot) => keys.mark(slot, common)),
      common,
    );
  }

  get slots(): readonly number[] {
    return this.#slots;
  }

  get length(): number {
    return this.#slots.length;
  }

  get first(): number {
    return this.#slots[0] ?? 0;
  }

  copy(): KeyList {
    return new KeyList(this.#slots.slice(), this.#marks.slice(), this.#common);
  }

  /** How many keys are before `key`; those equal to it too when `orEqual`. */
  countBefore(keys: KeyTable, key: Bytes, orEqual = false): number {
    const slots = this.#slots;
    if (slots.length === 0) return 0;
    const marks = this.#marks;
    const mark = markOf(key, this.#common, key.length);
    let low = 0;
    let high = slots.length;
    while (low < high) {
      const middle = (low + high) >>> 1;
      const other = marks[middle] as number;
      const order = other === mark ? keys.compare(slots[middle] as number, key) : other - mark;
      if (order === 0) return orEqual ? middle + 1 : middle;
      if (order < 0) low = middle + 1;
      else high = middle;
    }
    // Marks only order keys that have the common prefix. Checking it last spares a key that is found two cache misses.
    const start = keys.compareStart(slots[0] as number, key, this.#common);
    if (start === 0) return low;
    return start < 0 ? slots.length : 0;
  }

  insert(keys: KeyTable, at: number, slot: number): void {
    const slots = this.#slots;
    if (slots.length === 0) this.#common = keys.length(slot);
    // A key between two others shares their common prefix, so only the ends need checking.
    else if (at === 0) this.#share(keys, slot, slots.at(-1) as number);
    else if (at === slots.length) this.#share(keys, slot, slots[0] as number);
    slots.splice(at, 0, slot);
    this.#marks.splice(at, 0, keys.mark(slot, this.#common));
  }

  remove(at: number): void {
    this.#slots.splice(at, 1);
    this.#marks.splice(at, 1);
  }

  /** Returns the slot at the index that `countBefore` gave for `key` if it holds that key, otherwise 0. */
  slotIfAt(keys: KeyTable, key: Bytes, at: number): number {
    if (at === this.#slots.length || this.#marks[at] !== markOf(key, this.#common, key.length)) return 0;
    const slot = this.#slots[at] as number;
    return keys.compare(slot, key) === 0 ? slot : 0;
  }

  #share(keys: KeyTable, slot: number, other: number): void {
    const common = keys.commonLength(slot, other, this.#common);
    if (common === this.#common) return;
    this.#common = common;
    for (let i = 0; i < this.#slots.length; i += 1) this.#marks[i] = keys.mark(this.#slots[i] as number, common);
  }
}
