import { afterPolling } from "../../common/event-loop.ts";

/** A process that adds fewer records than this in two iterations of its event loop has time to spare. */
export const BUSY_RECORDS = 8;
export const GATHER_MS_MAX = 15;

/**
 * Lets the writers of a busy process append together. They wait for as long as it keeps adding records, because an entry
 * with several records costs little more than one with a single record.
 */
export class Gathering {
  /** The number of writers that have entries to append. */
  busyWriters = 0;
  /** The records since the last check. */
  #records = 0;
  #round: Promise<void> | undefined;

  noteRecord(): void {
    this.#records += 1;
  }

  /** Resolves when the waiting writers should append. */
  next(): Promise<void> {
    return (this.#round ??= this.#gather());
  }

  async #gather(): Promise<void> {
    const deadlineMs = performance.now() + GATHER_MS_MAX;
    // A request is read in one iteration and adds its record in the next, so count over two iterations.
    let earlier = 0;
    for (;;) {
      await afterPolling();
      const recent = this.#records;
      this.#records = 0;
      if (earlier + recent < BUSY_RECORDS || performance.now() >= deadlineMs) break;
      earlier = recent;
    }
    this.#round = undefined;
  }
}
