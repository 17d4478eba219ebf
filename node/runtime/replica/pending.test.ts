import { expect, test } from "vitest";
import { Pending } from "./pending.ts";

const LARGE = 2 ** 51;

test("returns each request by its number, only once", () => {
  const pending = new Pending<{ name: string }>();
  pending.set(7, { name: "a" });
  pending.set(LARGE, { name: "b" });
  pending.set(7, { name: "c" });
  expect(pending.size).toBe(2);
  expect(pending.get(7)).toEqual({ name: "c" });
  expect(pending.take(7)).toEqual({ name: "c" });
  expect(pending.take(7)).toBeUndefined();
  expect(pending.take(LARGE)).toEqual({ name: "b" });
  expect(pending.size).toBe(0);
});

test("entries() returns a snapshot that is safe to iterate while removing", () => {
  const pending = new Pending<{ name: string }>();
  for (const number of [LARGE, 3, LARGE + 1]) pending.set(number, { name: String(number) });
  const seen: number[] = [];
  for (const [number] of pending.entries()) {
    pending.take(number);
    seen.push(number);
  }
  expect(seen).toEqual([3, LARGE, LARGE + 1]);
  expect(pending.entries()).toEqual([]);
});

test("distinguishes requests whose numbers share a bucket", () => {
  const pending = new Pending<{ number: number }>();
  const numbers = [5, 5 + 1024, 5 + 2 ** 32, 5 + LARGE];
  for (const number of numbers) pending.set(number, { number });
  expect(pending.take(5 + 1024)).toEqual({ number: 5 + 1024 });
  expect(pending.get(5 + 2048)).toBeUndefined();
  expect(pending.entries(({ number }) => number > 5).map(([number]) => number)).toEqual(numbers.slice(2));
  expect(pending.take(5)).toEqual({ number: 5 });
  expect(pending.size).toBe(2);
});
