import type { Bytes } from "../contract/operations.ts";
import type { Budget, Sliced } from "./budget.ts";
import type { Reply } from "./commands.ts";
import type { Store } from "./store.ts";
import { findKey } from "./tables/tree-node.ts";

/** A row that the leader found to be expired. */
export interface EndedRow {
  readonly key: Bytes;
  /** Expiry deadline in ms of cluster time. */
  readonly endMs: number;
}

/**
 * Deletes, in one revision, the rows whose deadline is unchanged and has been reached by the entry's stamp. A row that
 * was touched or rewritten in the meantime is kept.
 */
export function* expireRows(store: Store, rows: readonly EndedRow[], budget: Budget): Sliced<Reply> {
  let deleted = 0;
  store.begin();
  for (const { key, endMs } of rows) {
    const slot = findKey(store.tree.root, store.keys, key);
    if (slot !== 0 && endMs !== 0 && endMs <= store.nowMs && store.ends.working(slot) === endMs)
      deleted += Number(store.remove(key) !== 0);
    if (budget.spend()) yield;
  }
  store.commit();
  return { type: "delete", deleted, previous: [] };
}

/** Returns up to `count` rows that have expired by `nowMs`, earliest first. */
export function endedRows({ ends, keys }: Store, nowMs: number, count: number): EndedRow[] {
  return ends.due(nowMs, count).map((slot) => ({ key: keys.read(slot), endMs: ends.get(slot) }));
}
