/** Java's `.properties` files, as `java.util.Properties.load` reads them. */
import { textOf } from "../../common/text/utf8.ts";
import { type Assignment, configOf, hasRepeats, unlessRejected } from "./assignments.ts";
import { chosenDocument, type Input, inputError, lineLocator, type Locate, warningFor } from "./entry.ts";

/** Spring Boot separates documents with a comment of this form. */
const SEPARATOR = /^[#!]---[ \t\f]*$/;
const INDENT = /^[ \t\f]+/;
const KEY_AND_SEPARATOR = /^((?:[^\\=: \t\f]+|\\[^])*)[ \t\f]*[=:]?[ \t\f]*/;
const ESCAPES: Readonly<Record<string, string>> = { t: "\t", n: "\n", r: "\r", f: "\f" };
/** Other formats would drop quotes, a trailing comment or trailing spaces. */
const KEPT_BY_JAVA = /^(["']).*\1$|[ \t]#|[^\\][ \t]$/;
const PATH_WITH_SINGLE_BACKSLASH = /^[A-Za-z]\\?:\\[^\\]|(?<!\\)(?:\\\\)*\\(?![tnrfu])[\p{L}\p{N}.]/u;
const ESCAPE_OF_JAVA = /\\[:=#! \\tn]|\\u[\dA-Fa-f]{4}/;

/** A line with its continuations joined. */
interface Line {
  readonly text: string;
  readonly at: number;
}

/** @param document - the number of one of the documents that `#---` separates; default: the whole file */
export function readProperties(fileText: string, name: string, document?: number): Input {
  const text = fileText.replace(/\r\n?/g, "\n");
  const locate = lineLocator(name, text);
  const documents = documentsOf(text).map((lines) => lines.map((line) => propertyOf(line, locate)));
  const all = documents.flat();
  const names = documents.flatMap((each) => [...new Set(each.map(({ name }) => name))]);
  const isWhole = document === undefined && new Set(names).size === names.length;
  const properties = isWhole ? all : chosenDocument(documents, document, ([first]) => first?.at ?? 0, locate);
  const matching = (pattern: RegExp): string[] =>
    properties.filter(({ written }) => pattern.test(written)).map(({ name }) => name);
  return configOf(properties, locate, [
    ...(isWhole && documents.length > 1
      ? [`The file has ${documents.length} documents, and all were read. To choose one, pass --document`]
      : []),
    ...warningFor(
      matching(KEPT_BY_JAVA),
      (keys) =>
        `As in Java, quotes, # and trailing spaces are part of the value of ${keys}. To drop them, pass --format env`,
    ),
    ...warningFor(
      matching(PATH_WITH_SINGLE_BACKSLASH),
      (keys) => `As in Java, a backslash begins an escape in the value of ${keys}. To keep one, write two`,
    ),
  ]);
}

/**
 * Reads a file that is identified as Java properties only by its name. Such files are also written for shells, and
 * 0.2.0 read them as `.env` or YAML. They are still read that way, unless that clearly misreads a value.
 *
 * @param plain - the file as `.env` or YAML, if it is valid as such
 */
export function readNamedProperties(text: string, name: string, plain: Input | undefined): Input {
  if (plain === undefined || hasRepeats(plain)) return readProperties(text, name);
  const java = unlessRejected(() => readProperties(text, name));
  const valuesOf = (input: Input | undefined): Map<string, string> =>
    new Map(input?.entries.map(({ key, value }) => [textOf(key) ?? "", textOf(value) ?? ""]));
  const inJava = valuesOf(java);
  const differing = [...valuesOf(plain)].filter(([key, value]) => inJava.get(key) !== value);
  const isMisread = ([key, value]: [string, string]): boolean =>
    value === ""
      ? /^#\S/.test(inJava.get(key) ?? "")
      : ESCAPE_OF_JAVA.test(value) && !PATH_WITH_SINGLE_BACKSLASH.test(value);
  const isSame = differing.length === 0 && inJava.size === plain.entries.length;
  if (java !== undefined && (isSame || differing.some(isMisread))) return java;
  const warnings = warningFor(
    differing.map(([key]) => key),
    (keys) => `Java reads ${keys} differently. To keep quotes and # and to decode escapes, pass --format properties`,
  );
  return { ...plain, warnings };
}

/** Returns the lines of each document that has any, without blank lines and comments. */
function documentsOf(text: string): Line[][] {
  const documents: Line[][] = [[]];
  let begun: Line | undefined;
  let position = 0;
  for (const physical of text.split("\n")) {
    const at = position;
    position += physical.length + 1;
    const part = physical.replace(INDENT, "");
    if (begun === undefined && /^(?:[#!]|$)/.test(part)) {
      if (SEPARATOR.test(physical)) documents.push([]);
      continue;
    }
    const continues = trailingBackslashes(part) % 2 === 1;
    const line = { text: (begun?.text ?? "") + (continues ? part.slice(0, -1) : part), at: begun?.at ?? at };
    begun = undefined;
    if (line.text === "") continue;
    if (continues && position <= text.length) begun = line;
    else documents.at(-1)?.push(line);
  }
  return documents.filter((lines) => lines.length > 0);
}

function trailingBackslashes(text: string): number {
  let count = 0;
  while (text[text.length - 1 - count] === "\\") count += 1;
  return count;
}

function propertyOf({ text, at }: Line, locate: Locate): Assignment & { readonly written: string } {
  const [head = "", key = ""] = KEY_AND_SEPARATOR.exec(text) ?? [];
  const unescaped = (escaped: string): string =>
    escaped.replace(/\\(u[\dA-Fa-f]{4}|[^])/g, (_, code: string) => {
      if (code === "u")
        throw inputError(locate(at), "\\u must be followed by four hex digits. For a backslash, write two");
      return code.length > 1 ? String.fromCharCode(parseInt(code.slice(1), 16)) : (ESCAPES[code] ?? code);
    });
  const written = text.slice(head.length);
  return { name: unescaped(key), value: unescaped(written), written, at };
}
