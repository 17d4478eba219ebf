// Timers for Node.js and browsers alike.

/** The timer keeps no process alive. In a browser it is a number, and never did. */
export function inBackground(timer: number | { unref(): unknown }): void {
  if (typeof timer === "object") timer.unref();
}

/** Resolves after `ms`, or as soon as the signal aborts. @returns whether the whole time has passed. */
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
