import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { Watchdog } from "./watchdog.ts";

beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers());

const UNAVAILABLE = { code: "CONCORD_UNHEALTHY", retryable: true };

test("after a read hangs, other reads fail immediately until a probe succeeds", async () => {
  const watchdog = new Watchdog("s3://bucket/");
  const silent = vi.fn(() => new Promise(() => undefined));
  const first = expect(watchdog.watch(silent)).rejects.toMatchObject(UNAVAILABLE);
  await vi.advanceTimersByTimeAsync(10_000);
  await first;
  for (let read = 0; read < 5; read++) await expect(watchdog.watch(silent)).rejects.toMatchObject(UNAVAILABLE);
  expect(silent).toHaveBeenCalledTimes(2);

  await vi.advanceTimersByTimeAsync(1000);
  await expect(watchdog.watch(() => Promise.resolve("probe"))).rejects.toMatchObject(UNAVAILABLE);
  expect(await watchdog.watch(() => Promise.resolve("bytes"))).toBe("bytes");
});

test("a slow read may take any time while bytes arrive", async () => {
  const read = new Watchdog("s3://bucket/").watch(async (progress) => {
    for (let chunk = 0; chunk < 10; chunk++) await new Promise((resolve) => setTimeout(resolve, 8000)).then(progress);
    return "bytes";
  });
  await vi.advanceTimersByTimeAsync(80_000);
  expect(await read).toBe("bytes");
});
