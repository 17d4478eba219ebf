import { setTimeout } from "node:timers/promises";

const ROUND_MS = 1_000;
/** How long a response waits for other members. */
export const GRACE_PERIOD_MS = 250;

/** Shares one result among all callers within a second. Nothing runs while there are no callers. */
export function oncePerSecond<T>(gather: () => Promise<T>): () => Promise<T> {
  let round: { readonly beganAt: number; readonly result: Promise<T> } | undefined;
  return () => {
    const now = performance.now();
    if (round === undefined || now - round.beganAt >= ROUND_MS) round = { beganAt: now, result: gather() };
    return round.result;
  };
}

/** Waits for the queries of a round, but not for a member that hangs. */
export async function waitForRound(questions: readonly Promise<void>[]): Promise<void> {
  await Promise.race([Promise.all(questions), setTimeout(GRACE_PERIOD_MS, undefined, { ref: false })]);
}
