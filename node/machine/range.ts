import type { Bytes, KeyRange, KeyValue, RangeOperation } from "../contract/operations.ts";
import type { Budget, Sliced } from "./budget.ts";
import type { RangeReply } from "./commands.ts";
import { EMPTY, isOpenEnd, isSingleKey } from "./key-range.ts";
import { rowBytes } from "./reply-meter.ts";
import { firstSlots, sortSlots } from "./tables/slot-sort.ts";
import type { Store, View } from "./store.ts";
import { countBetween, KeyCursor } from "./tables/tree-node.ts";
import { ValueOrder } from "./value-order.ts";

/** Reads a range from a view, or defers it if it is a long one in a write. The root must not change meanwhile. */
export function* readRange(store: Store, view: View, operation: RangeOperation, budget: Budget): Sliced<RangeReply> {
  if (budget.reply.skipsRows) return { type: "range", rows: [], count: 0, more: false };
  if (isSingleKey(operation)) return readSingle(store, view, operation, budget);
  const { deferred } = budget;
  if (deferred?.takes(operation) === true) return deferred.add(store, view, operation);
  if (operation.countOnly) {
    const count = yield* countRange(store, view, operation, budget);
    return { type: "range", rows: [], count, more: false };
  }
  // One key beyond the limit is enough to set `more`.
  const requested = collectsAllKeys(operation) || operation.limit <= 0 ? Infinity : operation.limit + 1;
  const found = yield* collectRange(store, view, operation, requested, budget);
  deferred?.countSkipped(found.skipped);
  let { versions } = found;
  if (budget.reply.isIncomplete) return { type: "range", rows: [], count: found.count, more: false };
  if (hasFilters(operation)) versions = versions.filter((version) => passes(store, version, operation));
  if (!isInKeyOrder(operation)) {
    const isLong = operation.sortTarget === "value" && versions.some((version) => store.versions.isCompressed(version));
    const compare = comparison(store, operation, budget);
    if (operation.limit > 0) versions = yield* firstSlots(versions, operation.limit + 1, compare, budget, isLong);
    else yield* sortSlots(versions, compare, budget, isLong);
  }
  const more = operation.limit > 0 && versions.length > operation.limit;
  if (more) versions.length = operation.limit;
  const rows: KeyValue[] = [];
  for (const version of versions) {
    if (!mayReturn(store, view, version, operation, budget)) break;
    rows.push(store.rowIn(view, version, operation.keysOnly));
    if (budget.spendBytes(store.versions.valueLength(version))) yield;
  }
  return { type: "range", rows, count: found.count, more };
}

/** Reads a single-key range. */
export function readSingle(store: Store, view: View, operation: RangeOperation, budget: Budget): RangeReply {
  const version = store.find(view, operation.key);
  if (version === 0) return { type: "range", rows: [], count: 0, more: false };
  const isReturned =
    !operation.countOnly && passes(store, version, operation) && mayReturn(store, view, version, operation, budget);
  return {
    type: "range",
    rows: isReturned ? [store.rowIn(view, version, operation.keysOnly)] : [],
    count: 1,
    more: false,
  };
}

function mayReturn(store: Store, view: View, version: number, { keysOnly }: RangeOperation, budget: Budget): boolean {
  return budget.reply.add(rowBytes(store, version, keysOnly ? 0 : view.valueBytesMax));
}

/** Versions that the view shows in the range, in key order. */
export function* rangeVersions(store: Store, view: View, range: KeyRange, budget: Budget): Sliced<number[]> {
  if (isSingleKey(range)) {
    const version = store.find(view, range.key);
    return version === 0 ? [] : [version];
  }
  return (yield* collectRange(store, view, range, Infinity, budget)).versions;
}

/** Returns up to `requested` versions in key order, the total count, and the number of deleted keys skipped. */
function* collectRange(
  store: Store,
  view: View,
  range: KeyRange,
  requested: number,
  budget: Budget,
): Sliced<{ versions: number[]; count: number; skipped: number }> {
  const cursor = cursorOf(store, view, range);
  const versions: number[] = [];
  let count = 0;
  let skipped = 0;
  for (let slot = cursor.next(); slot !== 0; slot = cursor.next()) {
    const version = store.versionOf(view, slot);
    if (version !== 0) {
      count += 1;
      // A write needs all versions regardless of the meter, so only a read's driver acts on it here.
      if (versions.length < requested) {
        versions.push(version);
        budget.reply.collected(versions.length);
      } else if (view.counted) return { versions, count: countLive(store, view, range), skipped };
    } else skipped += 1;
    if (budget.spend()) yield;
  }
  return { versions, count, skipped };
}

