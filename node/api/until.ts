const LOOK_PERIOD_MS = 5;
/** A look that is later than this was held up by more than other work: the process was paused, or its machine. */
const STOOD_STILL_MS = 1_000;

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
