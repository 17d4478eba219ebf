import { expect, test } from "vitest";
import { ANONYMOUS, Pool } from "./pool.ts";

function poolOf(capacity: number) {
  const pool = new Pool(capacity, "slots");
  const evicted: string[] = [];
  const holdOf = (caller: string, name: string) => ({ caller, amount: 0, evict: () => void evicted.push(name) });
  const take = (caller: string, ...names: string[]) => names.map((name) => pool.take(holdOf(caller, name), 1));
  return { pool, evicted, holdOf, take };
}

test("a lone caller uses everything, and gives up the oldest holds until the shares are equal", () => {
  const { evicted, take } = poolOf(4);
  expect(take("ann", "a1", "a2", "a3", "a4", "a5")).toEqual([true, true, true, true, false]);
  expect(take("bob", "b1", "b2", "b3")).toEqual([true, true, false]);
  expect(take("ann", "a6")).toEqual([false]);
  expect(evicted).toEqual(["a1", "a2"]);
});

test("anonymous clients replace their own holds, and take little from a caller", () => {
  const { pool, evicted, take } = poolOf(34);
  take("shop", ...Array.from({ length: 34 }, () => "shop"));
  expect(take(ANONYMOUS, "n1", "n2", "n3", "n4")).not.toContain(false);
  expect([pool.heldBy("shop"), evicted]).toEqual([32, ["shop", "shop", "n1", "n2"]]);
});

test("memory that is in use is always recorded, and replaces that of a caller with as much", () => {
  const { pool, evicted, holdOf } = poolOf(4);
  const [first, second, other] = [holdOf("ann", "a1"), holdOf("ann", "a2"), holdOf("bob", "b1")];
  for (const hold of [first, second]) pool.record(hold, 3);
  expect([pool.heldBy("ann"), evicted]).toEqual([6, []]);
  pool.record(other, 3);
  expect(evicted).toEqual(["a1", "a2"]);
  pool.release(other);
  expect(pool.take(holdOf("eve", "e1"), 4)).toBe(true);
});

test("waiters evict nobody, and the caller who holds the least gets the next place", async () => {
  const { pool, evicted, holdOf, take } = poolOf(3);
  const [first, second] = [holdOf("ann", "a1"), holdOf("ann", "a2")];
  for (const hold of [first, second]) pool.take(hold, 1);
  take("ann", "a3");
  const [started, leaving]: [string[], AbortController] = [[], new AbortController()];
  const wait = (caller: string, name: string, { signal } = new AbortController()) =>
    pool.wait(holdOf(caller, name), 1, signal).then(() => started.push(name));
  const [left, ann, bob] = [wait("ann", "left", leaving), wait("ann", "a4"), wait("bob", "b1")];
  leaving.abort(new Error("Left"));
  await expect(left).rejects.toThrow("Left");
  pool.release(first);
  await bob;
  expect(started).toEqual(["b1"]);
  pool.release(second);
  await ann;
  expect([pool.heldBy("ann"), pool.heldBy("bob"), evicted]).toEqual([2, 1, []]);
});
