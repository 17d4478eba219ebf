import { expect, test } from "vitest";
import { Prng } from "../../test/support/prng.ts";
import { isoTime } from "./iso-time.ts";

test("equals toISOString for every valid time", () => {
  const random = new Prng(1);
  const edges = [0, -0.5, -1, 999, 59_999.9, 86_399_999, 86_400_000, -8.64e15, 8.64e15];
  const others = Array.from({ length: 20_000 }, () => (random.float() - 0.5) * 10 ** random.between(3, 15));
  expect([...edges, ...others].filter((timeMs) => isoTime(timeMs) !== new Date(timeMs).toISOString())).toEqual([]);
  expect(() => isoTime(NaN)).toThrow(RangeError);
});
