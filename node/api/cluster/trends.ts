import { STEP_MS } from "../../contract/cluster/status.ts";
import type { MemberStep } from "./report.ts";

/** Trends derived from a member's last hour of steps. */

/** Five minutes. */
const LASTING_STEPS = 30;
/** A problem is sustained if it appears in this share of the steps, and ends below `OVER_SHARE`. */
const LASTING_SHARE = 0.8;
const OVER_SHARE = 0.2;
/** Half an hour, the minimum for a forecast over days. */
const GROWTH_STEPS_MIN = 180;
const FORECAST_MS_MAX = 30 * 86_400_000;

/**
 * Returns when a sustained problem began, or undefined if there is none.
 *
 * @param sinceMs - the result for the previous step
 */
export function lastingSince(
  steps: readonly MemberStep[],
  hasProblem: (step: MemberStep) => boolean,
  sinceMs: number | undefined,
): number | undefined {
  const affected = steps.slice(-LASTING_STEPS).filter(hasProblem);
  if (sinceMs !== undefined) return affected.length < OVER_SHARE * LASTING_STEPS ? undefined : sinceMs;
  const lasts = steps.length >= LASTING_STEPS && affected.length >= LASTING_SHARE * LASTING_STEPS;
  return lasts ? affected[0]?.atMs : undefined;
}

/**
 * Estimates the time until the data reaches the quota; undefined if that is over a month. Compaction makes the size
 * fluctuate, so the minimum of the first half of the steps is compared with that of the second.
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
