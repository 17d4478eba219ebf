import type { Replica } from "../replica/replica.ts";

/** Runs `look` every `periodMs` while the replica runs. Returns a function that cancels it. */
export function checkPeriodically(replica: Replica, periodMs: number, check: () => void): () => void {
  let cancel: () => void = () => undefined;
  const schedule = (): void => {
    cancel = replica.environment.timer(periodMs, () => {
      if (replica.stopped) return;
      check();
      schedule();
    });
  };
  schedule();
  return () => cancel();
}