/** How many keys the view shows in the range. */
export function* countRange(store: Store, view: View, range: KeyRange, budget: Budget): Sliced<number> {
  if (isSingleKey(range)) return Number(store.find(view, range.key) !== 0);
  if (view.counted) return countLive(store, view, range);
  return (yield* collectRange(store, view, range, 0, budget)).count;
}

export function countLive(store: Store, view: View, range: KeyRange): number {
  const isLive = (slot: number): boolean => store.versionOf(view, slot) !== 0;
  return countBetween(view.root, store.keys, { start: range.key, end: endOf(range) }, isLive);
}

/** Walks the key slots of a range that is not a single key. */
export function cursorOf(store: Store, view: View, range: KeyRange): KeyCursor {
  return new KeyCursor(view.root, store.keys, range.key, endOf(range));
}

function endOf(range: KeyRange): Bytes | undefined {
  return isOpenEnd(range.rangeEnd) ? undefined : range.rangeEnd;
}

/** Whether a range visits each of its keys. Counts exist only for the newest revision. */
export function scansAllKeys(operation: RangeOperation): boolean {
  if (operation.revision > 0) return true;
  return !operation.countOnly && (operation.limit <= 0 || collectsAllKeys(operation));
}

/** Sorting and filtering need the entire range. */
export function collectsAllKeys(operation: RangeOperation): boolean {
  return !isInKeyOrder(operation) || hasFilters(operation);
}

function isInKeyOrder({ sortTarget, sortOrder }: RangeOperation): boolean {
  return sortTarget === "key" && sortOrder !== "descend";
}

function hasFilters(operation: RangeOperation): boolean {
  return (
    operation.minModRevision !== 0 ||
    operation.maxModRevision !== 0 ||
    operation.minCreateRevision !== 0 ||
    operation.maxCreateRevision !== 0
  );
}

function passes({ versions }: Store, version: number, operation: RangeOperation): boolean {
  if (!hasFilters(operation)) return true;
  const mod = versions.modRevision(version);
  const create = versions.createRevision(version);
  return (
    (operation.minModRevision === 0 || mod >= operation.minModRevision) &&
    (operation.maxModRevision === 0 || mod <= operation.maxModRevision) &&
    (operation.minCreateRevision === 0 || create >= operation.minCreateRevision) &&
    (operation.maxCreateRevision === 0 || create <= operation.maxCreateRevision)
  );
}

/** A non-key sort target without an order sorts ascending. Ties stay in key order in both directions. */
function comparison(store: Store, operation: RangeOperation, budget: Budget): (left: number, right: number) => number {
  const sign = operation.sortOrder === "descend" ? -1 : 1;
  const { versions, keys } = store;
  switch (operation.sortTarget) {
    case "key":
      return (left, right) => sign * keys.compareSlots(versions.key(left), versions.key(right));
    case "version":
      return (left, right) => sign * (versions.version(left) - versions.version(right));
    case "create":
      return (left, right) => sign * (versions.createRevision(left) - versions.createRevision(right));
    case "mod":
      return (left, right) => sign * (versions.modRevision(left) - versions.modRevision(right));
    case "value": {
      const values = new ValueOrder(store, budget);
      return (left, right) => sign * values.compare(left, right);
    }
  }
}

/** Builds a single-key range with default options. */
export function singleKeyRange(key: Bytes, revision: number): RangeOperation {
  return {
    type: "range",
    key,
    rangeEnd: EMPTY,
    limit: 0,
    revision,
    sortTarget: "key",
    sortOrder: "none",
    keysOnly: false,
    countOnly: false,
    minModRevision: 0,
    maxModRevision: 0,
    minCreateRevision: 0,
    maxCreateRevision: 0,
  };
}
