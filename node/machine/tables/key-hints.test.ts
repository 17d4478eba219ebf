import { expect, test } from "vitest";
import { bytes, Fixture, put, remove } from "../../../test/model/machine-fixture.ts";
import { Store } from "../store.ts";
import { hashOfKey } from "./key-hints.ts";

const keyOf = (number: number) => bytes(`key/${100_000_000 + number}`);
const hashOf = (number: number) => hashOfKey(keyOf(number), 0, keyOf(number).length);
const textOf = (memory: Uint8Array, start: number, end: number) => Buffer.from(memory.subarray(start, end)).toString();

function inOneBucket(count: number): number[] {
  const numbers: number[] = [];
  for (let number = 0; numbers.length < count; number += 1) if (hashOf(number) % 1024 === 0) numbers.push(number);
  return numbers;
}

function write(store: Store, numbers: readonly number[], value: string | undefined): void {
  store.begin();
  for (const number of numbers)
    if (value === undefined) store.remove(keyOf(number));
    else store.put(keyOf(number), bytes(`${value} ${number}`), 0n);
  store.commit();
}

/** Returns the keys that have an entry, and checks that each entry is current. */
function hinted(store: Store, numbers: readonly number[], value: string): number[] {
  const found = numbers.filter((number) => store.hints.headOf(keyOf(number)) !== 0);
  expect(found.filter((number) => store.peek(keyOf(number), textOf) !== `${value} ${number}`)).toEqual([]);
  return found;
}

test("nearly all keys have an entry, which follows their writes and ends when they are swept", () => {
  const store = new Store(() => undefined);
  const numbers = Array.from({ length: 25_000 }, (_, at) => at);
  for (const value of ["first", "second"]) {
    write(store, numbers, value);
    expect(hinted(store, numbers, value).length).toBeGreaterThan(0.99 * numbers.length);
  }
  write(store, numbers, undefined);
  expect(numbers.filter((number) => store.peek(keyOf(number), textOf) !== undefined)).toEqual([]);
  write(store, [-1], "last");
  store.compact(store.revision);
  while (!store.sweep(1000));
  expect(hinted(store, numbers, "none")).toEqual([]);
  write(store, numbers, "again");
  expect(hinted(store, numbers, "again").length).toBeGreaterThan(0.99 * numbers.length);
});

test("loaded keys get their entries from the sweep, also if they have changed meanwhile", () => {
  const numbers = Array.from({ length: 10_000 }, (_, at) => at);
  const store = new Store(() => undefined);
  for (const number of numbers) {
    const slot = store.keys.add(keyOf(number));
    const fields = { key: slot, modRevision: 2, sub: number, createRevision: 2, version: 1, lease: 0n, previous: 0 };
    const flags = { tombstone: false, compressed: false };
    store.keys.setLoadedHead(slot, store.versions.add({ ...fields, ...flags }, bytes(`loaded ${number}`)));
  }
  expect(hinted(store, numbers, "loaded")).toEqual([]);
  store.keys.free(1);
  store.keys.setHead(2, store.keys.head(2));
  for (let ticks = 0; ticks < 3; ticks += 1) store.sweep(1);
  expect(hinted(store, numbers, "loaded").length).toBeGreaterThan(0.99 * numbers.length);
  store.keys.free(2);
  expect(hinted(store, [0, 1], "loaded")).toEqual([]);
});

test("the keys beyond a full bucket are found in the tree", () => {
  const store = new Store(() => undefined);
  const numbers = inOneBucket(20);
  for (const value of ["first", "second"]) {
    write(store, numbers, value);
    expect(hinted(store, numbers, value)).toEqual(numbers.slice(0, 16));
  }
  expect(numbers.filter((number) => store.find(store.committed, keyOf(number)) === 0)).toEqual([]);
});

test("a read gives a key the entry that a full bucket had denied it", () => {
  const store = new Store(() => undefined);
  const numbers = inOneBucket(17);
  write(store, numbers, "first");
  write(store, numbers.slice(0, 1), undefined);
  write(store, [-1], "last");
  store.compact(store.revision);
  while (!store.sweep(1000));
  expect(hinted(store, numbers, "first")).toEqual(numbers.slice(1, 16));
  for (const number of numbers) store.find(store.committed, keyOf(number));
  expect(hinted(store, numbers, "first")).toEqual(numbers.slice(1));
});

test("peek does not show a write before its commit", () => {
  const store = new Store(() => undefined);
  write(store, [1], "committed");
  store.begin();
  store.put(keyOf(1), bytes("staged"), 0n);
  expect(store.peek(keyOf(1), textOf)).toBeUndefined();
  store.commit();
  expect(store.peek(keyOf(1), textOf)).toBe("staged");
});

test("keys with the same hash are both found", () => {
  const seen = new Map<number, number>();
  let second = 0;
  while (!seen.has(hashOf(second))) seen.set(hashOf(second), second++);
  const names = [seen.get(hashOf(second))!, second].map((number) => `key/${100_000_000 + number}`);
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
