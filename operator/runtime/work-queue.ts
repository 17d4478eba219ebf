import { backoffMs } from "../../common/timing.ts";
import { TokenBucket } from "../../common/token-bucket.ts";

/** Observer of a queue, in the terms of client-go's workqueue metrics. Times in milliseconds. */
export interface WorkQueueMetrics {
  added(): void;
  depth(items: number): void;
  started(waitedMs: number): void;
  finished(workedMs: number): void;
  retried(): void;
}

export interface WorkQueueOptions {
  /** Initial retry delay of a key in milliseconds, which doubles with each failure. @default 5 */
  readonly itemBaseMs?: number;
  /** @default 300000 */
  readonly itemMaxMs?: number;
  /** Overall rate limit for retries of all keys. @default 10 per second, burst 100 */
  readonly perSecond?: number;
  readonly burst?: number;
  readonly metrics?: WorkQueueMetrics;
  readonly now?: () => number;
}

/**
 * A queue of keys with the guarantees of client-go's work queue: a key is queued at most once, is never processed
 * concurrently, and is processed again if it was added in the meantime.
 */
export class WorkQueue {
  /** Invariant: no key is both in `#waiting` and in `#processing`. */
  readonly #waiting: string[] = [];
  /** Keys that need processing: those that are waiting, and those that were added while being processed. */
  readonly #dirty = new Set<string>();
  readonly #processing = new Map<string, number>();
  readonly #addedMs = new Map<string, number>();
  readonly #timers = new Map<string, { readonly timer: NodeJS.Timeout; readonly atMs: number }>();
  readonly #failures = new Map<string, number>();
  readonly #waiters: ((key: string | undefined) => void)[] = [];
  readonly #bucket: TokenBucket;
  readonly #options: WorkQueueOptions;
  readonly #now: () => number;
  #closed = false;
  #drained: PromiseWithResolvers<undefined> | undefined;

  constructor(options: WorkQueueOptions = {}) {
    this.#options = options;
    this.#now = options.now ?? (() => performance.now());
    this.#bucket = new TokenBucket({ perSecond: options.perSecond ?? 10, burst: options.burst ?? 100 });
  }

  get depth(): number {
    return this.#waiting.length;
  }

  /** Returns the longest and the total time in milliseconds that the current keys have been processing. */
  unfinished(): { readonly longestMs: number; readonly totalMs: number } {
    let longestMs = 0;
    let totalMs = 0;
    for (const startedMs of this.#processing.values()) {
      const ms = this.#now() - startedMs;
      longestMs = Math.max(longestMs, ms);
      totalMs += ms;
    }
    return { longestMs, totalMs };
  }

  add(key: string): void {
    if (this.#closed || this.#dirty.has(key)) return;
    this.#options.metrics?.added();
    this.#dirty.add(key);
    this.#addedMs.set(key, this.#now());
    if (!this.#processing.has(key)) this.#enqueue(key);
  }

  /** Adds the key after a delay. The earliest of several such calls wins, and `add` does not cancel it. */
  addAfter(key: string, waitMs: number): void {
    if (this.#closed) return;
    if (waitMs <= 0) {
      this.add(key);
      return;
    }
    const atMs = this.#now() + waitMs;
    const planned = this.#timers.get(key);
    if (planned !== undefined) {
      if (planned.atMs <= atMs) return;
      clearTimeout(planned.timer);
    }
    const timer = setTimeout(() => {
      this.#timers.delete(key);
      this.add(key);
    }, waitMs);
    this.#timers.set(key, { timer, atMs });
  }

  /**
   * Adds the key after a delay that grows with every call until `forget`.
   *
   * @returns the delay in milliseconds
   */
  addRateLimited(key: string): number {
    const failures = this.#failures.get(key) ?? 0;
    this.#failures.set(key, failures + 1);
    this.#options.metrics?.retried();
    const itemMs = backoffMs(failures, this.#options.itemBaseMs ?? 5, this.#options.itemMaxMs ?? 300_000);
    const waitMs = Math.max(itemMs, this.#bucket.reserve(this.#now()));
    this.addAfter(key, waitMs);
    return waitMs;
  }

  /** Resets the key's backoff after a success. */
  forget(key: string): void {
    this.#failures.delete(key);
  }

  /** Failures since the last `forget`. */
  failures(key: string): number {
    return this.#failures.get(key) ?? 0;
  }

  /**
   * Takes the next key; `done` must follow.
   *
   * @returns undefined when the queue is closed and empty
   */
  get(): Promise<string | undefined> {
    const key = this.#waiting.shift();
    if (key !== undefined) return Promise.resolve(this.#begin(key));
    if (this.#closed) return Promise.resolve(undefined);
    return new Promise((resolve) => {
      this.#waiters.push(resolve);
    });
  }

  done(key: string): void {
    const startedMs = this.#processing.get(key);
    if (startedMs === undefined) return;
    this.#processing.delete(key);
    this.#options.metrics?.finished(this.#now() - startedMs);
    if (this.#dirty.has(key)) this.#enqueue(key);
    this.#checkDrained();
  }

  /** Stops accepting keys, drops the waiting ones, and resolves when those being processed are done. */
  async close(): Promise<void> {
    this.#closed = true;
    for (const { timer } of this.#timers.values()) clearTimeout(timer);
    this.#timers.clear();
    this.#waiting.length = 0;
    this.#dirty.clear();
    for (const take of this.#waiters.splice(0)) take(undefined);
    this.#drained ??= Promise.withResolvers<undefined>();
    this.#checkDrained();
    await this.#drained.promise;
  }

  #enqueue(key: string): void {
    if (this.#closed) return;
    const take = this.#waiters.shift();
    if (take !== undefined) {
      take(this.#begin(key));
      return;
    }
    this.#waiting.push(key);
    this.#options.metrics?.depth(this.#waiting.length);
  }

  #begin(key: string): string {
    this.#dirty.delete(key);
    const nowMs = this.#now();
    this.#processing.set(key, nowMs);
    this.#options.metrics?.started(nowMs - (this.#addedMs.get(key) ?? nowMs));
    this.#addedMs.delete(key);
    this.#options.metrics?.depth(this.#waiting.length);
    return key;
  }

  #checkDrained(): void {
    if (this.#closed && this.#processing.size === 0) this.#drained?.resolve(undefined);
  }
}
