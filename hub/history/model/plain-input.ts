import { ConcordError, invalidArgument } from "../../../common/errors.ts";
import { utf8Length } from "../../../common/text/utf8.ts";
import { CLIENT_LIMITS } from "./client-limits.ts";

// The checks of input that need no schema. They run in browsers too.

/**
 * The parts of requests that the API has decoded. They are plain JSON within the limits of size and nesting, and no
 * other code has them, so validation need not copy them.
 */
export const DECODED = new WeakSet<object>();

export const tooLarge = (message: string): ConcordError => new ConcordError("CONCORD_REQUEST_TOO_LARGE", message);

/** Checks the name of a person, conversation or role, or an id. */
export function checkedName(what: string, name: unknown): string {
  if (typeof name !== "string" || name === "")
    throw invalidArgument(`${what} is ${name === "" ? "empty" : typeof name}, expected a non-empty string`);
  if (name.length > CLIENT_LIMITS.nameBytes / 3 && utf8Length(name) > CLIENT_LIMITS.nameBytes)
    throw invalidArgument(`${what} has ${utf8Length(name)} bytes, expected at most ${CLIENT_LIMITS.nameBytes}`);
  if (/[\p{Cc}\p{Cs}]/u.test(name))
    throw invalidArgument(`${what} contains a control character or half a surrogate pair, expected printable text`);
  return name;
}

const ORDINARY_FIELD = { enumerable: true, writable: true, configurable: true } as const;

/** Copies the values of one request as `JSON.stringify` would, but rejects whatever that would change silently. */
export class JsonCopier {
  readonly #bytesOf: (text: string) => number;
  #bytes = 0;
  #path: (string | number)[] = [];

  /** Creates a copier that measures text with `bytesOf`. The default is a lower bound, which is enough for a client. */
  constructor(bytesOf = (text: string): number => text.length) {
    this.#bytesOf = bytesOf;
  }

  copy(what: string, value: unknown): unknown {
    this.#path = [what];
    return this.#value(value);
  }

  #value(value: unknown): unknown {
    if (typeof value === "object" && value !== null && DECODED.has(value)) return value;
    this.#bytes += 2 + (typeof value === "string" ? this.#bytesOf(value) : 0);
    if (this.#bytes > CLIENT_LIMITS.requestBytes)
      throw tooLarge(`The request has more than ${CLIENT_LIMITS.requestBytes} bytes. Split it`);
    if (typeof value === "string" && !value.isWellFormed())
      throw this.#invalidArgument(
        "contains half a surrogate pair. Split text between characters, or use toWellFormed()",
      );
    if (value === null || typeof value === "string" || typeof value === "boolean" || Number.isFinite(value))
      return value;
    if (this.#path.length > CLIENT_LIMITS.jsonDepth)
      throw this.#invalidArgument(`is nested more than ${CLIENT_LIMITS.jsonDepth} levels`);
    if (Array.isArray(value)) return [...(value as unknown[])].map((item, at) => this.#part(at, item));
    if (value instanceof URL || (value instanceof Date && !Number.isNaN(value.getTime()))) return value.toJSON();
    const kind = typeof value === "number" ? value : Object.prototype.toString.call(value).slice("[object ".length, -1);
    if (kind !== "Object") throw this.#invalidArgument(`is ${kind}, which JSON cannot represent. Convert it first`);
    const { toJSON } = value as { readonly toJSON?: unknown };
    if (typeof toJSON === "function") return this.#part("toJSON()", toJSON.call(value));
    const copy: Record<string, unknown> = {};
    for (const key of Object.keys(value as object)) {
      const field = (value as Record<string, unknown>)[key];
      if (field === undefined) continue;
      this.#value(key);
      const part = this.#part(key, field);
      // Assigning to `__proto__` would change the prototype instead of adding a field.
      if (key === "__proto__") Object.defineProperty(copy, key, { value: part, ...ORDINARY_FIELD });
      else copy[key] = part;
    }
    return copy;
  }

  #part(step: string | number, value: unknown): unknown {
    this.#path.push(step);
    const copy = this.#value(value);
    this.#path.pop();
    return copy;
  }

  #invalidArgument(problem: string): ConcordError {
    const location = this.#path.map((step) => (typeof step === "number" ? `[${step}]` : `.${step}`)).join("");
    return invalidArgument(`${location.slice(1, 200)} ${problem}`);
  }
}
