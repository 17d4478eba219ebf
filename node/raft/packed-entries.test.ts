import { expect, test } from "vitest";
import { PackedEntries } from "./packed-entries.ts";
import type { Entry } from "./types.ts";

const [one, other] = [Uint8Array.of(1, 2, 3, 4, 5, 6), Uint8Array.of(7, 8)];
const ENTRIES: Entry[] = [
  { type: "normal", index: 5, term: 1, data: one.subarray(0, 2) },
  { type: "normal", index: 6, term: 1, data: one.subarray(3, 4) },
  { type: "normal", index: 7, term: 2, data: one.subarray(4, 4) },
  { type: "configuration", index: 8, term: 2, data: one.subarray(4, 5), change: { type: "remove", member: "a" } },
  { type: "normal", index: 9, term: 2, data: one.subarray(5) },
  { type: "normal", index: 10, term: 2, data: other },
];

test.each([4, 5, 6, 8, 10])("returns every entry after %i unchanged when the earlier ones are dropped", (dropped) => {
  const packed = new PackedEntries();
  for (const entry of ENTRIES) packed.push(entry);
  packed.dropTo(dropped);
  for (const entry of ENTRIES.filter(({ index }) => index > dropped)) {
    expect(packed.entryAt(entry.index)).toEqual(entry);
    expect(packed.termAt(entry.index)).toBe(entry.term);
  }
  expect(() => packed.entryAt(dropped === 5 ? 4 : dropped)).toThrow("is not packed");
  expect(() => packed.entryAt(11)).toThrow("is not packed");
});
