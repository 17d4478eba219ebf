import { expect, test } from "vitest";
import { Overload } from "./overload.ts";

function rejected(overload: Overload) {
  return (["query", "read", "write", "probe"] as const).filter((priority) => {
    try {
      overload.admit(priority);
      return false;
    } catch {
      return true;
    }
  });
}

function after(...samples: [count: number, lateMs: number, cpuMs: number][]) {
  const overload = new Overload();
  for (const [count, lateMs, cpuMs] of samples) for (let i = 0; i < count; i += 1) overload.record(lateMs, cpuMs);
  return rejected(overload);
}

test("a lasting lag rejects queries first, then reads, then writes", () => {
  expect(after([9, 200, 300])).toEqual([]);
  expect(after([5, 300, 400])).toEqual(["query"]);
  expect(after([5, 600, 700])).toEqual(["query", "read"]);
  expect(after([5, 5000, 5000])).toEqual(["query", "read", "write"]);
  expect(after([9, 5000, 5000], [5, 0, 100])).toEqual([]);
});

test("a pause, a busy machine and a few long tasks reject nothing", () => {
  expect(after([9, 60_000, 20])).toEqual([]);
  expect(after([4, 5000, 5000], [5, 0, 100], [4, 5000, 5000])).toEqual([]);
});
