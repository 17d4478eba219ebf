import type { Budget, Sliced } from "../budget.ts";

/** Runs up to this long are sorted in one go. */
const RUN_LENGTH = 512;
/** `firstSlots` gathers at least this many candidates between two sorts. */
const SPARE_SLOTS = 32;

/**
 * Sorts slots in place with a stable, sliced merge sort. The comparison must be consistent across slices, as it is for
 * versions under a pinned view.
 *
 * @param isLong - a single comparison may take a full slice, so check the budget after each
 */
export function* sortSlots(
  slots: number[],
  compare: (left: number, right: number) => number,
  budget: Budget,
  isLong = false,
): Sliced<void> {
  const runLength = isLong ? 1 : RUN_LENGTH;
  let from = slots;
  for (let start = 0; start < from.length; start += runLength) {
    const run = from.slice(start, start + runLength).sort(compare);
    for (let i = 0; i < run.length; i += 1) from[start + i] = run[i] as number;
    if (budget.spend(run.length)) yield;
  }
  let to = new Array<number>(slots.length);
  for (let width = runLength; width < slots.length; width *= 2) {
    for (let start = 0; start < slots.length; start += 2 * width) {
      const middle = Math.min(start + width, slots.length);
      const end = Math.min(start + 2 * width, slots.length);
      let left = start;
      let right = middle;
      for (let at = start; at < end; at += 1) {
        const takeLeft = right >= end || (left < middle && compare(from[left] as number, from[right] as number) <= 0);
        to[at] = from[takeLeft ? left++ : right++] as number;
        if (budget.spend()) yield;
      }
    }
    [from, to] = [to, from];
  }
  if (from !== slots) for (let i = 0; i < slots.length; i += 1) slots[i] = from[i] as number;
}

/** Returns the first `count` slots in the order of `sortSlots`. Most of the others are compared only once. */
export function* firstSlots(
  slots: readonly number[],
  count: number,
  compare: (left: number, right: number) => number,
  budget: Budget,
  isLong = false,
): Sliced<number[]> {
  const best: number[] = [];
  let last: number | undefined;
  for (const slot of slots) {
    if (last === undefined || compare(slot, last) < 0) best.push(slot);
    if (best.length >= 2 * count + SPARE_SLOTS) {
      yield* sortSlots(best, compare, budget, isLong);
      best.length = count;
      last = best[count - 1];
    }
    if (budget.spend()) yield;
  }
  yield* sortSlots(best, compare, budget, isLong);
  return best.slice(0, count);
}
