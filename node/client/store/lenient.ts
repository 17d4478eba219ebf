/**
 * Version 0.1.0 ignored unknown options and let JavaScript coerce values. The methods that it had still accept these
 * arguments, with a warning. Whatever is not converted here goes on unchanged to the strict checks in `checks.ts`.
 */
import { READ_LEVELS, SORT_ORDERS, SORT_TARGETS } from "../../contract/wire/types.ts";
import { integerText, isBytes, type Names, unknownName } from "./checks.ts";
import { alternatives } from "./option-names.ts";
import { convertedTo, warnOnce } from "./warnings.ts";

/** Returns a valid value unchanged, and undefined for one that is ignored. It is never called with undefined. */
export type Converter = (name: string, value: unknown) => unknown;
export type Converters = Readonly<Partial<Record<string, Converter>>>;

const NAME_DISPLAYED_MAX = 64;
/** Matches `where` and its misspellings, which no program for version 0.1.0 had a reason to pass. */
const LIKE_WHERE = /^w[her]{3,5}s?$/i;

export function ignored(name: string, expected: string): undefined {
  warnOnce(`${name} is not ${expected} and was ignored. Correct or remove it`);
  return undefined;
}

/** Converts a bigint, or a number in a string such as an environment variable. */
export function numeric(name: string, value: unknown): unknown {
  const isConvertible = typeof value === "bigint" || (typeof value === "string" && value.trim() !== "");
  return isConvertible && !Number.isNaN(Number(value)) ? convertedTo("a number", name, Number(value)) : value;
}

export function numberOrNothing(name: string, value: unknown): number | undefined {
  const number = numeric(name, value);
  if (typeof number === "number" && !Number.isNaN(number)) return number;
  if (value !== null) ignored(name, "a number");
  return undefined;
}

/** Rounds a number down, and clamps it to the safe integers from `minimum`. */
export function integerFrom(minimum: number, name: string, value: unknown): unknown {
  if (typeof value !== "number" || Number.isNaN(value)) return value;
  const integer = Math.min(Math.max(Math.floor(value), minimum), Number.MAX_SAFE_INTEGER);
  return integer === value ? value : convertedTo(integerText(minimum), name, integer);
}

/** Converts values that have a meaningful text form: a number, UTF-8 bytes, or an object with its own `toString`. */
export function textual(name: string, value: unknown): unknown {
  if (typeof value === "number" || typeof value === "bigint") return convertedTo("a string", name, String(value));
  if (typeof value !== "object" || value === null || Array.isArray(value)) return value;
  if (isBytes(value)) {
    const text = new TextDecoder("utf-8", { ignoreBOM: true }).decode(value);
    return text.includes("\ufffd") ? value : convertedTo("a string", name, text);
  }
  try {
    const text = (value as { toString(): string }).toString();
    return text.startsWith("[object ") ? value : convertedTo("a string", name, text);
  } catch {
    return value;
  }
}

/** Converts the name of a lock or an election to a string. */
export const queueName = (name: string): string => textual("name", name) as string;

export function choiceOf(choices: readonly string[]): Converter {
  return (name, value) =>
    value === null || choices.includes(value as string)
      ? (value ?? undefined)
      : ignored(name, `one of ${choices.join(", ")}`);
}

/** Converts a revision or a limit, for which 0 means none. */
export const bound: Converter = (name, value) => {
  const number = numeric(name, value);
  return Number.isInteger(number) ? integerFrom(0, name, number) : number;
};

const sortField = choiceOf(SORT_TARGETS);

/** The converters for options that mean the same in every method. */
export const CONVERTERS: Converters = {
  timeoutMs: numberOrNothing,
  consistency: choiceOf(READ_LEVELS),
  minRevision: (name, value) => integerFrom(0, name, numberOrNothing(name, value)),
  maxStalenessMs: (name, value) =>
    value === Infinity ? undefined : integerFrom(0, name, numberOrNothing(name, value)),
  sortBy: (name, value) => (typeof value === "string" && /^(\/|$)/.test(value) ? value : sortField(name, value)),
  sortOrder: choiceOf(SORT_ORDERS),
  // Libraries that look up a media type return null or false for an unknown one.
  contentType: (name, value) => (value === null || value === false ? ignored(name, "a string") : textual(name, value)),
};

/**
 * Returns the options that a method knows, converted where necessary, and warns about the others.
 *
 * @param what - the method, for messages
 * @throws ConcordError `CONCORD_INVALID_ARGUMENT` for a `where` that the method cannot apply.
 */
export function lenientOptions<T extends object>(
  what: string,
  options: T | null | undefined,
  names: Names<T>,
  converters: Converters = CONVERTERS,
): Partial<T> {
  if (options === undefined || options === null) return {};
  if (needsNoChange(options, names, converters)) return options;
  if (typeof options !== "object" || Array.isArray(options) || isBytes(options)) {
    ignored(`The last argument of ${what}`, `an object such as { ${Object.keys(names)[0] ?? ""}: … }`);
    return {};
  }
  const given = options as Readonly<Record<string, unknown>>;
  const convert = (name: string): unknown => {
    const [converter, value] = [converters[name], given[name]];
    return converter === undefined || value === undefined ? value : converter(name, value);
  };
  warnOfOthers(what, given, names);
  const known = Object.keys(names).filter((name) => name in given);
  return Object.fromEntries(known.map((name) => [name, convert(name)])) as Partial<T>;
}

/** Nearly every call passes this test, so it allocates nothing. */
function needsNoChange(options: object, names: Readonly<Record<string, unknown>>, converters: Converters): boolean {
  // A class instance can have options as inherited getters, which are not enumerable.
  if (Object.getPrototypeOf(options) !== Object.prototype) return false;
  for (const name in options) {
    if (names[name] !== true) return false;
    const value = (options as Readonly<Record<string, unknown>>)[name];
    const converter = converters[name];
    if (converter !== undefined && value !== undefined && converter(name, value) !== value) return false;
  }
  return true;
}

/**
 * Warns about the fields of an object that are not in `names`.
 *
 * @throws ConcordError `CONCORD_INVALID_ARGUMENT` for `where`: ignoring it would read or change keys that it excludes.
 */
export function warnOfOthers(what: string, given: object, names: Readonly<Record<string, true>>): void {
  for (const name of Object.keys(given)) {
    if (Object.hasOwn(names, name)) continue;
    const value = (given as Readonly<Record<string, unknown>>)[name];
    if (value === undefined) continue;
    if (LIKE_WHERE.test(name)) throw unknownName(what, name, value, names);
    const shortName = name.slice(0, NAME_DISPLAYED_MAX);
    warnOnce(`${what} does not accept "${shortName}", so it was ignored${alternatives(shortName, names)}`);
  }
}
