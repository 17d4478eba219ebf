import { expect, test } from "vitest";
import { InFlight } from "./in-flight.ts";

test("it has the entries and the order of a Map while entries come and go", () => {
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
