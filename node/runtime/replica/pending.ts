/** A power of two. Consecutive numbers spread evenly, so a chain has one request until more than this are in flight. */
const BUCKETS = 1024;

interface Link<T> {
  readonly number: number;
  readonly value: T;
  next: Link<T> | undefined;
}

/**
 * Requests in flight, by number: a hash table of a fixed size. A `Map` would burden the garbage collector, because V8
 * links every table that a map has outgrown to the next one. Once one of them is in the old generation, requests that
 * are long finished survive every young collection.
 */
export class Pending<T extends object> {
  readonly #buckets = new Array<Link<T> | undefined>(BUCKETS).fill(undefined);
  #size = 0;

  get size(): number {
    return this.#size;
  }

  get(number: number): T | undefined {
    let link = this.#buckets[number & (BUCKETS - 1)];
    while (link !== undefined && link.number !== number) link = link.next;
    return link?.value;
  }

  set(number: number, value: T): void {
    this.take(number);
    const bucket = number & (BUCKETS - 1);
    this.#buckets[bucket] = { number, value, next: this.#buckets[bucket] };
    this.#size += 1;
  }

  /** Removes and returns the request with this number, if there is one. */
  take(number: number): T | undefined {
    const bucket = number & (BUCKETS - 1);
    let previous: Link<T> | undefined;
    for (let link = this.#buckets[bucket]; link !== undefined; previous = link, link = link.next) {
      if (link.number !== number) continue;
      if (previous === undefined) this.#buckets[bucket] = link.next;
      else previous.next = link.next;
      this.#size -= 1;
      return link.value;
    }
    return undefined;
  }

  /** Returns the matching requests in ascending order. It is a copy, so the caller may take some of them meanwhile. */
  entries(matches: (value: T) => boolean = () => true): [number: number, value: T][] {
    const found: [number, T][] = [];
    if (this.#size === 0) return found;
    for (const first of this.#buckets)
      for (let link = first; link !== undefined; link = link.next)
        if (matches(link.value)) found.push([link.number, link.value]);
    return found.sort((left, right) => left[0] - right[0]);
  }
}
