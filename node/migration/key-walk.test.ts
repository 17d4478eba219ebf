import { expect, test } from "vitest";
import { KeyWalk } from "./key-walk.ts";

const LIMIT = 100;

/** Walks the keys against a model of etcd. Returns the keys that were read, and how many etcd had to count. */
function walk(keys: readonly Buffer[]): { readonly read: readonly Buffer[]; readonly counted: number } {
  const read: Buffer[] = [];
  let counted = 0;
  const walker = new KeyWalk();
  for (let { range } = walker; range !== undefined; range = walker.range) {
    const { key, range_end: end } = range;
    const isOpen = end.equals(Buffer.of(0));
    const from = indexOf(keys, key);
    const found = keys.slice(from, isOpen ? keys.length : indexOf(keys, end));
    const page = found.slice(0, LIMIT);
    counted += found.length;
    read.push(...page);
    walker.advance({ keys: page, limit: LIMIT, count: found.length });
  }
  return { read, counted };
}

/** Returns the number of keys that sort before `key`. */
function indexOf(keys: readonly Buffer[], key: Buffer): number {
  let [low, high] = [0, keys.length];
  while (low < high) {
    const middle = (low + high) >> 1;
    if (keys[middle]!.compare(key) < 0) low = middle + 1;
    else high = middle;
  }
  return low;
}

const sorted = (keys: readonly (string | readonly number[])[]): Buffer[] =>
  keys.map((key) => Buffer.from(key as string)).sort((left, right) => left.compare(right));
const numbered = (count: number, name: (at: number) => string): string[] =>
  Array.from({ length: count }, (_, at) => name(at));

const KEYS = {
  none: sorted([]),
  "including the lowest key": sorted([[0], [0, 0], "a"]),
  "the highest bytes": sorted(numbered(300, (at) => `\u00ff${at}`).map((key) => [...Buffer.from(key, "latin1")])),
  counted: sorted(numbered(3_000, (at) => `/registry/pods/${at}`)),
  "in groups of different sizes": sorted(
    numbered(3_000, (at) => `/registry/${at % 7 === 0 ? "events" : "pods"}/ns-${at % 13}/${at}`),
  ),
  "each a prefix of the next": sorted(numbered(500, (at) => "a".repeat(at + 1))),
};

test.each(Object.entries(KEYS))("every key is read once and in order: %s", (_name, keys) => {
  expect(walk(keys).read).toEqual(keys);
});

test("the keys that etcd must count stay proportional to the keys that are read", () => {
  const keys = sorted(numbered(50_000, (at) => `/registry/pods/${at}`));
  // If every range went to the end, it would be 250 times as many.
  expect(walk(keys).counted).toBeLessThan(20 * keys.length);
});
