import type { Leaf, LeafCursor } from "../tables/tree-node.ts";

/** The page numbers in one bucket, and the leaves visited in one step. */
const STEP = 1024;

/**
 * Yields the included leaves by ascending page number, and undefined after a step that has produced nothing yet. LevelDB
 * stores ascending rows once, but rewrites others several times. Buckets keep each sort short in a large store.
 */
export function* inPageOrder(cursor: LeafCursor, includes: (leaf: Leaf) => boolean): Generator<Leaf | undefined, void> {
  const buckets = new Map<number, Leaf[]>();
  for (let visited = 1; cursor.leaf !== undefined; cursor.advance(), visited += 1) {
    if (includes(cursor.leaf)) buckets.getOrInsert(Math.floor(cursor.leaf.page / STEP), []).push(cursor.leaf);
    if (visited % STEP === 0) yield;
  }
  for (const [, leaves] of [...buckets].sort(([a], [b]) => a - b)) yield* leaves.sort((a, b) => a.page - b.page);
}
