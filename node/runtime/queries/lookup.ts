import type { KeyRange } from "../../contract/operations.ts";
import type { Sliced } from "../../machine/budget.ts";
import { compareBytes } from "../../machine/key-range.ts";
import { sortSlots } from "../../machine/tables/slot-sort.ts";
import { mergeWalks, type SlotWalk, type Span, spanOf } from "../../machine/tables/slot-walk.ts";
import type { Bound } from "../../query/where.ts";
import { entriesOfInterval, entriesOfScalar, isOneScalar, UNEVALUATED } from "./index-entries.ts";
import { CHANGE_UNITS, type LiveIndex } from "./live-index.ts";
import type { Reading } from "./reading.ts";
import type { Query } from "./requests.ts";

/** Largest distance between a query's revision and the state of an index, in either direction. */
const CHANGES_BETWEEN_MAX = 10_000;
/** A row that is found by an index costs about as much as this many in a scan. */
const ROWS_PER_ENTRY = 4;
/** The keys of an interval are sorted in memory before the first row is read. */
const SORTED_ENTRIES_MAX = 100_000;
const SEEK_UNITS = 3;

/** The indexes that a query may use. */
export interface IndexAccess {
  readonly indexes: readonly LiveIndex[];
  readonly mayRead: ((range: KeyRange) => boolean) | undefined;
}

/** Yields every candidate key once, in the order of the query's span. */
export interface Lookup {
  readonly index: string;
  /** Undefined if the user may not read the whole prefix of the index. */
  readonly entries: number | undefined;
  readonly next: SlotWalk;
}

/** A plan for serving a query from an index. */
interface Plan {
  readonly index: LiveIndex;
  readonly spans: readonly Span[];
  /** Whether each span covers one scalar, and thus yields only keys in the query's range, in order. */
  readonly isOrdered: boolean;
  readonly entries: number;
}

/**
 * Must be called in the same event loop iteration that opened the revision.
 *
 * @returns undefined if no index is cheaper than a scan
 */
export function* lookUp(
  reading: Reading,
  query: Query,
  revision: number,
  access: IndexAccess,
): Sliced<Lookup | undefined> {
  if (access.indexes.length === 0 || query.where.bounds.length === 0) return undefined;
  const { changes, revision: newest } = reading.machine;
  const position = revision === newest ? changes.end : changes.positionOf(revision + 1);
  const selection = spanOf(query.request);
  const isReadable = ({ span, range }: LiveIndex): boolean =>
    contains(selection, span) || access.mayRead?.(range) === true;
  const keys = reading.rows.count(query.span);
  let best: Plan | undefined;
  for (const index of access.indexes) {
    for (const bound of query.where.bounds) {
      if (bound.path !== index.definition.pointer.text || !contains(index.span, selection)) continue;
      // An interval has entries from the whole prefix, whose number would leak through the plan, cursor and timing.
      if (!bound.intervals.every(isOneScalar) && !isReadable(index)) continue;
      if (!(yield* catchUp(reading, index, position))) continue;
      const plan = planOf(index, bound, query.span);
      if (plan.entries < (best?.entries ?? Infinity) && beatsScan(plan, query, keys)) best = plan;
      if (reading.budget.spend(SEEK_UNITS * plan.spans.length)) yield;
    }
  }
  if (best === undefined) return undefined;
  const next = yield* candidates(reading, best, query.span, position);
  return { index: best.index.name, entries: isReadable(best.index) ? best.entries : undefined, next };
}

/** @returns whether the index reflects all changes before the position, and not too many after it */
function* catchUp(reading: Reading, index: LiveIndex, position: number): Sliced<boolean> {
  while (index.state === "ready" && Math.abs(position - index.position) <= CHANGES_BETWEEN_MAX && !reading.isLate) {
    if (index.position >= position) return true;
    index.follow(position, reading.budget);
    if (reading.budget.spend()) yield;
  }
  return false;
}

function planOf(index: LiveIndex, { intervals }: Bound, keys: Span): Plan {
  const isOrdered = intervals.every(isOneScalar);
  const spans = intervals.map((each) => (isOrdered ? entriesOfScalar(each.low, keys) : entriesOfInterval(each)));
  return { index, spans, isOrdered, entries: spans.reduce((sum, span) => sum + index.entries.count(span), 0) };
}

function beatsScan({ entries, isOrdered }: Plan, { isPaged, request }: Query, keys: number): boolean {
  if (entries * ROWS_PER_ENTRY > keys) return false;
  if (isOrdered) return true;
  // Every page sorts the interval again, and all pages together must not cost much more than one scan.
  const pages = isPaged && request.limit > 0 ? entries / request.limit : 1;
  return entries <= SORTED_ENTRIES_MAX && entries * pages <= keys * ROWS_PER_ENTRY;
}

/**
 * Merges the keys of the plan, those that the index could not evaluate, and those that changed after the query's
 * revision. The query's pin retains all these slots: each key had a row at that revision, or has changed since.
 */
function* candidates(reading: Reading, plan: Plan, keys: Span, position: number): Sliced<SlotWalk> {
  const { rows, budget } = reading;
  const { entries, position: end } = plan.index;
  reading.keep(entries.pin());
  const walks = plan.spans.map((span) => entries.walk(span));
  const ordered = [entries.walk(entriesOfScalar(UNEVALUATED, keys)), ...(plan.isOrdered ? walks : [])];
  const unordered = new Set<number>();
  for (const next of plan.isOrdered ? [] : walks) {
    for (let slot = next(); slot !== 0; slot = next()) {
      if (rows.isIn(keys, slot)) unordered.add(slot);
      if (budget.spend()) yield;
    }
  }
  for (let at = position; at < end; at += 1) {
    const change = rows.changeAt(at, keys);
    if (change !== undefined) unordered.add(change.slot);
    if (budget.spend(CHANGE_UNITS)) yield;
  }
  const sign = keys.descending ? -1 : 1;
  const order = (left: number, right: number): number => sign * rows.compareKeys(left, right);
  const sorted = [...unordered];
  yield* sortSlots(sorted, order, budget);
  const rest = sorted.values();
  return mergeWalks([...ordered, (): number => rest.next().value ?? 0], order);
}

function contains(outer: Span, inner: Span): boolean {
  if (compareBytes(outer.start, inner.start) > 0) return false;
  return outer.end === undefined || (inner.end !== undefined && compareBytes(inner.end, outer.end) <= 0);
}
