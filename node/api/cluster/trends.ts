import { STEP_MS } from "../../contract/cluster/status.ts";
import type { MemberStep } from "./report.ts";

/** What the steps of a member's last hour say about it. */

/** Five minutes. */
const LASTING_STEPS = 30;
/** A trouble lasts if it shows in this share of the steps, and is over below the second one. */
const LASTING_SHARE = 0.8;
const OVER_SHARE = 0.2;
/** Half an hour: less says too little about days. */
const GROWTH_STEPS_MIN = 180;
const FORECAST_MS_MAX = 30 * 86_400_000;

/**
 * Since when a trouble has lasted; undefined if it does not.
 *
 * @param sinceMs - the result for the step before
 */
export function lastingSince(
  steps: readonly MemberStep[],
  isTroubled: (step: MemberStep) => boolean,
  sinceMs: number | undefined,
): number | undefined {
  const troubled = steps.slice(-LASTING_STEPS).filter(isTroubled);
  if (sinceMs !== undefined) return troubled.length < OVER_SHARE * LASTING_STEPS ? undefined : sinceMs;
  const lasts = steps.length >= LASTING_STEPS && troubled.length >= LASTING_SHARE * LASTING_STEPS;
  return lasts ? troubled[0]?.atMs : undefined;
}

/**
 * When the data reaches the quota if it grows as it did; undefined if not within a month. Compaction makes the size go up and
 * down, so the lowest size of the first half is compared with that of the second.
 */
export function fullInMs(steps: readonly MemberStep[], quotaBytes: number): number | undefined {
  const last = steps.at(-1);
  if (last === undefined || steps.length < GROWTH_STEPS_MIN) return undefined;
  const half = Math.floor(steps.length / 2);
  const lowest = (part: readonly MemberStep[]): number => Math.min(...part.map((step) => step.databaseBytes));
  const bytesPerMs = (lowest(steps.slice(half)) - lowest(steps.slice(0, half))) / (half * STEP_MS);
  if (bytesPerMs <= 0) return undefined;
  const leftMs = Math.round(Math.max(0, quotaBytes - last.databaseBytes) / bytesPerMs);
  return leftMs > FORECAST_MS_MAX ? undefined : leftMs;
}
