import { type Condition, Evaluation, type MatchResult } from "./condition.ts";
import { EVERYTHING, type Interval, isWithin, only } from "./order.ts";
import type { Subject } from "./subject.ts";
import { parseCondition } from "./where-parser.ts";

export { Subject } from "./subject.ts";

/** Selects rows by their content. docs/develop/queries.md describes the language. */
export interface Where {
  readonly text: string;
  /** Constraints that an index may use. A path can have several, which different array elements may satisfy. */
  readonly bounds: readonly Bound[];
  /** Returns undefined if the row cannot be evaluated. It then counts as `unread`. */
  test(subject: Subject): MatchResult;
}

/** `test` is false for a row unless one of its scalars at the path is in an interval, or they are incomplete. */
export interface Bound {
  readonly path: string;
  /** In order. None is empty, and no two overlap. */
  readonly intervals: readonly Interval[];
}

const ALL_ROWS: Where = { text: "", bounds: [], test: () => true };

/**
 * @param text - JSON, or empty for all rows
 * @throws ConcordError `CONCORD_INVALID_ARGUMENT`, with the location in the JSON.
 */
export function parseWhere(text: string): Where {
  if (text === "") return ALL_ROWS;
  const condition = parseCondition(text);
  return { text, bounds: boundsOf(condition), test: (subject) => new Evaluation(subject).of(condition) };
}

function boundsOf(condition: Condition): Bound[] {
  if (condition.type === "and") return condition.of.flatMap(boundsOf);
  if (condition.type !== "comparison" || typeof condition.field === "string") return [];
  const { interval, among } = condition;
  const path = condition.field.text;
  if (among !== undefined) {
    const values = [...among].filter((each) => isWithin(each, interval));
    return [{ path, intervals: values.sort().map(only) }];
  }
  return interval === EVERYTHING ? [] : [{ path, intervals: interval.low < interval.high ? [interval] : [] }];
}
