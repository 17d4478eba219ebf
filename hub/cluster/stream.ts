/** A hub sends at most this many bytes of a stream that the caller has not consumed. */
export const WINDOW_BYTES = 64 * 1024;

/**
 * The result of work that continues after its first response. The receiver must read `items` to the end or call its
 * `return`, which takes effect even while `next` is waiting.
 */
export class Stream<Head, Item> {
  readonly head: Head;
  readonly items: AsyncIterator<Item>;

  constructor(head: Head, items: AsyncIterator<Item>) {
    this.head = head;
    this.items = items;
  }

  [Symbol.asyncIterator](): AsyncIterator<Item> {
    return this.items;
  }
}
