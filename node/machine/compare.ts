import type { Compare, CompareResult, TxnOperation } from "../contract/operations.ts";
import { unreachable } from "../../common/assert.ts";
import type { Budget, Sliced } from "./budget.ts";
import { decidingVersions, type RowCompare } from "./compare-sweep.ts";
import { compareBytes, isOpenEnd, isSingleKey } from "./key-range.ts";
import { countRange, cursorOf } from "./range.ts";
import type { Store, View } from "./store.ts";
import { compareValue } from "./value-order.ts";

/** A txn scans this many ranges one by one, which is faster than a sweep and can stop at the first mismatch. */
const SCANS_MAX = 4;

/** Evaluates the compares of a txn and of its nested txns, with a bounded number of passes over the keys. */
export class Compares {
  readonly #txn: TxnOperation;
  #scans = 0;
  /** The results of sweeps, by target. */
  #swept: Map<string, Map<Compare, number[]>> | undefined;

  constructor(txn: TxnOperation) {
    this.#txn = txn;
  }

  *evaluate(store: Store, view: View, compare: Compare, budget: Budget): Sliced<boolean> {
    if (!scans(compare) || (this.#scans += 1) <= SCANS_MAX) return yield* evaluateCompare(store, view, compare, budget);
    let deciding = this.#swept?.get(compare.target);
    if (deciding === undefined) {
      const alike = [...new Set(comparesOf(this.#txn))].filter(scans).filter(({ target }) => target === compare.target);
      deciding = yield* decidingVersions(store, view, alike, budget);
      (this.#swept ??= new Map()).set(compare.target, deciding);
    }
    if (budget.spend()) yield;
    const [first = 0, ...others] = deciding.get(compare) ?? [];
    return [first, ...others].every((version) => holds(store, version, compare, budget));
  }
}

function scans(compare: Compare): compare is RowCompare {
  if (compare.target === "count" || isSingleKey(compare)) return false;
  return isOpenEnd(compare.rangeEnd) || compareBytes(compare.key, compare.rangeEnd) < 0;
}

function comparesOf({ compares, success, failure }: TxnOperation): Compare[] {
  return [...compares, ...[...success, ...failure].filter((each) => each.type === "txn").flatMap(comparesOf)];
}

/**
 * Evaluates a compare for its key, or for every existing key in its range. A missing key or empty range has 0 for every
 * number and no value, so a value compare always fails. Only `count` applies to the range as a whole.
 */
function* evaluateCompare(store: Store, view: View, compare: Compare, budget: Budget): Sliced<boolean> {
  if (compare.target === "count") {
    if (budget.spend()) yield;
    return ordered((yield* countRange(store, view, compare, budget)) - compare.operand, compare.result);
  }
  if (isSingleKey(compare)) {
    if (budget.spend()) yield;
    return holds(store, store.find(view, compare.key), compare, budget);
  }
  const cursor = cursorOf(store, view, compare);
  let isEmpty = true;
  for (let slot = cursor.next(); slot !== 0; slot = cursor.next()) {
    const version = store.versionOf(view, slot);
    if (version !== 0 && !holds(store, version, compare, budget)) return false;
    isEmpty &&= version === 0;
    if (budget.spend()) yield;
  }
  return !isEmpty || holds(store, 0, compare, budget);
}

function holds(store: Store, version: number, compare: RowCompare, budget: Budget): boolean {
  const { versions } = store;
  switch (compare.target) {
    case "value":
      return version !== 0 && ordered(compareValue(store, version, compare, budget), compare.result);
    case "lease": {
      const lease = version === 0 ? 0n : versions.lease(version);
      return ordered(lease < compare.operand ? -1 : Number(lease > compare.operand), compare.result);
    }
    case "version":
      return ordered((version === 0 ? 0 : versions.version(version)) - compare.operand, compare.result);
    case "create":
      return ordered((version === 0 ? 0 : versions.createRevision(version)) - compare.operand, compare.result);
    case "mod":
      return ordered((version === 0 ? 0 : versions.modRevision(version)) - compare.operand, compare.result);
    default:
      return unreachable(compare);
  }
}

function ordered(order: number, result: CompareResult): boolean {
  switch (result) {
    case "equal":
      return order === 0;
    case "greater":
      return order > 0;
    case "less":
      return order < 0;
    case "notEqual":
      return order !== 0;
    default:
      return unreachable(result);
  }
}
