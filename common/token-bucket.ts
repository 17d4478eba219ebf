import { setTimeout as sleep } from "node:timers/promises";

export interface Rate {
  /** The tokens that are added in a second. */
  readonly perSecond: number;
  /** The size of the bucket. */
  readonly burst: number;
}

/** A token bucket, which starts full. Its times are milliseconds of one monotonic clock. */
export class TokenBucket {
  readonly #perSecond: number;
  readonly #burst: number;
  #tokens: number;
  #updatedMs = -Infinity;

  constructor({ perSecond, burst }: Rate) {
    this.#perSecond = perSecond;
    this.#burst = this.#tokens = burst;
  }

  /** Returns the time until a token is available, and takes none. */
  waitMs(nowMs = performance.now()): number {
    return Math.max(0, ((1 - this.#tokensAt(nowMs)) * 1000) / this.#perSecond);
  }

  /** Takes a token, going into debt if necessary, and returns the time to wait before using it. */
  reserve(nowMs = performance.now()): number {
    const waitMs = this.waitMs(nowMs);
    this.#tokens = this.#tokensAt(nowMs) - 1;
    this.#updatedMs = nowMs;
    return waitMs;
  }

  /**
   * Waits for a token, in call order. If the caller cancels, the token stays spent, as in golang.org/x/time/rate.
   *
   * @throws AbortError when the signal aborts during the wait
   */
  async acquire(signal?: AbortSignal): Promise<void> {
    const waitMs = this.reserve();
    if (waitMs > 0) await sleep(waitMs, undefined, { signal });
  }

  #tokensAt(nowMs: number): number {
    return Math.min(this.#burst, this.#tokens + ((nowMs - this.#updatedMs) * this.#perSecond) / 1000);
  }
}
