import { setImmediate as nextIteration } from "node:timers/promises";

let polled: Promise<void> | undefined;

/**
 * Resolves when the event loop has read all sockets that are ready. The callers share one promise, so they take each of
 * their next steps together, while the processor has the code of that step in its caches.
 */
export const afterPolling = (): Promise<void> => (polled ??= nextIteration().then(() => (polled = undefined)));
