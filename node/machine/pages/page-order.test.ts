import { expect, test } from "vitest";
import { Fixture, pagesOf, put } from "../../../test/model/machine-fixture.ts";

/** Keys in a scattered order split the leaves, so page numbers do not follow the order of the keys. */
function scattered(at = new Fixture()): Fixture {
  for (let count = 0; count < 3_000; count += 1) at.apply(put(`key-${(count * 7919) % 3_000}`, new Uint8Array(6_000)));
  return at;
}

test("pages are returned in ascending order", () => {
  const numbers = pagesOf(scattered().machine.freeze({ onlyDirty: false })).map(({ number }) => number);
  expect(numbers.length).toBeGreaterThan(1024);
  expect(numbers).toEqual(numbers.toSorted((a, b) => a - b));
});

test("the estimate counts changed pages, and excludes compacted versions that are not yet swept", () => {
  const at = scattered();
  at.apply({ type: "compact", revision: at.machine.revision });
  at.machine.sweep(Infinity);
  scattered(at).apply({ type: "compact", revision: at.machine.revision });
  const frozen = at.machine.freeze({ onlyDirty: true });
  const { includedBytes, totalBytes } = frozen.estimate();
  const written = pagesOf(frozen).reduce((sum, { bytes }) => sum + bytes.length, 0);
  expect([includedBytes / written, totalBytes / written]).toEqual([expect.closeTo(1), expect.closeTo(1)]);
  at.machine.checkpointed(frozen);
  at.apply(put("key-1", "changed"));
  expect(at.machine.freeze({ onlyDirty: true }).estimate().includedBytes).toBeLessThan(16_384);
});
