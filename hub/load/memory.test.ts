import { expect, test } from "vitest";
import { heapGrowthPercent, memoryForData } from "./memory.ts";

test("a parent's limit applies to a hub's data only if that is well within it", () => {
  const limits = { bytes: 1000, ownBytes: 8000 };
  expect([0, 249, 250, 900].map((used) => memoryForData(used, limits))).toEqual([1000, 1000, 8000, 8000]);
});

test("a large heap grows by less than a small one, but always by some", () => {
  expect([0, 50, 200, 400, 5000].map((oldBytes) => heapGrowthPercent(oldBytes, 256))).toEqual([200, 200, 125, 50, 25]);
});
