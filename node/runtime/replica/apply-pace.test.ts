import { expect, test } from "vitest";
import { ApplyPace } from "./apply-pace.ts";

test("a partly applied write gets as much time as other work took, up to a limit", () => {
  let now = 0;
  const pace = new ApplyPace({ now: () => now });
  const queue = { inEntry: true, run: () => (now += 2) > 0 };
  const appliedMsAfter = (otherMs: number): number => {
    const from = (now += otherMs);
    pace.run(queue);
    return now - from;
  };
  expect([500, 0, 20, 500].map(appliedMsAfter)).toEqual([2, 2, 20, 50]);
  queue.inEntry = false;
  expect([20, 20].map(appliedMsAfter)).toEqual([2, 2]);
});
