import { StallTolerantTimeout } from "./stall-tolerant-timeout.ts";

// These timers work in both Node.js and browsers.

/** Stops a timer from keeping the process alive. In a browser the timer is a number, and this does nothing. */
export function inBackground(timer: number | { unref(): unknown }): void {
  if (typeof timer === "object") timer.unref();
}

/**
 * Resolves after `ms`, or as soon as the signal aborts.
 *
 * @returns whether the full time has elapsed.
 */
export function pause(ms: number, signal?: AbortSignal, { background = false } = {}): Promise<boolean> {
  if (signal?.aborted === true) return Promise.resolve(false);
  return new Promise((resolve) => {
    const end = (): void => {
      clearTimeout(timer);
      signal?.removeEventListener("abort", end);
      resolve(signal?.aborted !== true);
    };
    const timer = setTimeout(end, ms);
    if (background) inBackground(timer);
    signal?.addEventListener("abort", end);
  });
}

/** Resolves with the result of the work, or with undefined if it takes longer. The work is not canceled. */
export function within<Result>(limitMs: number, work: Promise<Result>): Promise<Result | undefined> {
  return new Promise((resolve, reject) => {
    const timer = new StallTolerantTimeout(() => resolve(undefined), limitMs);
    void work.then(resolve, reject).then(() => timer.clear());
  });
}
