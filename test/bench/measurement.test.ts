import { expect, test } from "vitest";
import { figuresOf, median, withDeferred } from "./measurement.ts";
import { stallMsIn } from "./million-steps.ts";

// A mistake in these calculations would put a wrong figure into the manual, and no benchmark would fail.

const RESULT = { operations: 4000, perSecond: [], failed: 0, seconds: 2, p50Ms: 1, p99Ms: 9 };

test("a round reports its rate, the servers' time for an operation, and the cores of other work", () => {
  const expected = { perSecond: 2000, seconds: 2, p50Ms: 1, p99Ms: 9, serverUs: 250, otherCores: 0.25 };
  expect(figuresOf(RESULT, 1, 0.5)).toEqual({ ...expected, deferredSeconds: 0 });
});

test("deferred work lowers a round's rate, and raises the servers' time for an operation", () => {
  const round = withDeferred(figuresOf(RESULT, 1, 0), { seconds: 0.5, cpuSeconds: 1 });
  expect(round).toMatchObject({ perSecond: 1600, deferredSeconds: 0.5, serverUs: 500, p99Ms: 9 });
});

test("a round with a failed operation, or without any, has no figures", () => {
  expect(() => figuresOf({ ...RESULT, failed: 1 }, 1, 0)).toThrow("1 operations failed");
  expect(() => figuresOf({ ...RESULT, operations: 0 }, 1, 0)).toThrow("No operation completed");
});

test("each figure has its own median, which lies between the middle two of an even number of rounds", () => {
  const round = (perSecond: number, p99Ms: number) => ({ ...figuresOf(RESULT, 1, 0), perSecond, p99Ms });
  const rounds = [round(900, 20), round(10_000, 3), round(80, 5)];
  expect(median(rounds)).toMatchObject({ perSecond: 900, p99Ms: 5, spread: [80, 10_000] });
  expect(median([...rounds, round(1100, 7)])).toMatchObject({ perSecond: 1000, p99Ms: 6 });
});

test("a member that does not report its stalls is not taken for one that has none", () => {
  expect(stallMsIn("concord_up 1\nconcord_event_loop_delay_max_seconds 0.25\n")).toBe(250);
  expect(stallMsIn("etcd_server_is_leader 1\n")).toBeUndefined();
  expect(() => stallMsIn("concord_up 1\n")).toThrow("concord_event_loop_delay_max_seconds");
});
