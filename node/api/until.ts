import { STOOD_STILL_MS } from "../contract/pauses.ts";

const LOOK_PERIOD_MS = 5;

/**
 * Resolves when `holds` does, or after `maxMs`. Time in which the process stood still does not count: clients could not
 * use it.
 *
 * @returns the time that has counted
 */
export async function until(holds: () => boolean, maxMs: number): Promise<number> {
  let waitedMs = 0;
  while (!holds() && waitedMs < maxMs) {
    const beganAt = performance.now();
    await new Promise((resolve) => setTimeout(resolve, LOOK_PERIOD_MS));
    const tookMs = performance.now() - beganAt;
    waitedMs += tookMs < STOOD_STILL_MS ? tookMs : LOOK_PERIOD_MS;
  }
  return waitedMs;
}
