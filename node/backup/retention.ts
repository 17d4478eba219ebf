import { type Archive, contentsOf, type Stored } from "./archive.ts";
import { targetOfPartial } from "./file-location.ts";

/** What a write left that was cut off. Nobody writes for so long. */
const LEFTOVER_MS = 86_400_000;

/**
 * What nobody needs to restore the states since `sinceMs`. The last whole backup before it stays, and all behind that: it
 * leads to them.
 */
export function outdated({ snapshots, segments }: Archive, sinceMs: number): readonly Stored[] {
  const base = snapshots.findLast(({ timeMs }) => timeMs <= sinceMs);
  if (base === undefined) return [];
  return [
    // Also those of the same state: they may be unsealed, or need a former key.
    ...snapshots.slice(0, snapshots.indexOf(base)),
    ...segments.filter(({ index }) => index <= base.index),
  ];
}

/** Parts of files that are to be seen in directories alone. */
export function leftovers(names: readonly string[], now: number): readonly string[] {
  return names.filter((name) => {
    const target = targetOfPartial(name);
    const contents = target === undefined ? undefined : contentsOf(`/${target}`);
    return contents !== undefined && contents.timeMs < now - LEFTOVER_MS;
  });
}
