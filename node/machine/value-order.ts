import type { Bytes, Compare } from "../contract/operations.ts";
import type { Budget } from "./budget.ts";
import { compareBytes, EMPTY } from "./key-range.ts";
import type { Store } from "./store.ts";

/** Fixed cost of a decompression: about 20 µs. */
const DECOMPRESSION_UNITS = 20;
/** Size limit of a sort's cache of decompressed values. */
const KEPT_BYTES_MAX = 16 * 1024 * 1024;

/** Compares a version's value with the operand. Equality checks skip decompression if the lengths differ. */
export function compareValue(
  store: Store,
  version: number,
  { operand, result }: Extract<Compare, { target: "value" }>,
  budget: Budget,
): number {
  const { versions } = store;
  if (!versions.isCompressed(version)) return versions.compareValue(version, operand);
  const difference = versions.plainLength(version) - operand.length;
  if (difference !== 0 && (result === "equal" || result === "notEqual")) return difference;
  return compareBytes(plainValue(store, version, budget), operand);
}

/** Orders versions by their uncompressed values, with a bounded cache of decompression results. */
export class ValueOrder {
  readonly #store: Store;
  readonly #budget: Budget;
  readonly #kept = new Map<number, Bytes>();
  #keptBytes = 0;

  constructor(store: Store, budget: Budget) {
    this.#store = store;
    this.#budget = budget;
  }

  compare(left: number, right: number): number {
    const { versions } = this.#store;
    if (!versions.isCompressed(left) && !versions.isCompressed(right)) return versions.compareValues(left, right);
    return compareBytes(this.#plain(left), this.#plain(right));
  }

  #plain(version: number): Bytes {
    const known = this.#kept.get(version);
    if (known !== undefined) return known;
    const value = plainValue(this.#store, version, this.#budget);
    for (const [oldest, { length }] of this.#kept) {
      if (this.#keptBytes + value.length <= KEPT_BYTES_MAX) break;
      this.#kept.delete(oldest);
      this.#keptBytes -= length;
    }
    this.#kept.set(version, value);
    this.#keptBytes += value.length;
    return value;
  }
}

/** A corrupt value counts as empty, because all members must reach the same result and none may stop. */
export function plainValue({ versions, decompress }: Store, version: number, budget: Budget): Bytes {
  const value = versions.value(version);
  if (!versions.isCompressed(version)) return value;
  budget.spend(DECOMPRESSION_UNITS);
  budget.spendBytes(versions.plainLength(version));
  return decompress(value) ?? EMPTY;
}
