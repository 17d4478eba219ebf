import { expect, test } from "vitest";
import { LogHolds } from "./log-holds.ts";

test("retains the last minute of entries sent to a reader, until a minute after the reader disconnects", () => {
  let seconds = 0;
  const holds = new LogHolds({ now: () => seconds * 1000 });
  expect(holds.neededAfter).toBe(Infinity);
  const hold = holds.open(100);
  // One entry is sent and reported each second.
  const sentAt = (index: number): number => index - 100;
  for (; seconds <= 600; seconds += 1) {
    hold.sent(100 + seconds);
    const { neededAfter } = holds;
    expect(seconds - sentAt(neededAfter)).toBeGreaterThanOrEqual(Math.min(seconds, 60));
    expect(seconds - sentAt(neededAfter)).toBeLessThanOrEqual(120);
  }
  const { neededAfter } = holds;
  hold.release();
  seconds += 59;
  expect(holds.neededAfter).toBe(neededAfter);
  seconds += 1;
  expect(holds.neededAfter).toBe(Infinity);
});

test("the reader that is furthest behind determines the hold", () => {
  const holds = new LogHolds({ now: () => 0 });
  holds.open(7).release();
  holds.open(5);
  holds.open(9);
  expect(holds.neededAfter).toBe(5);
});
