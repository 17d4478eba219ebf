import { setImmediate as nextIteration } from "node:timers/promises";
import { expect, test, vi } from "vitest";
import { BUSY_RECORDS, GATHER_MS_MAX, Gathering } from "./gathering.ts";

test.each([
  ["an idle process appends in the next iteration", [1, 1, 1], 1],
  ["a busy one waits until two iterations are quiet", [BUSY_RECORDS, 0, BUSY_RECORDS, 1, 1, 1], 5],
  ["one that stays busy appends at the deadline", Array<number>(100).fill(BUSY_RECORDS), GATHER_MS_MAX],
])("%s", async (_, recordsInIterations, expected) => {
  // Each iteration takes a millisecond.
  let nowMs = 0;
  using _clock = vi.spyOn(performance, "now").mockImplementation(() => nowMs);
  const gathering = new Gathering();
  const endings = [gathering.next(), gathering.next()].map((round) => round.then(() => nowMs));
  for (const records of recordsInIterations) {
    for (let count = 0; count < records; count++) gathering.noteRecord();
    nowMs += 1;
    await nextIteration();
  }
  expect(await Promise.all(endings)).toEqual([expected, expected]);
});
