import { expect, test, vi } from "vitest";
import { until } from "./until.ts";

test("a process stall does not use up the grace period for clients to disconnect", async ({ onTestFinished }) => {
  let polls = 0;
  const now = vi.spyOn(performance, "now").mockReturnValue(0);
  onTestFinished(() => now.mockRestore());
  const waited = until(() => (polls += 1) === 4, 1_000);
  now.mockReturnValue(10_000);
  expect(await waited).toBeLessThan(1_000);
  expect(polls).toBe(4);
});
