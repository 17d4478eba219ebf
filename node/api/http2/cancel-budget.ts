/** The budget allows 1,000 immediate cancellations at once, or 10,000 of young requests. */
const POINTS_MAX = 10_000;
const POINTS_PER_MS = 0.33;
const IMMEDIATE_POINTS = 10;
const YOUNG_POINTS = 1;
/** A request that has waited this long has counted against the limit of concurrent streams like any other. */
const YOUNG_MS = 1000;

/**
 * Tells ordinary cancellation from a rapid reset attack (CVE-2023-44487), in which a client cancels requests to start
 * more work than the limit of concurrent streams allows. Cancelling is free once the response has begun or the request
 * has waited for a second, and each response pays for one other cancellation.
 */
export class CancelBudget {
  #points = POINTS_MAX;
  #chargedAt = 0;
  #pendingRefunds = 0;

  get isExhausted(): boolean {
    return this.#points < 0;
  }

  /** Charges for a cancellation that arrived together with its request, so the client cannot have seen a response. */
  chargeImmediate(now: number): void {
    this.#charge(IMMEDIATE_POINTS, now);
    if (this.#pendingRefunds > 0) this.#pendingRefunds -= 1;
  }

  /** Charges for the cancellation of a request that has no response yet. */
  chargePending(openedAt: number, now: number): void {
    if (now - openedAt < YOUNG_MS) this.#charge(YOUNG_POINTS, now);
  }

  /** Credits a request that got its response. */
  refund(count = 1): void {
    this.#points = Math.min(POINTS_MAX, this.#points + count * IMMEDIATE_POINTS);
  }

  /** Notes a response during the read that brought its request. The rest of that read may still cancel the request. */
  refundAfterRead(): void {
    this.#pendingRefunds += 1;
  }

  endRead(): void {
    this.refund(this.#pendingRefunds);
    this.#pendingRefunds = 0;
  }

  #charge(points: number, now: number): void {
    this.#points = Math.min(POINTS_MAX, this.#points + (now - this.#chargedAt) * POINTS_PER_MS) - points;
    this.#chargedAt = now;
  }
}
