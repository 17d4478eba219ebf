import { expect, test } from "vitest";
import { prefixRange } from "./prefix-range.ts";

const range = (...prefix: number[]): number[][] => {
  const { key, rangeEnd } = prefixRange(Uint8Array.from(prefix));
  return [[...key], [...rangeEnd]];
};

test.each<[string, number[], number[], number[]]>([
  ["ends at the next byte", [97, 98], [97, 98], [97, 99]],
  ["carries over trailing 0xff bytes", [97, 0xff, 0xff], [97, 0xff, 0xff], [98]],
  ["of only 0xff bytes is unbounded", [0xff, 0xff], [0xff, 0xff], [0]],
  ["that is empty covers every key", [], [0], [0]],
  ["of a zero byte differs from that of all keys", [0], [0], [1]],
])("the range of a prefix %s", (_what, prefix, key, rangeEnd) => {
  expect(range(...prefix)).toEqual([key, rangeEnd]);
});

test("does not modify the prefix, even if it is a Buffer", () => {
  const prefix = Buffer.from("ab");
  const { key, rangeEnd } = prefixRange(prefix);
  expect([prefix.toString(), Buffer.from(key).toString(), Buffer.from(rangeEnd).toString()]).toEqual([
    "ab",
    "ab",
    "ac",
  ]);
});
