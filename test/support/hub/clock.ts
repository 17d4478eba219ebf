import { onTestFinished, vi } from "vitest";

/** Options of `expect.poll` for a timer of the hub that takes seconds, during which frequent polls only cost time. */
export const SLOWLY = { interval: 100 };

/** Moves the wall clock forward until the test ends. It keeps running. */
export function skipTime(ms: number): void {
  const now = Date.now() + ms;
  vi.useRealTimers();
  vi.useFakeTimers({ toFake: ["Date"], now, shouldAdvanceTime: true });
  onTestFinished(() => void vi.useRealTimers());
}
