import { unexpected, unicodeOf } from "./checks.ts";
import { exactJson } from "./exact-json.ts";

/** A place in the JSON of a value, as a JSON Pointer (RFC 6901): `/spec/image`. The empty path is the whole value. */
export type Path = "" | `/${string}`;

/** Pass an integer beyond ±(2^53 − 1) as a bigint. */
export type Scalar = string | number | bigint | boolean | null;

/** All that are given must hold. Types are not converted: the string `"8080"` is not greater than 80. */
export interface Operators<T extends Scalar = Scalar> {
  readonly eq?: T;
  /** Equal to one of at most 100 values. */
  readonly in?: readonly T[];
  readonly gt?: Extract<T, string | number | bigint>;
  readonly gte?: Extract<T, string | number | bigint>;
  readonly lt?: Extract<T, string | number | bigint>;
  readonly lte?: Extract<T, string | number | bigint>;
  readonly startsWith?: Extract<T, string>;
  readonly contains?: Extract<T, string>;
  /** A regular expression in RE2 syntax. */
  readonly matches?: Extract<T, string>;
  readonly exists?: boolean;
}

/** A value to be equal to, or operators. */
export type WhereTest<T extends Scalar = Scalar> = T | Operators<T>;

/** Selects rows by their content: `{ "/env": "prod", "/port": { gte: 8000 } }`. A row fits when every member holds. */
export interface Where {
  /** A place in the value's JSON. If it has an array, one element has to pass. */
  readonly [path: `/${string}`]: WhereTest;
  /** The whole value, as JSON. */
  readonly ""?: WhereTest;
  readonly key?: WhereTest<string>;
  /** The whole value, as text. */
  readonly value?: WhereTest<string>;
  readonly contentType?: WhereTest<string>;
  readonly createRevision?: WhereTest<number>;
  readonly modRevision?: WhereTest<number>;
  readonly version?: WhereTest<number>;
  readonly and?: readonly Where[];
  readonly or?: readonly Where[];
  readonly not?: Where;
}

export interface WhereOption {
  /** Only rows that fit. A string is taken as the JSON text of a `Where`. */
  readonly where?: Where | string | undefined;
}

/**
 * The JSON text for a request; empty for undefined. The member judges the paths and operators in it.
 *
 * @throws ConcordError `CONCORD_INVALID_ARGUMENT` if the text would not say the same as `where`.
 */
export function whereText(where: unknown): string {
  if (where === undefined) return "";
  if (typeof where === "string" && where !== "") return unicodeOf("where", where);
  if (typeof where === "object" && where !== null && !Array.isArray(where))
    return exactJson("where", where, { safeNumbersOnly: true });
  throw unexpected("where", where, 'an object such as { "/state": "ready" }');
}

/** For writes of many rows. Elsewhere undefined means "not given"; here a filter that is missing by mistake would change them all. */
export function whereOfMany(options: WhereOption): string {
  if ("where" in options && options.where === undefined)
    throw unexpected("where", undefined, "a filter; omit it to select all keys");
  return whereText(options.where);
}
