/** Flat lists of names and values, as in `.env` and `.properties` files. */
import { ConcordError } from "../../common/errors.ts";
import { textOf } from "../../common/text/utf8.ts";
import { encodeText, type Input, type Locate, warningFor } from "./entry.ts";

export interface Assignment {
  readonly name: string;
  readonly value: string;
  readonly at: number;
}

/** The last assignment to a name wins, as in the programs that read these files. */
export function configOf(assignments: readonly Assignment[], locate: Locate, warnings: readonly string[]): Input {
  const last = new Map(assignments.map((each) => [each.name, each]));
  const repeated = new Set(assignments.filter((each) => last.get(each.name) !== each).map(({ name }) => name));
  const entries = Array.from(last.values(), ({ name, value, at }) => ({
    key: encodeText(name, at, locate),
    value: encodeText(value, at, locate),
    at,
  }));
  const repeats = warningFor([...repeated], (keys) => `The file sets ${keys} more than once. The last value is used`);
  return { kind: "config", entries, locate, warnings: [...warnings, ...repeats] };
}

export function hasRepeats({ entries }: Input): boolean {
  return new Set(entries.map(({ key }) => textOf(key))).size < entries.length;
}

/** Tries one of several ways to read a file. */
export function unlessRejected<T>(read: () => T): T | undefined {
  try {
    return read();
  } catch (error) {
    if (ConcordError.is(error)) return undefined;
    throw error;
  }
}
