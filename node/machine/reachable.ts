import type { Store } from "./store.ts";
import type { VersionTable } from "./tables/versions.ts";
import type { RevisionBounds } from "./txn.ts";

/**
 * Starts a walk over the versions of a key that some reader or watch from `compactRevision` to `revision` can see,
 * newest first. Tombstones are among them, at the compacted revision too: a watch that begins there receives them. The
 * result is independent of sweep progress. While the history is pinned, the walk may pause at any version.
 *
 * @returns 0 if there is none
 */
export function newestReachable({ keys, versions }: Store, slot: number, bounds: RevisionBounds): number {
  return ifRetained(versions, versions.newestAt(keys.head(slot), bounds.revision), bounds);
}

/** The next version of that walk, or 0 at its end. */
export function olderReachable({ versions }: Store, version: number, bounds: RevisionBounds): number {
  if (versions.modRevision(version) <= bounds.compactRevision) return 0;
  return ifRetained(versions, versions.previous(version), bounds);
}

/** At most `countMax` versions of that walk, from `newest` on. */
export function reachableFrom(store: Store, newest: number, bounds: RevisionBounds, countMax = Infinity): number[] {
  const found: number[] = [];
  for (let at = newest; at !== 0 && found.length < countMax; at = olderReachable(store, at, bounds)) found.push(at);
  return found;
}

function ifRetained(versions: VersionTable, version: number, { compactRevision }: RevisionBounds): number {
  return version !== 0 && versions.isTombstone(version) && versions.modRevision(version) < compactRevision
    ? 0
    : version;
}
