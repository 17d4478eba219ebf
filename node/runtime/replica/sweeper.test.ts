import { expect, test } from "vitest";
import { Fixture, OPTIONS, put } from "../../../test/model/machine-fixture.ts";
import { Sweeper } from "./sweeper.ts";

/** Returns the number of versions that one tick removes after 100 puts. */
function removedAt(load: number, quotaBytes = OPTIONS.quotaBytes): number {
  const at = new Fixture({ ...OPTIONS, quotaBytes });
  const write = (count: number): void => {
    for (let done = 0; done < count; done += 1) at.apply(put(`key-${done % 10}`, "value"));
  };
  const sweeper = new Sweeper();
  write(3_000);
  sweeper.tick(at.machine, load);
  at.apply({ type: "compact", revision: at.machine.revision });
  write(100);
  const before = at.machine.stats().versions;
  sweeper.tick(at.machine, load);
  return before - at.machine.stats().versions;
}

test("under a heavy load, the sweep is just faster than the writes", () => {
  expect(removedAt(1)).toBeGreaterThan(100);
  expect(removedAt(1)).toBeLessThan(150);
});

test("the sweep runs at full speed without load, and near the quota", () => {
  expect(removedAt(0)).toBeGreaterThan(1_900);
  expect(removedAt(1, 220_000)).toBeGreaterThan(1_900);
});
