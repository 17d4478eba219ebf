import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { Failover } from "./failover.ts";

beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers());

/** A check begins by asking for the current connection. Requests with this timeout are checked every 200 ms. */
const TIMEOUT_MS = 1000;

function start() {
  const current = vi.fn(() => undefined);
  const closed = new AbortController().signal;
  return { current, failover: new Failover({ endpoints: [], closed, open: vi.fn(), current, move: vi.fn() }) };
}

test("requests that begin together share a timer, which runs until the last one ends", async () => {
  const { failover, current } = start();
  const [first, second] = [failover.guard(TIMEOUT_MS), failover.guard(TIMEOUT_MS)];
  expect(vi.getTimerCount()).toBe(1);
  first[Symbol.dispose]();
  await vi.advanceTimersByTimeAsync(200);
  expect(current).toHaveBeenCalledOnce();
  second[Symbol.dispose]();
  expect(vi.getTimerCount()).toBe(0);

  using _third = failover.guard(TIMEOUT_MS);
  expect(vi.getTimerCount()).toBe(1);
});

test("short requests that overlap for a long time cause no check", async () => {
  const { failover, current } = start();
  let previous = failover.guard(TIMEOUT_MS);
  for (let ms = 0; ms < 1000; ms += 2) {
    await vi.advanceTimersByTimeAsync(2);
    const next = failover.guard(TIMEOUT_MS);
    previous[Symbol.dispose]();
    previous = next;
  }
  expect(current).not.toHaveBeenCalled();
});

test("a request with a shorter timeout is checked at its own interval", async () => {
  const { failover, current } = start();
  using _long = failover.guard(10 * TIMEOUT_MS);
  using _short = failover.guard(TIMEOUT_MS);
  await vi.advanceTimersByTimeAsync(200);
  expect(current).toHaveBeenCalledOnce();
});
