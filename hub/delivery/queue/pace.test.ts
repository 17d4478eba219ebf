import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { SharedPace } from "./pace.ts";

const CALLS = 200;

beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers());

/** Makes calls one at a time at a send rate of 1,000 per second, and returns the size of each reservation. */
async function reservationsFor(gapMs: number, waitMs: number): Promise<number[]> {
  const sizes: number[] = [];
  const pace = new SharedPace(({ spanMs }) => {
    sizes.push(spanMs);
    return Promise.resolve({ waitMs, isGranted: true });
  });
  for (let call = 0; call < CALLS; call++) {
    for (let resumed = Promise.withResolvers<undefined>(); !pace.take(1, 1, () => resumed.resolve(undefined));) {
      await vi.advanceTimersByTimeAsync(waitMs);
      await resumed.promise;
      resumed = Promise.withResolvers();
    }
    vi.advanceTimersByTime(gapMs);
  }
  return sizes;
}

test("a busy queue that keeps up reserves its slots in batches, and wastes few", async () => {
  const sizes = await reservationsFor(4, 0);
  expect(sizes.length).toBeLessThan(CALLS / 8);
  expect(sizes.reduce((sum, size) => sum + size)).toBeLessThan(1.5 * CALLS);
});

test.each([
  { when: "calls are rare", gapMs: 500, waitMs: 0 },
  { when: "the send rate is in full use", gapMs: 4, waitMs: 1 },
])("a queue reserves no spare slots while $when", async ({ gapMs, waitMs }) => {
  expect(await reservationsFor(gapMs, waitMs)).toEqual(Array.from({ length: CALLS }, () => 1));
});
