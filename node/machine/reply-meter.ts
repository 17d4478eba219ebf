import type { Store } from "./store.ts";

/** Memory overhead of one row's objects on their way to a client, excluding the key and the value. */
export const ROW_BYTES = 256;
/** Memory cost of each key that a range collects, for example to sort it. */
export const COLLECTED_BYTES = 8;
/** How much one request may return beyond the size of the store, by reading keys more than once. */
export const REPEATED_BYTES_MAX = 64 * 1024 * 1024;

/**
 * Counts the memory of a reply before its rows are made. Once the driver denies more, rows are left out. Rows never
 * influence the state, so members may differ in what they leave out.
 */
export class ReplyMeter {
  bytes = 0;
  /** Rows were left out, so the reply must not reach a client. */
  isIncomplete = false;
  /** Nobody will read the reply, so it gets no rows and its ranges are not read. */
  skipsRows = false;
  #collectedMax = 0;
  readonly #allows: (bytes: number) => boolean;

  /** @param allows - decides whether the reply may grow to this size */
  constructor(allows: (bytes: number) => boolean = () => true) {
    this.#allows = allows;
  }

  /** @returns whether the caller may allocate the bytes. */
  add(bytes: number): boolean {
    if (this.skipsRows) return false;
    this.bytes += bytes;
    this.isIncomplete ||= !this.#allows(this.bytes);
    return !this.isIncomplete;
  }

  /** Counts a range's list of `count` keys. Only the longest list counts, because each is dropped before the next. */
  collected(count: number): void {
    if (count <= this.#collectedMax) return;
    this.add(COLLECTED_BYTES * (count - this.#collectedMax));
    this.#collectedMax = count;
  }
}

/** A compressed value counts with its original length, because that is what the client receives. */
export function rowBytes({ keys, versions }: Store, version: number, valueBytesMax = Infinity): number {
  return ROW_BYTES + keys.length(versions.key(version)) + Math.min(versions.plainLength(version), valueBytesMax);
}

/** A reply that has each stored row once is always within this limit. */
export function replyBytesMax({ bytes, versions }: Store): number {
  return REPEATED_BYTES_MAX + bytes + versions.savedBytes + (ROW_BYTES + COLLECTED_BYTES) * versions.count;
}

/**
 * The estimate before a write is proposed can be outdated when it is applied, so every member applies this limit too.
 */
export function meterOfWrite(store: Store, skipsRows: boolean): ReplyMeter {
  const bytesMax = replyBytesMax(store);
  const meter = new ReplyMeter((bytes) => bytes <= bytesMax);
  meter.skipsRows = skipsRows;
  return meter;
}
