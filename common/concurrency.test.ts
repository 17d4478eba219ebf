import { expect, test } from "vitest";
import { SharedWork } from "./concurrency.ts";

test("a caller never joins a run that has begun, and a failure reaches only the callers of its run", async () => {
  const first = Promise.withResolvers<number>();
  let runs = 0;
  const work = new SharedWork(() => (++runs === 1 ? first.promise : Promise.resolve(runs)));
  const failed = work.run();
  await expect.poll(() => runs).toBe(1);
  const later = Promise.all([work.run(), work.run()]);
  expect(work.isIdle).toBe(false);
  first.reject(new Error("Broken"));
  await expect(failed).rejects.toThrow("Broken");
  expect(await later).toEqual([2, 2]);
  expect(work.isIdle).toBe(true);
});
