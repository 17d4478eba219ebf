/** Computes the expected results of queries naively, with `JSON.parse`. It shares no code with the product. */

export type Scalar = null | boolean | number | string;
export type Operators = Readonly<Record<string, Scalar | readonly Scalar[]>>;
export interface Filter {
  readonly [member: string]: Scalar | Operators | Filter | readonly Filter[];
}

export interface PlainRow {
  readonly key: string;
  readonly value: string;
  readonly contentType: string | undefined;
  readonly createRevision: number;
  readonly modRevision: number;
  readonly version: number;
}

/** An array with more elements than any path may visit. */
export const TOO_LONG = JSON.stringify(Array<number>(10_001).fill(0));

/** With unknown between false and true, "and" is the minimum and "or" the maximum. */
export const [NO, UNKNOWN, YES] = [0, 0.5, 1];

export function evaluate(filter: Filter, row: PlainRow): number {
  const results = Object.entries(filter).map(([name, test]) => {
    if (name === "not") return YES - evaluate(test as Filter, row);
    if (name === "and") return Math.min(YES, ...(test as Filter[]).map((each) => evaluate(each, row)));
    if (name === "or") return Math.max(NO, ...(test as Filter[]).map((each) => evaluate(each, row)));
    const { exists, ...operators }: Operators = isScalar(test) ? { eq: test } : (test as Operators);
    if (isSkipped(row, name)) return UNKNOWN;
    if (exists !== undefined) return Number(valuesAt(row, name).length > 0 === exists);
    const passesAll = (value: Scalar): boolean => Object.entries(operators).every((each) => passes(value, ...each));
    return Math.max(NO, ...scalarsAt(row, name).map((value) => Number(passesAll(value))));
  });
  return Math.min(YES, ...results);
}

export function scalarsAt(row: PlainRow, place: string): Scalar[] {
  return valuesAt(row, place).flat(Infinity).filter(isScalar);
}

export function isSkipped(row: PlainRow, place: string): boolean {
  return !(place in row) && row.value === TOO_LONG;
}

export function compare(a: Scalar, b: Scalar): number {
  if (typeof a === "string" && typeof b === "string") return Buffer.compare(Buffer.from(a), Buffer.from(b));
  const types = ["object", "boolean", "number", "string"];
  return typeof a === typeof b ? Number(a) - Number(b) : types.indexOf(typeof a) - types.indexOf(typeof b);
}

function passes(value: Scalar, operator: string, operand: Scalar | readonly Scalar[]): boolean {
  if (!isScalar(operand)) return operand.includes(value);
  if (typeof value !== typeof operand) return false;
  if (operator === "startsWith") return String(value).startsWith(String(operand));
  if (operator === "contains") return String(value).includes(String(operand));
  const order = compare(value, operand);
  return { eq: order === 0, gt: order > 0, gte: order >= 0, lt: order < 0, lte: order <= 0 }[operator] === true;
}

function valuesAt(row: PlainRow, place: string): unknown[] {
  if (place in row) return [row[place as keyof PlainRow]].filter((value) => value !== undefined);
  if (isSkipped(row, place)) return [];
  try {
    return descend(JSON.parse(row.value), place.split("/").slice(1));
  } catch {
    return [];
  }
}

function descend(value: unknown, steps: readonly string[]): unknown[] {
  const [step, ...rest] = steps;
  if (step === undefined) return [value];
  if (Array.isArray(value) && !/^\d+$/.test(step)) return value.flatMap((each) => descend(each, steps));
  const members = isScalar(value) ? [] : Object.entries(value as object);
  return members.flatMap(([name, member]) => (name === step ? descend(member, rest) : []));
}

function isScalar(value: unknown): value is Scalar {
  return value === null || typeof value !== "object";
}
