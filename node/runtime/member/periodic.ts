import type { Replica } from "../replica/replica.ts";

/**
 * Runs `check` at the replica's first tick after every `periodMs`, so that it does not wake an idle member. Returns a
 * function that cancels it.
 */
export function checkPeriodically({ environment, ticker }: Replica, periodMs: number, check: () => void): () => void {
  const clock = environment.real ?? environment;
  let checkedAt = clock.now();
  return ticker.listen(() => {
    const now = clock.now();
    // A timer can fire a fraction of a millisecond early.
    if (now - checkedAt < periodMs - 1) return;
    checkedAt = now;
    check();
  });
}
