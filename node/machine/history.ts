import type { HistoryOperation, KeyValue } from "../contract/operations.ts";
import type { Budget, Sliced } from "./budget.ts";
import type { HistoryReply } from "./commands.ts";
import { rowBytes } from "./reply-meter.ts";
import type { Store, View } from "./store.ts";
import { findKey } from "./tables/tree-node.ts";

/**
 * Reads a key's versions, newest first: all since `compactRevision`, plus the row as of that revision. Older unswept
 * versions are omitted, so that members respond identically regardless of their sweep progress.
 */
export function* readHistory(
  store: Store,
  view: View,
  compactRevision: number,
  operation: HistoryOperation,
  budget: Budget,
): Sliced<HistoryReply> {
  const { versions } = store;
  const slot = findKey(view.root, store.keys, operation.key);
  const newest = operation.toRevision > 0 ? operation.toRevision : view.revision;
  const limit = operation.limit > 0 ? operation.limit : Infinity;
  const rows: KeyValue[] = [];
  for (let at = slot === 0 ? 0 : store.keys.head(slot); at !== 0; at = versions.previous(at)) {
    const revision = versions.modRevision(at);
    // A tombstone this old may already be swept, and is equivalent to no row.
    const isVisible = revision >= compactRevision || !versions.isTombstone(at);
    if (revision < operation.fromRevision || !isVisible) break;
    if (revision <= newest) {
      if (rows.length === limit) return { type: "history", rows, more: true };
      if (!budget.reply.add(rowBytes(store, at, view.valueBytesMax))) break;
      rows.push(store.rowIn(view, at, false));
      if (budget.spendBytes(versions.valueLength(at))) yield;
    }
    if (revision <= compactRevision) break;
    if (budget.spend()) yield;
  }
  return { type: "history", rows, more: false };
}
