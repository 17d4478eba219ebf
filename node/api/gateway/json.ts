import { invalidArgument } from "../../../common/errors.ts";
import { closingQuote, wellFormed } from "../../../common/text/json-scanner.ts";
import { FIELDS_LEAST, tooManyFields } from "../../contract/load-limits.ts";
import { printable } from "../http/exchange.ts";

/**
 * Lossless JSON. Numbers keep their digits, which a double would lose beyond 2^53. Object members stay a list, so that
 * duplicates can be detected and `__proto__` has no special meaning.
 */
export type JsonValue = null | boolean | string | JsonNumber | JsonArray | JsonObject;

export class JsonNumber {
  readonly text: string;

  constructor(text: string) {
    this.text = text;
  }
}

export type JsonArray = readonly JsonValue[];

export class JsonObject {
  readonly members: readonly (readonly [name: string, value: JsonValue])[];

  constructor(members: readonly (readonly [name: string, value: JsonValue])[]) {
    this.members = members;
  }
}

/** Maximum nesting depth. The etcd API accepts 32 levels of txns, and each takes three levels of JSON. */
export const JSON_NESTING_MAX = 128;

/**
 * @throws ConcordError `CONCORD_INVALID_ARGUMENT` for a text that is not one JSON value, and
 *   `CONCORD_REQUEST_TOO_LARGE` for one with more than `valuesMax` values
 */
export function parseJson(text: string, valuesMax = FIELDS_LEAST): JsonValue {
  return allSteps(parseJsonInSteps(text, valuesMax));
}

/** Like `parseJson`, but yields every few milliseconds. */
export function parseJsonInSteps(text: string, valuesMax = FIELDS_LEAST): Generator<undefined, JsonValue, undefined> {
  return new Reader(text).document(valuesMax);
}

/** Runs a generator to completion without pausing, and returns its result. */
export function allSteps<T>(steps: Generator<undefined, T, undefined>): T {
  for (;;) {
    const step = steps.next();
    if (step.done === true) return step.value;
  }
}

/** Formats a value for an error message. */
export function format(value: JsonValue): string {
  if (value === null || typeof value === "boolean") return String(value);
  if (typeof value === "string") return `"${printable(value)}"`;
  if (value instanceof JsonNumber) return printable(value.text);
  return value instanceof JsonObject ? "an object" : "an array";
}

/** Reading this many values takes a few milliseconds. */
export const STEP_VALUES = 8192;
const SPACE = 0x20;
const WHITE_SPACE = /[ \t\n\r]*/y;
const NUMBER = /-?(?:0|[1-9][0-9]*)(?:\.[0-9]+)?(?:[eE][+-]?[0-9]+)?/y;
const LITERAL = /true|false|null/y;

/** A short string of printable ASCII characters without escapes needs no decoding. */
const PLAIN_STRING = /"[ !#-[\]-~]{0,64}"/y;

/** An object or array whose end has not been read yet. */
interface Open {
  /** The index of its first member or item in the reader's shared `#members` or `#items` list. */
  readonly from: number;
  /** The name of the member that is being read. An array has none. */
  name: string | undefined;
}

class Reader {
  readonly #text: string;
  readonly #open: Open[] = [];
  /** All open containers share these lists, so that each gets an array without spare capacity when it ends. */
  readonly #members: [string, JsonValue][] = [];
  readonly #items: JsonValue[] = [];
  #at = 0;

  constructor(text: string) {
    this.#text = text;
  }

