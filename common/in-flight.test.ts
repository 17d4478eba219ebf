import { expect, test } from "vitest";
import { InFlight } from "./in-flight.ts";

test("keeps the same entries and order as a Map across inserts and deletes", () => {
  const [inFlight, map] = [new InFlight<number, string>(), new Map<number, string>()];
  for (let id = 0; id < 3_000; id += 1) {
    for (const each of [inFlight, map]) each.set(id, `request ${id}`);
    const done = id % 7 === 0 ? -1 : id - 10;
    expect(inFlight.delete(done)).toBe(map.delete(done));
  }
  expect(inFlight.keys()).toEqual([...map.keys()]);
  expect(inFlight.values()).toEqual([...map.values()]);
  expect([inFlight.size, inFlight.has(4), inFlight.has(5), inFlight.get(4)]).toEqual([
    map.size,
    true,
    false,
    "request 4",
  ]);
});
