import { ConcordError } from "../../contract/errors.ts";
import { pause } from "./timers.ts";

/** Longest that closing a store waits for them. Without an answer by then, their leases end by themselves. */
const GIVE_UP_MS = 2_000;

/** The places in queues that a store holds or waits for. They are given up with it: else the next one waits for their leases. */
export class QueueEntries {
  readonly #closing = new AbortController();
  readonly #waits = new Set<Promise<unknown>>();
  readonly #held = new Set<() => Promise<void>>();

  /** @param wait - ends with its signal, and leaves nothing behind then */
  async waiting<T>(signal: AbortSignal | undefined, wait: (signal: AbortSignal) => Promise<T>): Promise<T> {
    const closing = this.#closing.signal;
    const waiting = wait(signal === undefined ? closing : AbortSignal.any([signal, closing]));
    this.#waits.add(waiting);
    try {
      return await waiting;
    } catch (error) {
      throw closing.aborted ? new ConcordError("CONCORD_STOPPED", undefined, { cause: error }) : error;
    } finally {
      this.#waits.delete(waiting);
    }
  }

  /** @returns what is to be called when the place is no longer held. */
  hold(giveUp: () => Promise<void>): () => void {
    this.#held.add(giveUp);
    return () => void this.#held.delete(giveUp);
  }

  async close(): Promise<void> {
    this.#closing.abort();
    const leaving = [...this.#waits, ...[...this.#held].map((giveUp) => giveUp())];
    if (leaving.length === 0) return;
    const over = new AbortController();
    const timeout = pause(GIVE_UP_MS, over.signal);
    await Promise.race([Promise.allSettled(leaving), timeout]);
    over.abort();
  }
}
