/** A power of two, and more than most clients have in flight on one connection. */
const SLOTS = 128;

/**
 * The open streams of a connection by their ids. A `Map` with this much turnover rebuilds its table all the time, and
 * its old tables keep finished requests alive until the next full garbage collection. So a stream only moves to a map
 * when it is still open as a newer one needs its slot.
 */
export class StreamTable<Stream extends { readonly id: number }> {
  readonly #slots = new Array<Stream | undefined>(SLOTS).fill(undefined);
  readonly #displaced = new Map<number, Stream>();
  #size = 0;

  get size(): number {
    return this.#size;
  }

  get(id: number): Stream | undefined {
    const stream = this.#slots[slotOf(id)];
    if (stream?.id === id) return stream;
    return this.#displaced.size === 0 ? undefined : this.#displaced.get(id);
  }

  /** @param stream - its id is not in the table */
  add(stream: Stream): void {
    const older = this.#slots[slotOf(stream.id)];
    if (older !== undefined) this.#displaced.set(older.id, older);
    this.#slots[slotOf(stream.id)] = stream;
    this.#size += 1;
  }

  delete(id: number): void {
    if (this.#slots[slotOf(id)]?.id === id) this.#slots[slotOf(id)] = undefined;
    else if (!this.#displaced.delete(id)) return;
    this.#size -= 1;
  }

  /** Returns a copy, so that the caller may close streams while it iterates. */
  all(): Stream[] {
    return [...this.#displaced.values(), ...this.#slots.filter((stream) => stream !== undefined)];
  }
}

/** Clients use only odd ids. */
const slotOf = (id: number): number => (id >>> 1) & (SLOTS - 1);
