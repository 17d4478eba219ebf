import { expect, test } from "vitest";
import { WriteLoad } from "./write-load.ts";

/** Adds batches at an interval, and returns whether the load is a burst at these times after the last one. */
function burstsAfter(batches: number, entries: number, intervalMs: number, timesMs: readonly number[]): boolean[] {
  let now = 0;
  const load = new WriteLoad({ now: () => now });
  for (let batch = 0; batch < batches; batch += 1) {
    now += intervalMs;
    load.add(entries, 0);
  }
  const last = now;
  return timesMs.map((afterMs) => {
    now = last + afterMs;
    return load.isBursting;
  });
}

test("a burst is over after two seconds without writes", () => {
  expect(burstsAfter(300, 100, 10, [0, 1_900, 2_000])).toEqual([true, true, false]);
});

test("occasional large writes hold up a checkpoint only for a moment each", () => {
  expect(burstsAfter(300, 1_000, 1_500, [0, 500])).toEqual([true, false]);
});
