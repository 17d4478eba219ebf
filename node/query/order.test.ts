import fc from "fast-check";
import { expect, test } from "vitest";
import { encodeScalar } from "./order.ts";

const order = <T>(a: T, b: T): number => Number(a > b) - Number(a < b);

test("types are ordered: null, false, true, numbers, strings", () => {
  const encoded = [null, false, true, -1e15, 0, 1e15, "", "\0"].map(encodeScalar);
  expect([...new Set(encoded)].sort()).toEqual(encoded);
});

test("numbers keep their order, and strings get that of their UTF-8 bytes", () => {
  const number = fc.double({ noNaN: true });
  const text = fc.string({ unit: fc.constantFrom("a", "é", "\uffff", "😀", "\0"), maxLength: 3 });
  fc.assert(
    fc.property(number, number, text, text, (x, y, a, b) => {
      expect(order(encodeScalar(x), encodeScalar(y))).toBe(order(x, y));
      expect(order(encodeScalar(a), encodeScalar(b))).toBe(Buffer.compare(Buffer.from(a), Buffer.from(b)));
    }),
    { seed: 1, numRuns: 500 },
  );
});
