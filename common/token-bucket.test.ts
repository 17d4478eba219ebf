import { expect, test } from "vitest";
import { TokenBucket } from "./token-bucket.ts";

test("a bucket allows its burst and then one token per interval, in reservation order", () => {
  const bucket = new TokenBucket({ perSecond: 10, burst: 2 });
  const reserve = (nowMs: number, count: number) => Array.from({ length: count }, () => bucket.reserve(nowMs));
  expect(reserve(0, 4)).toEqual([0, 0, 100, 200]);
  expect([bucket.waitMs(0), bucket.waitMs(0), bucket.waitMs(300)]).toEqual([300, 300, 0]);
  expect(reserve(10_000, 3)).toEqual([0, 0, 100]);
});

test("an abort signal cancels the wait for a token", async () => {
  const bucket = new TokenBucket({ perSecond: 0.001, burst: 1 });
  await bucket.acquire();
  await expect(bucket.acquire(AbortSignal.abort())).rejects.toThrow();
});
