import type { Budget, Sliced } from "../budget.ts";
import { CorruptPageError } from "./page-bytes.ts";
import type { RevisionBounds } from "../txn.ts";
import type { VersionTable } from "../tables/versions.ts";

/**
 * Orders the changes from `compactRevision` on by revision and place in it, and checks that none is missing: every
 * revision has at least one change, and their places count from 0. So the place of each is known by counting, without a
 * comparison.
 */
export function* sortChanges(
  versions: VersionTable,
  slots: Uint32Array,
  bounds: RevisionBounds,
  budget: Budget,
): Sliced<Uint32Array> {
  // What is at the compacted revision itself is kept.
  const first = Math.max(bounds.compactRevision, 2);
  // Where there are more revisions than changes, one of the first is without.
  const revisions = Math.min(bounds.revision - first + 1, slots.length + 1);
  const ends = new Uint32Array(revisions + 1);
  // An iterator over a million numbers would make a million objects, twice.
  for (let at = 0; at < slots.length; at += 1) {
    const revision = versions.modRevision(slots[at] as number) - first;
    if (revision < revisions) ends[revision + 1] = (ends[revision + 1] as number) + 1;
    if (budget.spend()) yield;
  }
  for (let revision = 0; revision < revisions; revision += 1) {
    const count = ends[revision + 1] as number;
    if (count === 0) throw new CorruptPageError(`Revision ${first + revision} has no change`);
    ends[revision + 1] = (ends[revision] as number) + count;
    if (budget.spend()) yield;
  }
  const order = new Uint32Array(slots.length);
  for (let at = 0; at < slots.length; at += 1) {
    const slot = slots[at] as number;
    const revision = versions.modRevision(slot) - first;
    const place = (ends[revision] as number) + versions.sub(slot);
    if (place >= (ends[revision + 1] as number) || order[place] !== 0)
      throw new CorruptPageError(`Revision ${first + revision} lacks one of its changes`);
    order[place] = slot;
    if (budget.spend()) yield;
  }
  return order;
}
