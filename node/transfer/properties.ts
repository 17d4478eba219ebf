/** Java's `.properties` files, as `java.util.Properties.load` reads them. */
import { Properties, type PropertiesNode, type PropertyNode } from "properties-file/parser";
import { configOf } from "./assignments.ts";
import { chosenDocument, type Input, inputError, lineLocator, warningFor } from "./entry.ts";

/** Spring Boot separates documents with a comment of this form. */
const SEPARATOR = /^[#!]---[ \t\f]*$/;
/** Other formats would drop quotes, a trailing comment or trailing spaces. */
const KEPT_BY_JAVA = /^(["']).*\1$|[ \t]#|[^\\][ \t]$/;
const PATH_WITH_SINGLE_BACKSLASH = /^[A-Za-z]\\?:\\[^\\]|(?<!\\)(?:\\\\)*\\(?![tnrfu])[\p{L}\p{N}.]/u;

/**
 * @param options.document - the number of one of the documents that `#---` separates; default: the whole file
 * @param options.isDetected - only the file's name says that it has this format
 */
export function readProperties(
  text: string,
  name: string,
  { document, isDetected }: { readonly document: number | undefined; readonly isDetected: boolean },
): Input {
  const locate = (line: number): string => `${name}, line ${line}`;
  const documents = documentsOf(nodesOf(text, name));
  const nested = isDetected ? documents.flat().find((each, at, all) => isNestedIn(all[at - 1], each)) : undefined;
  if (nested !== undefined)
    throw inputError(
      locate(nested.startingLineNumber),
      "it is nested as in YAML, which Java ignores. Pass --format yaml, or --format properties",
    );
  const keys = documents.flatMap((each) => [...new Set(each.map(({ key }) => key))]);
  const isWhole = document === undefined && new Set(keys).size === keys.length;
  const properties = isWhole
    ? documents.flat()
    : chosenDocument(documents, document, ([first]) => first?.startingLineNumber ?? 1, locate);
  const matching = (pattern: RegExp): string[] =>
    properties.filter(({ escapedValue }) => pattern.test(escapedValue)).map(({ key }) => key);
  const assignments = properties.map(({ key, value, startingLineNumber: at }) => ({ name: key, value, at }));
  return configOf(assignments, locate, [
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

function isNestedIn(parent: PropertyNode | undefined, { key, leadingWhitespace }: PropertyNode): boolean {
  if (parent?.separatorChar !== ":" || parent.value !== "") return false;
  return key === "-" || leadingWhitespace.length > parent.leadingWhitespace.length;
}

function nodesOf(text: string, name: string): PropertiesNode[] {
  try {
    return new Properties(text).nodes;
  } catch (error) {
    // The parser's only error quotes the malformed escape, but names no line.
    const escape = /'(.*)'/.exec((error as Error).message)?.[1] ?? "";
    const location = lineLocator(name, text)(text.indexOf(escape));
    throw inputError(location, "\\u must be followed by four hex digits. For a backslash, write two");
  }
}

/** Returns the properties of each document that has any. */
function documentsOf(nodes: readonly PropertiesNode[]): PropertyNode[][] {
  const documents: PropertyNode[][] = [[]];
  for (const node of nodes)
    if (node.type === "property") documents.at(-1)?.push(node);
    else if (SEPARATOR.test(node.rawLine)) documents.push([]);
  return documents.filter((properties) => properties.length > 0);
}
