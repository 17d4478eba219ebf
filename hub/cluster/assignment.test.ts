import { expect, test } from "vitest";
import { assign } from "./assignment.ts";

const ids = (length: number) => Array.from({ length }, (_, number) => `hub-${number}`);

test.each([
  [1, 16],
  [3, 16],
  [7, 256],
  [20, 16],
  [500, 1024],
])("%i hubs share %i partitions evenly, in whatever order they are listed", (hubs, partitions) => {
  const owners = assign(ids(hubs), partitions);
  const loads = ids(hubs).map((id) => owners.filter((owner) => owner === id).length);
  expect([Math.min(...loads), Math.max(...loads)]).toEqual(
    [Math.floor, Math.ceil].map((round) => round(partitions / hubs)),
  );
  expect(assign(ids(hubs).reverse(), partitions)).toEqual(owners);
});

test("a hub that joins moves little more than its own share", () => {
  const [before, after] = [assign(ids(8), 1024), assign(ids(9), 1024)];
  expect(before.filter((owner, number) => owner !== after[number]).length).toBeLessThan((1.5 * 1024) / 9);
});

test("without hubs, no partition has an owner", () => {
  expect(assign([], 2)).toEqual([undefined, undefined]);
});
