/** A copy is made after this many deletes, or after as many as there are entries, so that its cost is constant. */
const DELETES_BETWEEN_COPIES = 256;

/**
 * A map for entries that come and go with every request.
 *
 * V8 replaces the table of a `Map` or `Set` as entries are deleted, and each discarded table keeps its entries and
 * points to its successor. Once one table is in the old generation, that chain keeps every later entry alive until the
 * next full collection, and minor collections take many times as long. Moving to a new `Map` regularly ends the chain.
 */
export class InFlight<Key, Value> {
  #entries = new Map<Key, Value>();
  #deletes = 0;

  get size(): number {
    return this.#entries.size;
  }

  has(key: Key): boolean {
    return this.#entries.has(key);
  }

  get(key: Key): Value | undefined {
    return this.#entries.get(key);
  }

  set(key: Key, value: Value): void {
    this.#entries.set(key, value);
  }

  delete(key: Key): boolean {
    if (!this.#entries.delete(key)) return false;
    this.#deletes += 1;
    if (this.#deletes >= Math.max(DELETES_BETWEEN_COPIES, this.#entries.size)) {
      this.#entries = new Map(this.#entries);
      this.#deletes = 0;
    }
    return true;
  }

  clear(): void {
    this.#entries = new Map();
  }

  /** Returns a snapshot of the keys, oldest first. */
  keys(): Key[] {
    return [...this.#entries.keys()];
  }

  /** Returns a snapshot of the values, oldest first. */
  values(): Value[] {
    return [...this.#entries.values()];
  }
}