  *document(valuesMax: number): Generator<undefined, JsonValue, undefined> {
    for (let values = 1; values <= valuesMax; values += 1) {
      if (values % STEP_VALUES === 0) yield;
      let value = this.#begin();
      for (let parent = this.#open.at(-1); value !== undefined && parent !== undefined; parent = this.#open.at(-1))
        value = this.#append(parent, value);
      if (value === undefined) continue;
      this.#skipWhiteSpace();
      if (this.#at < this.#text.length) throw this.#unexpected("the end of the input");
      return value;
    }
    throw tooManyFields(valuesMax);
  }

  /** Reads a value, or opens a container that is not empty and returns undefined. */
  #begin(): JsonValue | undefined {
    this.#skipWhiteSpace();
    const first = this.#text[this.#at];
    if (first === '"') return this.#string();
    if (first !== "{" && first !== "[") return this.#scalar();
    if (this.#open.length === JSON_NESTING_MAX)
      throw invalidArgument(`The body is nested too deeply; the limit is ${JSON_NESTING_MAX} levels`);
    this.#at += 1;
    if (first === "[") {
      if (this.#takes("]")) return [];
      this.#open.push({ from: this.#items.length, name: undefined });
    } else {
      if (this.#takes("}")) return new JsonObject([]);
      this.#open.push({ from: this.#members.length, name: this.#name() });
    }
    return undefined;
  }

  /** Adds a value to its container, and returns the container if it ends there. */
  #append(parent: Open, value: JsonValue): JsonValue | undefined {
    const { name, from } = parent;
    if (name === undefined) this.#items.push(value);
    else this.#members.push([name, value]);
    if (this.#takes(",")) {
      if (name !== undefined) parent.name = this.#name();
      return undefined;
    }
    const closing = name === undefined ? "]" : "}";
    if (!this.#takes(closing)) throw this.#unexpected(`a comma or ${closing}`);
    this.#open.pop();
    return name === undefined ? this.#items.splice(from) : new JsonObject(this.#members.splice(from));
  }

  #name(): string {
    this.#skipWhiteSpace();
    if (this.#text[this.#at] !== '"') throw this.#unexpected("a quoted field name");
    const name = this.#string();
    if (!this.#takes(":")) throw this.#unexpected("a colon");
    return name;
  }

  /** Most input is long strings, so this only finds the closing quote and leaves the content to `JSON.parse`. */
  #string(): string {
    const from = this.#at;
    PLAIN_STRING.lastIndex = from;
    if (PLAIN_STRING.test(this.#text)) {
      this.#at = PLAIN_STRING.lastIndex;
      return this.#text.slice(from + 1, this.#at - 1);
    }
    const to = closingQuote(this.#text, from + 1);
    if (to === this.#text.length) throw invalidArgument("The body is not valid JSON: unterminated string");
    this.#at = to + 1;
    const literal = this.#text.slice(from, this.#at);
    let text: string;
    try {
      text = JSON.parse(literal) as string;
    } catch {
      throw invalidArgument(
        `The body is not valid JSON: the string at position ${from} contains an invalid character or escape`,
      );
    }
    return wellFormed(text, from);
  }

  #scalar(): JsonValue {
    const number = this.#match(NUMBER);
    if (number !== undefined) return new JsonNumber(number);
    const literal = this.#match(LITERAL);
    if (literal === undefined) throw this.#unexpected("a value");
    return literal === "null" ? null : literal === "true";
  }

  #match(pattern: RegExp): string | undefined {
    pattern.lastIndex = this.#at;
    const found = pattern.exec(this.#text)?.[0];
    this.#at += found?.length ?? 0;
    return found;
  }

  #takes(character: string): boolean {
    this.#skipWhiteSpace();
    if (this.#text[this.#at] !== character) return false;
    this.#at += 1;
    return true;
  }

  #skipWhiteSpace(): void {
    // Programs rarely send white space, and this runs before every bracket and comma.
    if (this.#text.charCodeAt(this.#at) <= SPACE) this.#match(WHITE_SPACE);
  }

  #unexpected(expected: string): Error {
    const found = this.#text[this.#at];
    const what = found === undefined ? "end of input" : `"${printable(found)}"`;
    return invalidArgument(
      `The body is not valid JSON: unexpected ${what} at position ${this.#at}, expected ${expected}`,
    );
  }
}
