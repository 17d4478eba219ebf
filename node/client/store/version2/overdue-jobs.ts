import { ConcordError } from "../../../../common/errors.ts";
import type { Operation } from "../../../contract/operations.ts";
import { delayOf } from "../../../contract/version2/queue-marks.ts";
import { pauseOf, type StoreBackend } from "../backend.ts";
import type { LiveMap } from "../live-map.ts";
import { op, when } from "../operations.ts";

interface Transactions {
  txn(
    transaction: { readonly then: readonly Operation[] },
    options: { readonly signal: AbortSignal },
  ): Promise<unknown>;
}

/** The wall clock is polled, because timers stand still while a machine sleeps. */
const CHECK_MS = 500;
/** A running cluster ends a delay within this time by itself, so the workers need not write. */
const GRACE_MS = 500;
const BATCH_JOBS = 100;

/**
 * Ends the delays that are over by the wall clock, but whose TTL stood still while the cluster was down, as it does under
 * machine version 2 (adr/0076).
 */
export class OverdueJobs {
  readonly #store: Transactions;
  readonly #backend: StoreBackend;
  readonly #prefix: string;
  readonly #state: LiveMap;
  /** When each delayed job is due, in Unix milliseconds, by the key of its claim in `#state`. */
  readonly #dueAt = new Map<string, number>();
  /** No job is due before this time. */
  #earliest = Infinity;

  /** @param state - includes the queue's claims, relative to `prefix`. If it is closed, only its delays are ended */
  constructor(store: Transactions, backend: StoreBackend, prefix: string, state: LiveMap) {
    this.#store = store;
    this.#backend = backend;
    this.#prefix = prefix;
    this.#state = state;
  }

  /** Resolves when the signal aborts, and rejects if the live map fails. */
  async run(signal: AbortSignal): Promise<void> {
    await Promise.all([this.#follow(signal), this.#poll(signal)]);
  }

  async #follow(signal: AbortSignal): Promise<void> {
    const updates = this.#state.changes({ signal });
    for (const [key] of this.#state) this.#record(key, 0);
    for await (const { changes } of updates) for (const { key } of changes) this.#record(key, Date.now());
  }

  /** @param seenAt - when this worker saw the delay begin, which protects against a producer's clock that is behind */
  #record(key: string, seenAt: number): void {
    const delay = delayOf(this.#state.get(key)?.contentType);
    if (delay === undefined) {
      this.#dueAt.delete(key);
      return;
    }
    const dueAt = Math.max(delay.sinceMs, seenAt) + delay.delayMs;
    this.#dueAt.set(key, dueAt);
    this.#earliest = Math.min(this.#earliest, dueAt);
  }

  async #poll(signal: AbortSignal): Promise<void> {
    do {
      try {
        await this.#endDelays(signal);
      } catch (error) {
        // The next check tries again, and the TTL ends the delay in any case.
        if (!ConcordError.is(error)) throw error;
      }
    } while (await pauseOf(this.#backend, CHECK_MS, signal, { background: true }));
  }

  async #endDelays(signal: AbortSignal): Promise<void> {
    const limit = Date.now() - GRACE_MS;
    if (this.#earliest > limit) return;
    const delayed = [...this.#dueAt];
    this.#earliest = delayed.reduce((earliest, [, dueAt]) => Math.min(earliest, dueAt), Infinity);
    const overdue = delayed.filter(([, dueAt]) => dueAt <= limit).sort(([, a], [, b]) => a - b);
    // All revisions are read now, because a job can be delayed again while an earlier batch is written.
    const removals = overdue.flatMap(([key]) => this.#removal(key, limit));
    for (let at = 0; at < removals.length; at += BATCH_JOBS)
      await this.#store.txn({ then: removals.slice(at, at + BATCH_JOBS) }, { signal });
    for (const [key, dueAt] of overdue) if (this.#dueAt.get(key) === dueAt) this.#dueAt.delete(key);
  }

  /** The map can be ahead of `#dueAt`, so the claim is checked again. */
  #removal(key: string, limit: number): Operation[] {
    const row = this.#state.get(key);
    const delay = delayOf(row?.contentType);
    if (row === undefined || delay === undefined || delay.sinceMs + delay.delayMs > limit) return [];
    const claim = this.#prefix + key;
    return [
      { type: "txn", compares: [when.modRevision(claim, row.modRevision)], success: [op.delete(claim)], failure: [] },
    ];
  }
}
