/** Larger writes are batches, for which the trips to and from the thread pool hardly matter. */
const BYTES_MAX = 16 << 10;
/** After a write that took longer, the disk is too slow for the event loop to wait for it. */
const DURATION_MS_MAX = 5;
/** The number of writes after which one uses the thread pool again, to see whether other work is waiting. */
const RUN_LENGTH = 250;

/**
 * Decides which writes to a file block the main thread. That saves waking two threads, which can take as long as the sync
 * of a fast disk. It is chosen only while the event loop has nothing else to do during a write (adr/0054).
 */
export class BlockingWrites {
  #left = 0;

  shouldBlock(bytes: number): boolean {
    return this.#left > 0 && bytes <= BYTES_MAX;
  }

  /** Records a write that blocked the main thread. */
  blocked(durationMs: number): void {
    this.#left = durationMs > DURATION_MS_MAX ? 0 : this.#left - 1;
  }

  /** Records a write in the thread pool, and how long the event loop was idle meanwhile. */
  waited(bytes: number, durationMs: number, idleMs: number): void {
    const isLone = bytes <= BYTES_MAX && durationMs <= DURATION_MS_MAX && idleMs >= durationMs / 2;
    this.#left = isLone ? RUN_LENGTH : 0;
  }
}
