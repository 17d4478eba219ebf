import { setImmediate } from "node:timers/promises";
import { beforeEach, expect, test, vi } from "vitest";
import { BulkThrottle } from "./bulk-throttle.ts";

// The clock advances only with the work, so no result depends on the machine's load.
let nowMs = 0;

beforeEach(() => {
  vi.spyOn(performance, "now").mockImplementation(() => nowMs);
  return () => vi.restoreAllMocks();
});

/** Returns the work that starts in each iteration, while other work makes the iterations last this long. */
async function startsIn(iterationsMs: readonly number[], work: Record<string, BulkThrottle>): Promise<string[]> {
  let started = "";
  const all = Object.entries(work).map(([name, throttle]) => throttle.wait().then(() => (started += name)));
  const iterations: string[] = [];
  for (const ms of iterationsMs) {
    nowMs += ms;
    await setImmediate();
    iterations.push(started);
    started = "";
  }
  await Promise.all(all);
  return iterations;
}

test("each throttle starts its share in every short iteration, without waiting for earlier work to end", async () => {
  const [two, one] = [new BulkThrottle(2), new BulkThrottle(1)];
  expect(await startsIn([0, 1, 2], { a: two, b: two, c: two, x: one, y: one, z: one })).toEqual(["abx", "cy", "z"]);
});

test("work waits for a short iteration", async () => {
  const throttle = new BulkThrottle(1);
  expect(await startsIn([5, 0, 5, 5, 0], { a: throttle, b: throttle })).toEqual(["", "a", "", "", "b"]);
});

test("a hub that is always busy still makes progress", async () => {
  const throttle = new BulkThrottle(1);
  const iterations = await startsIn([3, 3, 3, 3, 3, 3, 3, 3, 15, 15, 15, 15, 99, 99, 99], {
    a: throttle,
    b: throttle,
    c: throttle,
  });
  expect(iterations.join()).toBe(",,,,,,,a,,,,b,,,c");
});
