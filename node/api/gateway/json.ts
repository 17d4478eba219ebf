import { invalidArgument } from "../../../common/errors.ts";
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
  const reader = new Reader(text, valuesMax);
  const value = reader.value(0);
  reader.end();
  return value;
}

/** Formats a value for an error message. */
export function format(value: JsonValue): string {
  if (value === null || typeof value === "boolean") return String(value);
  if (typeof value === "string") return `"${printable(value)}"`;
  if (value instanceof JsonNumber) return printable(value.text);
  return value instanceof JsonObject ? "an object" : "an array";
}

const SPACE = 0x20;
const WHITE_SPACE = /[ \t\n\r]*/y;
const NUMBER = /-?(?:0|[1-9][0-9]*)(?:\.[0-9]+)?(?:[eE][+-]?[0-9]+)?/y;
/** With the `u` flag a surrogate pair is one character, so only lone surrogates match. */
const LONE_SURROGATE = /\p{Surrogate}/u;
const LITERAL = /true|false|null/y;

class Reader {
  readonly #text: string;
  readonly #valuesMax: number;
  #at = 0;
  #values = 0;

  constructor(text: string, valuesMax: number) {
    this.#text = text;
    this.#valuesMax = valuesMax;
  }

  value(depth: number): JsonValue {
    this.#values += 1;
    if (this.#values > this.#valuesMax) throw tooManyFields(this.#valuesMax);
    this.#skipWhiteSpace();
    switch (this.#text[this.#at]) {
      case "{":
        return this.#object(deeper(depth));
      case "[":
        return this.#array(deeper(depth));
      case '"':
        return this.#string();
      default:
        return this.#scalar();
    }
  }

  /** Throws unless only white space remains. */
  end(): void {
    this.#skipWhiteSpace();
    if (this.#at < this.#text.length) throw this.#unexpected("the end of the input");
  }

  #object(depth: number): JsonObject {
    const members: [string, JsonValue][] = [];
    this.#at += 1;
    if (this.#takes("}")) return new JsonObject(members);
    do {
      this.#skipWhiteSpace();
      if (this.#text[this.#at] !== '"') throw this.#unexpected("a quoted field name");
      const name = this.#string();
      if (!this.#takes(":")) throw this.#unexpected("a colon");
      members.push([name, this.value(depth)]);
    } while (this.#takes(","));
    if (!this.#takes("}")) throw this.#unexpected("a comma or }");
    return new JsonObject(members);
  }

  #array(depth: number): JsonArray {
    const items: JsonValue[] = [];
    this.#at += 1;
    if (this.#takes("]")) return items;
    do items.push(this.value(depth));
    while (this.#takes(","));
    if (!this.#takes("]")) throw this.#unexpected("a comma or ]");
    return items;
  }

  /** Most input is long strings, so this only finds the closing quote and leaves the content to `JSON.parse`. */
  #string(): string {
    const from = this.#at;
    let to = from;
    do {
      to = this.#text.indexOf('"', to + 1);
      if (to < 0) throw invalidArgument("The body is not valid JSON: unterminated string");
    } while (this.#isEscaped(to, from));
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
    if (LONE_SURROGATE.test(text))
      throw invalidArgument(`The body contains an unpaired surrogate in the string at position ${from}`);
    return text;
  }

  #isEscaped(at: number, from: number): boolean {
    let backslashes = 0;
    while (at - backslashes - 1 > from && this.#text[at - backslashes - 1] === "\\") backslashes += 1;
    return backslashes % 2 === 1;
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

function deeper(depth: number): number {
  if (depth < JSON_NESTING_MAX) return depth + 1;
  throw invalidArgument(`The body is nested too deeply; the limit is ${JSON_NESTING_MAX} levels`);
}
