import { expect, test } from "vitest";
import { formatKey } from "../audit/line.ts";
import { actionsOf, concernsKey, keyTestOf } from "./audit-keys.ts";

const hashed = (key: string | Uint8Array) => formatKey(Buffer.from(key), "hashed");
const testOf = (key: string) => keyTestOf(Buffer.from(key), (bytes) => Promise.resolve(hashed(bytes)));

test.each([
  ["shop/", "shop0", true, true],
  ["s", "t", true, true],
  ["\0", "\0", true, true],
  ["shop/", "\0", true, true],
  ["shop/o3", "x", true, true],
  ["a", "z", true, false],
  ["b", "\0", true, false],
  ["shop/", "shop/o3", false, false],
  ["shop/o33", "shop/o34", false, false],
  ["ship/", "ship0", false, false],
  ["t", "\0", false, false],
])(
  "the range from %j to %j contains shop/o3: %s in plain text, %s when hashed",
  async (start, end, plain, whenHashed) => {
    const isKey = await testOf("shop/o3");
    expect([isKey([start, end]), isKey([hashed(start), hashed(end)])]).toEqual([plain, whenHashed]);
  },
);

test("finds a prefix whose end is not text, and so is hashed even with plain keys", async () => {
  expect((await testOf("a¿b"))(["a¿", hashed(Uint8Array.of(0x61, 0xc2, 0xc0))])).toBe(true);
});

test("a line concerns the keys that it read, wrote or deleted, and has an action only for the last two", async () => {
  const line = { keys: ["a"], keysRead: ["b"], actions: { put: ["a"] }, deletedKeys: [hashed("c")] };
  const tests = await Promise.all(["a", "b", "c", hashed("c"), "d"].map(testOf));
  expect(tests.map((isKey) => concernsKey(line, isKey))).toEqual([true, true, true, true, false]);
  expect(tests.map((isKey) => actionsOf(line, isKey))).toEqual([["put"], [], ["delete"], ["delete"], []]);
  expect(actionsOf(line)).toEqual(["put", "delete"]);
});
