import type { Budget, Sliced } from "../budget.ts";
import { CorruptPageError } from "./page-bytes.ts";
import type { RevisionBounds } from "../txn.ts";
import type { VersionTable } from "../tables/versions.ts";

/**
 * Sorts the changes from `compactRevision` on by revision and sub-revision, and checks that none is missing. Every
 * revision has at least one change and sub-revisions count from 0, so a counting sort suffices.
 */
export function* sortChanges(
  versions: VersionTable,
  slots: Uint32Array,
  bounds: RevisionBounds,
  budget: Budget,
): Sliced<Uint32Array> {
  // Changes at the compacted revision itself are kept.
  const first = Math.max(bounds.compactRevision, 2);
  // With more revisions than changes, one of the first `slots.length + 1` is empty, so no more need counting.
  const revisions = Math.min(bounds.revision - first + 1, slots.length + 1);
  const ends = new Uint32Array(revisions + 1);
  // Use indexed loops, because an iterator would allocate an object per element.
  for (let at = 0; at < slots.length; at += 1) {
    const revision = versions.modRevision(slots[at] as number) - first;
    if (revision < revisions) ends[revision + 1] = (ends[revision + 1] as number) + 1;
    if (budget.spend()) yield;
  }
  for (let revision = 0; revision < revisions; revision += 1) {
    const count = ends[revision + 1] as number;
    if (count === 0) throw new CorruptPageError(`Revision ${first + revision} has no changes`);
    ends[revision + 1] = (ends[revision] as number) + count;
    if (budget.spend()) yield;
  }
  const order = new Uint32Array(slots.length);
  for (let at = 0; at < slots.length; at += 1) {
    const slot = slots[at] as number;
    const revision = versions.modRevision(slot) - first;
    const position = (ends[revision] as number) + versions.sub(slot);
    if (position >= (ends[revision + 1] as number) || order[position] !== 0)
      throw new CorruptPageError(`Revision ${first + revision} is missing a change`);
    order[position] = slot;
    if (budget.spend()) yield;
  }
  return order;
}
