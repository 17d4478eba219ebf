/** The `.env` files that all common parsers read alike. A comment that begins with `# concord:` holds what the format cannot. */
import { parseEnv } from "node:util";
import { toBase64 } from "../../common/base64.ts";
import { joinBytes } from "../../common/bytes.ts";
import {
  decodeBase64,
  encodeText,
  type Entry,
  formatKey,
  type Input,
  type InputEntry,
  inputError,
  type Locate,
  NO_BYTES,
  parseKey,
  quote,
  valueText,
} from "./entry.ts";
import { headerOf, MARKER, readHeader } from "./export-file.ts";
import { Fields, treeOfJson } from "./tree.ts";

const NOTE = "# concord:";
export const NOTE_START = /#\s*concord:\s*(?=\{)/;
/** A note is an object without nesting. Another comment may follow it. */
const NOTE_OBJECT = /^\{(?:"(?:[^"\\]|\\.)*"|[^"}])*\}(?=\s*#)/;
const SHELL_NAME = /^[A-Za-z_]\w*$/;
export const BLANK_OR_COMMENT = /[ \t]*(#[^\n]*)?(?:\n|$)/y;
const NAME_AND_EQUALS = /[ \t]*(?:export[ \t]+)?([\p{L}\p{N}_./-]+)[ \t]*=/uy;
const QUOTED_VALUE = /[ \t]*("[^"]*"|'[^']*'|`[^`]*`)/y;
const BARE_VALUE = /[^#\n]*/y;

export function* writeEnv(entries: readonly Entry[], prefix: Uint8Array): Generator<string> {
  yield `${NOTE} ${JSON.stringify(headerOf(prefix))}\n`;
  const names = entries.map(({ key }) => formatKey(key.subarray(prefix.length)));
  const nameOf = variableNames(names);
  for (const [index, { value, contentType }] of entries.entries()) {
    const key = names[index] ?? "";
    const [name, literal] = [nameOf(key), literalOf(value)];
    const base64 = literal === undefined ? true : undefined;
    const note = JSON.stringify({ key: name === key ? undefined : key, contentType, base64 });
    yield `${name}=${literal ?? toBase64(value)}${note === "{}" ? "" : ` ${NOTE} ${note}`}\n`;
  }
}

/** Returns a function that gives each key a distinct name that a shell accepts. */
function variableNames(keys: readonly string[]): (key: string) => string {
  const taken = new Set(keys.filter((key) => SHELL_NAME.test(key)));
  const counts = new Map<string, number>();
  return (key) => {
    if (SHELL_NAME.test(key)) return key;
    const stem = key.replace(/\W/g, "_").replace(/^(?=\d|$)/, "_");
    let [name, count] = [stem, counts.get(stem) ?? 1];
    while (taken.has(name)) name = `${stem}_${(count += 1)}`;
    counts.set(stem, count);
    taken.add(name);
    return name;
  };
}

/** Returns a spelling that Node.js and a shell read alike, if there is one. */
function literalOf(value: Uint8Array): string | undefined {
  const text = valueText(value);
  if (text === undefined || text.includes("\r")) return undefined;
  if (/^[\w./:@+,-]*$/.test(text)) return text;
  if (!text.includes("'")) return `'${text}'`;
  return /["\\$`]/.test(text) ? undefined : `"${text}"`;
}

/** Matches sticky patterns one after the other. */
export class Scanner {
  position = 0;
  readonly #text: string;

  constructor(text: string) {
    this.#text = text;
  }

  get isDone(): boolean {
    return this.position >= this.#text.length;
  }

  readonly take = (pattern: RegExp): RegExpExecArray | null => {
    pattern.lastIndex = this.position;
    const match = pattern.exec(this.#text);
    this.position += match?.[0].length ?? 0;
    return match;
  };
}

/**
 * `parseEnv` silently skips a malformed line, truncates values and keeps the last duplicate. So the file is split into
 * assignments here, and it decodes only those values that every common parser reads alike.
 */
export function readPortableEnv(text: string, locate: Locate): Input {
  const entries: InputEntry[] = [];
  let prefix: Uint8Array | undefined;
  const scanner = new Scanner(text);
  const { take } = scanner;
  while (!scanner.isDone) {
    const at = scanner.position;
    const blank = take(BLANK_OR_COMMENT);
    if (blank !== null) {
      const header = blank[1]?.includes(MARKER) === true ? noteOf(blank[1], at, locate, [MARKER, "prefix"]) : undefined;
      if (header !== undefined) prefix = readHeader(header, () => locate(at));
      continue;
    }
    const variable = take(NAME_AND_EQUALS)?.[1];
    if (variable === undefined)
      throw inputError(locate(at), "expected NAME=value. Correct the line, or put # before it");
    const quoted = take(QUOTED_VALUE)?.[1];
    const written = quoted ?? take(BARE_VALUE)?.[0] ?? "";
    const rest = take(BLANK_OR_COMMENT);
    const problem =
      rest === null
        ? "has text after its closing quote. Put the value in quotes of a kind that it does not contain"
        : ambiguityOf(written, quoted !== undefined, rest[1] !== undefined);
    if (problem !== undefined) throw inputError(locate(at), `the value of ${quote(variable)} ${problem}`);
    const value = parseEnv(`V=${written}`)["V"] ?? "";
    const note = noteOf(rest?.[1], at, locate, ["key", "contentType", "base64"]);
    const key = parseKey(note?.text("key") ?? variable, at, locate);
    entries.push({
      key: joinBytes(prefix ?? NO_BYTES, key),
      value: (note?.flag("base64") === true ? decodeBase64 : encodeText)(value, at, locate),
      contentType: note?.text("contentType"),
      at,
    });
  }
  return prefix === undefined ? { kind: "config", entries, locate } : { kind: "export", entries, locate, prefix };
}

function ambiguityOf(written: string, isQuoted: boolean, hasComment: boolean): string | undefined {
  if (isQuoted && !written.startsWith('"')) return undefined;
  if (/\$[{(]/.test(written))
    return "has a ${…} or $(…), which is not expanded. Use single quotes to store it as it is";
  if (isQuoted)
    return /\\[\\"$`rt\n]/.test(written) ? "has an escape other than \\n. Use single quotes and no escapes" : undefined;
  if (/^\s*["'`]/.test(written)) return "has no closing quote. Add it";
  if (hasComment && !/[ \t]$/.test(written)) return "has a #. Quote the value, or put a space before a comment";
  return written.endsWith("\\") ? "ends with a backslash. Use single quotes, which can span lines" : undefined;
}

function noteOf(comment: string | undefined, at: number, locate: Locate, known: string[]): Fields | undefined {
  const start = NOTE_START.exec(comment ?? "");
  if (start === null) return undefined;
  const rest = start.input.slice(start.index + start[0].length);
  const [json, here] = [NOTE_OBJECT.exec(rest)?.[0] ?? rest, (): string => locate(at)];
  try {
    JSON.parse(json);
  } catch {
    throw inputError(here(), `the comment after "${NOTE}" is not JSON. Correct it, or export again`);
  }
  return new Fields(treeOfJson(json, here), here, known);
}
