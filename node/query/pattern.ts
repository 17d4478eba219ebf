import { createRequire } from "node:module";
import type * as re2js from "re2js";

/**
 * Limit on the total `sizeOf` all patterns in a `where`. Matching takes linear time, but compiling cannot be
 * interrupted, and 250 characters can describe a program that takes 300 ms to compile.
 */
export const PATTERN_SIZE_MAX = 1000;
/** A class such as `\pL` has hundreds of ranges. */
const UNICODE_CLASS_SIZE = 25;
/** To ignore case, the compiler visits every code point of a range. */
const FOLDED_PER_SIZE = 64;

const PART = new RegExp(
  [
    /\\Q[^]*?(?:\\E|$)/, // quoted text
    /\\[pPx]\{[^}]*\}|\\[pP]?[^]/, // an escape
    /\[\^?\]?(?:\[:\^?[a-z]+:\]|\\[^]|[^\]\\])*\]?/, // a class
    /\(\?[a-zA-Z-]*\)/, // flags
    /\{(\d+)(?:,(\d*))?\}/, // a repetition
    /[^]/,
  ]
    .map(({ source }) => source)
    .join("|"),
  "gu",
);

/** A regular expression in RE2 syntax. A user's pattern never reaches `RegExp`, which can take exponential time. */
export interface Pattern {
  /** A search takes at most this many steps per character. */
  readonly instructions: number;
  test(text: string): boolean;
}

/** @returns the compiled pattern, or an error message if it is invalid. */
export function compilePattern(source: string): Pattern | string {
  // Loaded with the first pattern: most processes never see one.
  const require = createRequire(import.meta.url);
  const { RE2JS, RE2JSException } = require("re2js") as typeof re2js;
  try {
    const compiled = RE2JS.compile(source);
    // The library's own `test` builds up to 8 MiB of states for each pattern, which is slower in the worst case.
    return { instructions: compiled.programSize(), test: (text) => compiled.matcher(text).find() };
  } catch (error) {
    if (!(error instanceof RE2JSException)) throw error;
    return error.message;
  }
}

/** An estimate of the work of compiling: about the length that the pattern has when its repetitions are written out. */
export function sizeOf(source: string): number {
  const ignoresCase = /\(\?[a-zA-Z]*i/.test(source);
  const groupStarts: number[] = [];
  let size = 0;
  /** Size of the element that a following repetition would repeat. */
  let last = 0;
  for (const [part, min, max] of source.matchAll(PART)) {
    if (size > PATTERN_SIZE_MAX) break;
    if (min !== undefined) {
      const times = Math.min(Math.max(1, Number(min), Number(max ?? 0)), PATTERN_SIZE_MAX + 1);
      size += last * (times - 1);
      last *= times;
    } else if (part === "(") groupStarts.push(size);
    else if (part === ")") {
      size += 1;
      last = size - (groupStarts.pop() ?? 0);
    } else if (/^([*+?]|\(\?|\\Q\\E)/.test(part)) {
      // The element before such a part can still be repeated after it.
      size += 1;
      last += 1;
    } else {
      last = atomSize(part, ignoresCase);
      size += last;
    }
  }
  return size;
}

function atomSize(atom: string, ignoresCase: boolean): number {
  if (atom.startsWith("\\Q")) return atom.length;
  let size = 1 + UNICODE_CLASS_SIZE * (atom.match(/\\p/gi)?.length ?? 0);
  if (!ignoresCase) return size;
  for (const [, hex, character] of atom.matchAll(/-(?:\\x\{([\da-f]+)\}|(\P{ASCII}))/giu))
    size += (hex === undefined ? (character?.codePointAt(0) ?? 0) : parseInt(hex, 16)) / FOLDED_PER_SIZE;
  return Math.ceil(size);
}
