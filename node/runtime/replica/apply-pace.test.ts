import { expect, test } from "vitest";
import { ApplyPace } from "./apply-pace.ts";

test("a partly applied write gets as much time as other work took, up to a limit", () => {
  let now = 0;
  const pace = new ApplyPace({ now: () => now });
  const queue = { inEntry: true, length: 1, run: () => (now += 2) > 0 };
  const appliedMsAfter = (otherMs: number): number => {
    const from = (now += otherMs);
    pace.run(queue);
    return now - from;
  };
  expect([500, 0, 20, 500].map(appliedMsAfter)).toEqual([2, 2, 20, 50]);
  queue.inEntry = false;
  expect([20, 20].map(appliedMsAfter)).toEqual([2, 2]);
});

test.each([
  ["a batch that takes longer than a sync", 64, 0.3, 32],
  ["a slow disk", 64, 2, 1000],
  ["a busy disk", 64, Infinity, 1000],
  ["a small batch", 8, 0.01, 1000],
  ["a backlog", 5000, 0.3, 1000],
])("the first slice for %s", (_, length, syncMs, units) => {
  const slices: number[] = [];
  new ApplyPace({ now: () => 0 }).run({ inEntry: false, length, run: (each) => slices.push(each) > 0 }, syncMs);
  expect(slices).toEqual([units]);
});
