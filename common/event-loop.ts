import { setImmediate as nextIteration } from "node:timers/promises";

let polled: Promise<void> | undefined;

/**
 * Resolves after the event loop has read all ready sockets. Callers share one promise, so they run each following step
 * back to back, while its code is still in the CPU cache.
 */
export const afterPolling = (): Promise<void> => (polled ??= nextIteration().then(() => (polled = undefined)));
