/**
 * Concord's own export format, which is the same in JSON and YAML. It is a flat map, because nested JSON cannot hold
 * both `a` and `a/b`. Values are never normalized, or an import would change unedited keys and wake their watchers. A
 * change that an older release would misread needs a new version of the format.
 */
import { toBase64 } from "../../common/base64.ts";
import {
  decodeBase64,
  encodeText,
  type Entry,
  formatKey,
  type Input,
  type InputEntry,
  inputError,
  type Locate,
  parseKey,
  quote,
  valueText,
} from "./entry.ts";
import { Fields, formatJson, type Layout, LAYOUTS, type Tree, treeOfJson } from "./tree.ts";

/** The field that marks an export. Its value is the version of the format. */
export const MARKER = "concordExport";
const VERSION = 1;
const VALUE_FIELDS = ["text", "lines", "json", "base64"];
const ENTRY_FIELDS = [...VALUE_FIELDS, "layout", "finalNewline", "contentType"];
const LAYOUT_NAMES = Object.keys(LAYOUTS) as Layout[];
/** A deeper value would be mostly indentation, and must stay within the depth that an import accepts. */
const INLINE_DEPTH_MAX = 20;

/** It has no revision and no time, so that equal keys give equal files. */
export function headerOf(prefix: Uint8Array): { readonly [MARKER]: number; readonly prefix: string } {
  return { [MARKER]: VERSION, prefix: formatKey(prefix) };
}

/** Checks the version, and returns the prefix. */
export function readHeader(header: Fields, locate: Locate): Uint8Array {
  const version = header.text(MARKER) ?? "";
  if (Number(version) !== VERSION)
    throw header.error(
      `its format is version ${quote(version)}, but this Concord reads version ${VERSION}. Upgrade Concord`,
    );
  return parseKey(header.text("prefix") ?? "", header.at, locate);
}

export function* writeJson(entries: readonly Entry[], prefix: Uint8Array): Generator<string> {
  yield `${JSON.stringify(headerOf(prefix), undefined, 2).slice(0, -"\n}".length)},\n  "keys": {`;
  for (const [index, entry] of entries.entries())
    yield `${index === 0 ? "" : ","}\n    ${JSON.stringify(formatKey(entry.key))}: ${jsonOf(entry)}`;
  yield entries.length === 0 ? "}\n}\n" : "\n  }\n}\n";
}

function jsonOf({ value, contentType }: Entry): string {
  const margin = "      ";
  const text = valueText(value);
  const fields =
    text === undefined ? [`"base64": "${toBase64(value)}"`] : (inlineFields(text, margin) ?? lineFields(text, margin));
  if (fields === undefined && contentType === undefined) return JSON.stringify(text);
  const type = contentType === undefined ? [] : [`"contentType": ${JSON.stringify(contentType)}`];
  const all = [...type, ...(fields ?? [`"text": ${JSON.stringify(text)}`])];
  return `{\n${margin}${all.join(`,\n${margin}`)}\n    }`;
}

/** Returns undefined unless the text is a JSON object or array whose bytes one of the layouts reproduces. */
function inlineFields(text: string, margin: string): string[] | undefined {
  const body = text.endsWith("\n") ? text.slice(0, -1) : text;
  const tree = inlineTree(body);
  const layout = tree && LAYOUT_NAMES.find((each) => formatJson(tree, each) === body);
  if (tree === undefined || layout === undefined) return undefined;
  return [
    ...(layout === "compact" ? [] : [`"layout": "${layout}"`]),
    ...(body === text ? [] : ['"finalNewline": true']),
    `"json": ${formatJson(tree, "indent-2", margin)}`,
  ];
}

function inlineTree(text: string): Tree | undefined {
  if (!/^[[{]/.test(text)) return undefined;
  try {
    JSON.parse(text);
    return treeOfJson(text, () => "a value", INLINE_DEPTH_MAX);
  } catch {
    // The value is not JSON, is too deep or repeats a name, so it is exported as text.
    return undefined;
  }
}

function lineFields(text: string, margin: string): string[] | undefined {
  const lines = text.split("\n");
  const hasFinalNewline = lines.at(-1) === "";
  if (hasFinalNewline) lines.pop();
  if (lines.length < 2) return undefined;
  const list = JSON.stringify(lines, undefined, 2).replaceAll("\n", `\n${margin}`);
  return [...(hasFinalNewline ? ['"finalNewline": true'] : []), `"lines": ${list}`];
}

export function readExport(tree: Tree, locate: Locate): Input {
  const prefix = readHeader(new Fields(tree, locate), locate);
  const file = new Fields(tree, locate, [MARKER, "prefix", "keys"]);
  const keys = file.get("keys");
  if (keys === undefined) throw file.error('the field "keys" is missing. Export again');
  const entries = Array.from(new Fields(keys, locate).members(), ([{ text, at }, value]): InputEntry => {
    const key = parseKey(text, at, locate);
    if (value.kind === "scalar") return { key, at, value: encodeText(value.text, at, locate) };
    const fields = new Fields(value, locate, ENTRY_FIELDS);
    return { key, at, value: readValue(fields, locate), contentType: fields.text("contentType") };
  });
  return { kind: "export", entries, locate, prefix };
}

function readValue(fields: Fields, locate: Locate): Uint8Array {
  const given = VALUE_FIELDS.filter((name) => fields.get(name) !== undefined);
  if (given.length !== 1) throw fields.error(`give the value in exactly one of the fields ${VALUE_FIELDS.join(", ")}`);
  const layout = LAYOUT_NAMES.find((each) => each === (fields.text("layout") ?? "compact"));
  if (layout === undefined) throw fields.error(`the layout is unknown. Use one of ${LAYOUT_NAMES.join(", ")}`);
  if (given[0] === "base64") return decodeBase64(fields.text("base64") ?? "", fields.at, locate);
  const textOf = (tree: Tree): string => {
    if (tree.kind === "scalar") return tree.text;
    throw inputError(locate(tree.at), 'expected a string here. Put an object or a list in the field "json"');
  };
  const json = fields.get("json");
  const single = fields.get("text");
  const lines = single === undefined ? fields.list("lines") : [single];
  const text = json === undefined ? lines.map(textOf).join("\n") : formatJson(json, layout);
  return encodeText(fields.flag("finalNewline") ? `${text}\n` : text, fields.at, locate);
}
