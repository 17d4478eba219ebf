import { ConcordError, type ErrorCode } from "../errors.ts";

const DISPLAYED_MAX = 30;
/** Locating an error in a longer text would block a member's event loop for too long. */
const SEARCHED_LENGTH_MAX = 256 * 1024;

/**
 * Parses JSON that a user wrote, with a helpful error message.
 *
 * @param name - describes the input in messages, such as `The file "txn.json"`
 * @param searchedMax - the maximum length of a text in which the error is located
 * @throws ConcordError with `code`, naming the line, the column and the offending text
 */
export function parseJson(text: string, name: string, code: ErrorCode, searchedMax = SEARCHED_LENGTH_MAX): unknown {
  try {
    return JSON.parse(text);
  } catch (cause) {
    if (text.trim() === "") throw new ConcordError(code, `${name} is empty, expected JSON`, { cause });
    if (text.length > searchedMax) throw new ConcordError(code, `${name} is not JSON`, { cause });
    const at = errorOffset(text);
    const before = text.slice(0, at).split(/\r\n|\n|\r/);
    const position = `line ${before.length}, column ${(before.at(-1)?.length ?? 0) + 1}`;
    throw new ConcordError(code, `${name} is not JSON in ${position}: ${describeError(text, at)}`, { cause });
  }
}

export function isJson(text: string): boolean {
  try {
    JSON.parse(text);
    return true;
  } catch {
    return false;
  }
}

/** Whether a text is a JSON object or array. A value such as `42` or `true` may be meant as plain text. */
export const isJsonDocument = (text: string): boolean => /^\s*[[{]/.test(text) && isJson(text);

/** Whether a content type is `application/json` or ends with `+json`. Parameters are ignored. */
export const isJsonType = (contentType = ""): boolean => /^[^;]*[/+]json\s*(;|$)/i.test(contentType);

function describeError(text: string, at: number): string {
  const rest = text.slice(at);
  if (rest === "") return "unexpected end of input";
  if (/^[\r\n]/.test(rest)) return "a string cannot contain a line break";
  const displayed = JSON.stringify((rest.split(/[\r\n]/, 1)[0] ?? "").slice(0, DISPLAYED_MAX));
  if (/^(\/\/|\/\*|#)/.test(rest)) return `${displayed} is a comment, which JSON does not allow`;
  if (/^[\]}]/.test(rest) && /,\s*$/.test(text.slice(0, at))) return `remove the trailing comma before ${displayed}`;
  if (rest.startsWith("'")) return `${displayed} uses single quotes, but JSON requires double quotes`;
  return `${displayed} was not expected`;
}

const SPACE = /[ \t\r\n]*/y;
const PART_OF_STRING = /[ !#-[\]-\uffff]+|\\["\\/bfnrt]|\\u[\da-fA-F]{4}/y;
const PARTIAL_ESCAPE = /\\(?:u[\da-fA-F]*)?/y;
const PARTIAL_NUMBER = /-?(?:0|[1-9]\d*)(?:(?:\.\d+)?[eE][+-]?\d*|\.\d*)?|-/y;
const PARTIAL_WORD = /t(?:r(?:ue?)?)?|f(?:a(?:l(?:se?)?)?)?|n(?:u(?:ll?)?)?/y;

/**
 * Returns the length of the longest prefix that could still become valid JSON. Engines word their errors differently,
 * and often omit the position.
 */
function errorOffset(text: string): number {
  let at = 0;
  const take = (pattern: RegExp): string => {
    pattern.lastIndex = at;
    const taken = pattern.exec(text)?.[0] ?? "";
    at += taken.length;
    return taken;
  };
  const sign = (expected: string): boolean => {
    take(SPACE);
    if (text[at] !== expected) return false;
    at += 1;
    return true;
  };
  const restOfString = (): boolean => {
    while (take(PART_OF_STRING) !== "");
    return take(PARTIAL_ESCAPE) === "" && text[at] === '"' && sign('"');
  };
  const scalar = (): boolean =>
    sign('"') ? restOfString() : /(?:\d|true|false|null)$/.test(take(PARTIAL_NUMBER) || take(PARTIAL_WORD));
  const closers: string[] = [];
  for (;;) {
    if (closers.at(-1) === "}" && !(sign('"') && restOfString() && sign(":"))) return at;
    const closer = sign("{") ? "}" : sign("[") ? "]" : undefined;
    if (closer === undefined && !scalar()) return at;
    if (closer !== undefined && !sign(closer)) closers.push(closer);
    else {
      while (sign(closers.at(-1) ?? "")) closers.pop();
      if (closers.length === 0 || !sign(",")) return at;
    }
  }
}
