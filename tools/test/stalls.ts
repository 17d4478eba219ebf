import { onTestFinished } from "vitest";
import { Delays } from "../../node/observability/delays.ts";

const MEASURING = Object.getOwnPropertyDescriptors(Delays.prototype);

/**
 * Keeps the members in this process from reporting stalls and slow disk writes. A busy test machine causes both, and
 * either one degrades a cluster for a minute or two. Every test file starts with them hidden.
 */
export function hideStalls(): void {
  Delays.prototype.longest = () => ({ slowestSyncMs: 0, longestPauseMs: 0 });
}

/** Makes the members in this process report their stalls and slow disk writes until the current test ends. */
export function reportStalls(): void {
  Object.defineProperties(Delays.prototype, MEASURING);
  onTestFinished(hideStalls);
}
