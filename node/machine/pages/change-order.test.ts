import { describe, expect, it } from "vitest";
import { atOnce, Budget } from "../budget.ts";
import { sortChanges } from "./change-order.ts";
import { CorruptPageError } from "./page-bytes.ts";
import { Slab } from "../tables/slab.ts";
import { VersionTable } from "../tables/versions.ts";

function table(changes: readonly (readonly [revision: number, sub: number])[]): {
  versions: VersionTable;
  slots: Uint32Array;
} {
  const versions = new VersionTable(new Slab());
  const slots = changes.map(([modRevision, sub]) =>
    versions.add(
      {
        key: 1,
        modRevision,
        sub,
        createRevision: 2,
        version: 1,
        lease: 0n,
        tombstone: false,
        compressed: false,
        previous: 0,
      },
      new Uint8Array(0),
    ),
  );
  return { versions, slots: Uint32Array.from(slots) };
}

describe("change order", () => {
  it("sorts by revision and sub-revision, with many of each", () => {
    const changes: [number, number][] = [];
    for (let revision = 11; revision <= 70_100; revision += 1) changes.push([revision, 0]);
    for (let sub = 0; sub < 66_000; sub += 1) changes.push([70_101, sub]);
    const shuffled = changes.map((_, i) => changes[(i * 7919) % changes.length]!);
    const { versions, slots } = table(shuffled);
    const order = atOnce(sortChanges(versions, slots, { compactRevision: 11, revision: 70_101 }, Budget.endless()));
    expect(Array.from(order, (slot) => [versions.modRevision(slot), versions.sub(slot)])).toEqual(changes);
  });

  it.each([
    [
      "an entire revision",
      [
        [2, 0],
        [4, 0],
      ],
      4,
      "Revision 3 has no changes",
    ],
    ["the first revision", [[3, 0]], 3, "Revision 2 has no changes"],
    ["the last revision", [[2, 0]], 3, "Revision 3 has no changes"],
    ["the first change of a revision", [[2, 1]], 2, "Revision 2 is missing a change"],
    [
      "a change in the middle",
      [
        [2, 0],
        [2, 2],
      ],
      2,
      "Revision 2 is missing a change",
    ],
    ["everything", [], 2, "Revision 2 has no changes"],
  ] as const)("detects that %s is missing", (_name, changes, revision, message) => {
    const { versions, slots } = table(changes);
    const sort = (): unknown =>
      atOnce(sortChanges(versions, slots, { compactRevision: -1, revision }, Budget.endless()));
    expect(sort).toThrow(CorruptPageError);
    expect(sort).toThrow(message);
  });
});
