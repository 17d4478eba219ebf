import { expect, test } from "vitest";
import { PersistQueue } from "./persist-queue.ts";

test("a Ready with nothing to write waits for the earlier ones", () => {
  const order: number[] = [];
  const queue = new PersistQueue({ now: () => 0 });
  const first = queue.writing(1, () => order.push(1));
  queue.nothing(2, () => order.push(2));
  const third = queue.writing(3, () => order.push(3));
  expect(order).toEqual([]);
  third();
  expect(order).toEqual([]);
  first();
  expect(order).toEqual([1, 2, 3]);
  queue.nothing(4, () => order.push(4));
  expect(order).toEqual([1, 2, 3, 4]);
  expect(queue.length).toBe(0);
});

test("a write is expected to take as long as the last one, but only while the disk is idle", () => {
  let now = 10;
  const queue = new PersistQueue({ now: () => now });
  expect(queue.nextWriteMs).toBe(Infinity);
  const first = queue.writing(1, () => undefined);
  now += 2;
  first();
  expect(queue.nextWriteMs).toBe(2);
  queue.writing(2, () => undefined);
  expect(queue.nextWriteMs).toBe(Infinity);
});
