import { expect, test } from "vitest";
import { bytes, Fixture, put, remove } from "../../../test/model/machine-fixture.ts";
import { hashOfKey, KeyHints } from "./key-hints.ts";
import { KeyTable } from "./keys.ts";
import { Slab } from "./slab.ts";

const keyOf = (number: number) => bytes(`key/${number}`);

test("nearly all keys have a hint, and freeing a slot removes its hint", () => {
  const table = new KeyTable(new Slab(), new KeyHints());
  const slots = Array.from({ length: 50_000 }, (_, at) => table.add(keyOf(at)));
  const hinted = slots.map((_, at) => table.hinted(keyOf(at)));
  expect(hinted.filter((slot, at) => slot === slots[at]).length).toBeGreaterThan(0.97 * slots.length);

  for (const slot of slots) table.free(slot);
  expect(slots.filter((_, at) => table.hinted(keyOf(at)) !== 0)).toEqual([]);
  const reused = slots.map((_, at) => table.add(keyOf(-1 - at)));
  expect(reused.filter((slot, at) => table.hinted(keyOf(-1 - at)) === slot).length).toBeGreaterThan(
    0.97 * slots.length,
  );
});

test("a full bucket skips further keys", () => {
  const hints = new KeyHints();
  const hashes = Array.from({ length: 100 }, (_, at) => (at + 1) << 20);
  for (const [at, hash] of hashes.entries()) hints.add(hash, at + 1);
  expect(hashes.map((hash) => hints.find(hash)).filter(Boolean)).toEqual([1, 2, 3, 4, 5, 6, 7, 8]);
});

test("keys with the same hash are both found", () => {
  const seen = new Map<number, number>();
  const hashOf = (number: number) => hashOfKey(keyOf(number), 0, keyOf(number).length);
  let second = 0;
  while (!seen.has(hashOf(second))) seen.set(hashOf(second), second++);
  const names = [seen.get(hashOf(second)), second].map((number) => `key/${number}`);
  const at = new Fixture();
  const valueOf = (name: string) => at.machine.get(bytes(name));
  at.apply(put(names[0]!, "first"));
  expect(valueOf(names[1]!)).toMatchObject({ reply: { count: 0 } });
  at.apply(put(names[1]!, "second"));
  expect(names.map(valueOf)).toMatchObject(
    ["first", "second"].map((text) => ({ reply: { rows: [{ value: bytes(text) }] } })),
  );
  at.apply(remove(names[0]!));
  expect(names.map(valueOf)).toMatchObject([{ reply: { count: 0 } }, { reply: { count: 1 } }]);
});
