import { expect, test } from "vitest";
import { Fixture, OPTIONS, put } from "../../../test/model/machine-fixture.ts";
import { Sweeper } from "./sweeper.ts";

/** Returns the number of versions that one tick removes after 100 puts. */
function removedAt(isHeavy: boolean, quotaBytes = OPTIONS.quotaBytes, readLevel = 0): number {
  const at = new Fixture({ ...OPTIONS, quotaBytes });
  const write = (count: number): void => {
    for (let done = 0; done < count; done += 1) at.apply(put(`key-${done % 10}`, "value"));
  };
  const sweeper = new Sweeper();
  write(3_000);
  sweeper.tick(at.machine, { isHeavy });
  at.apply({ type: "compact", revision: at.machine.revision });
  write(100);
  const before = at.machine.stats().versions;
  sweeper.tick(at.machine, { isHeavy }, readLevel);
  return before - at.machine.stats().versions;
}

test("under a heavy load, the sweep is just faster than the writes", () => {
  expect(removedAt(true)).toBeGreaterThan(100);
  expect(removedAt(true)).toBeLessThan(150);
});

test("the sweep runs at full speed without load, and near the quota", () => {
  expect(removedAt(false)).toBeGreaterThan(1_900);
  expect(removedAt(true, 220_000)).toBeGreaterThan(1_900);
});

test("many reads throttle the sweep, except near the quota", () => {
  expect(removedAt(false, OPTIONS.quotaBytes, 1)).toBeLessThanOrEqual(200);
  expect(removedAt(false, 220_000, 1)).toBeGreaterThan(1_900);
});

test("under a heavy load, the sweep passes quickly over changes that created keys", () => {
  const at = new Fixture();
  const sweeper = new Sweeper();
  for (let count = 0; count <= 1_000; count += 1) at.apply(put(`key-${count % 1_000}`, "value"));
  sweeper.tick(at.machine, { isHeavy: true });
  at.apply({ type: "compact", revision: at.machine.revision });
  at.apply(put("another", "value"));
  sweeper.tick(at.machine, { isHeavy: true });
  expect(at.machine.stats().versions).toBe(1_001);
});
