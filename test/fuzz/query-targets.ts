import assert from "node:assert/strict";
import { applyPatch, parsePatch } from "../../node/query/merge-patch.ts";
import { encodeScalar, isWithin, type Scalar, textOf } from "../../node/query/order.ts";
import { compilePattern, PATTERN_SIZE_MAX, sizeOf } from "../../node/query/pattern.ts";
import { parsePointer } from "../../node/query/pointer.ts";
import { parseWhere, Subject } from "../../node/query/where.ts";
import { type FuzzTarget, rejecting } from "./target.ts";

// These targets parse clients' filters, patterns and patches, and the values that those are applied to.

type Json = Scalar | Json[] | JsonObject;
interface JsonObject {
  readonly [name: string]: Json;
}

const bytesOf = (text: string): Uint8Array => Buffer.from(text);

/** Most are short, so that many of their mutations are still JSON. */
const VALUES = [
  '{"a":1}',
  '{"a":"x","b":null}',
  '{"a":{"b":[1,"xy"],"c":null},"b":true}',
  '[{"a":[[2],[]]},{"a":{"0":false}},-0]',
  '{"a":1,"\\u0061":[9007199254740993,1e999,2]}',
  '{"":{},"~/":"é😀","__proto__":{"a":3}}',
  '\ufeff { "a\\\\" : "\\ud83d\\ude00\\n\\"" }\r\n',
  "-12.5e+3",
  '"x"',
].map(bytesOf);
const JSON_WORDS = [
  '"a":1,',
  '"b":null,',
  '"a":{},',
  "[],",
  "0,",
  "[",
  "]",
  "{",
  "}",
  '"',
  " ",
  "-",
  "0",
  ".5",
  "e-7",
  "\\",
  "\\u0061",
  "\\ud800",
  "é",
];

const FILTERS = [
  '{"/a":1}',
  '{"/a":{"gt":0,"lte":2}}',
  '{"/a":{"in":[2,"x",null,1]}}',
  '{"/a/b":{"startsWith":"x","contains":"y"}}',
  '{"or":[{"/a":2},{"not":{"/b":{"exists":true}}}]}',
  '{"and":[{"":{"lt":0}},{"version":1}],"key":{"matches":"^k+$"}}',
].map(bytesOf);
const FILTER_WORDS = [
  '"gte":1,',
  '"lt":"y",',
  '"eq":null,',
  '"in":[],',
  '"exists":false,',
  '"not":{},',
  '"or":[],',
  '"/b":true,',
  '"value":"1",',
  "/0",
  "~1",
];

const PATTERNS = [
  "(a*)*b",
  "^(a|aa)+$",
  "(?i)[a-zé]{2,9}\\b",
  "(?P<n>\\pL{3}|\\Q(.\\E){4,}?",
  "([[:alpha:]\\]]\\x{e9}){9}",
].map(bytesOf);
const PATTERN_WORDS = [
  "(",
  ")",
  "(?:",
  "(?s)",
  "()",
  "|",
  "||||",
  "*",
  "?",
  "{30}",
  "{0,30}",
  "{0}",
  "[",
  "[^",
  "]",
  "[:",
  ":]",
  "\\",
  "\\Q",
  "\\E",
  "\\p{Greek}",
];
/** Each part of a pattern may compile to a few instructions, and every program has a few more. */
const INSTRUCTIONS_PER_SIZE = 4;
/** This is the longest text that is searched. A backtracking engine would never finish the first two patterns on it. */
const LONG_TEXT = bytesOf(`${"a".repeat(4095)}!`);

/** Maximum number of paths to check in a value, since each costs a traversal. */
const PATHS_MAX = 30;

export const QUERY_TARGETS: readonly FuzzTarget[] = [
  { name: "where", seeds: FILTERS, words: [...JSON_WORDS, ...FILTER_WORDS], run: checkWhere },
  { name: "pattern", seeds: PATTERNS, words: PATTERN_WORDS, run: checkPattern },
  { name: "json-paths", seeds: VALUES, words: JSON_WORDS, run: checkPaths },
  {
    name: "merge-patch",
    seeds: VALUES,
    words: JSON_WORDS,
    run: (bytes) => {
      checkMerges(bytes, [undefined, ...VALUES]);
      for (const patch of VALUES.slice(1, 3)) checkMerges(patch, [bytes]);
    },
  },
];

function checkWhere(bytes: Uint8Array): void {
  const text = Buffer.from(bytes).toString();
  const where = rejecting(() => parseWhere(text));
  if (where === undefined || text === "") return;
  assert.ok(isObject(parsed(bytesOf(text))), "A where that is not a JSON object was accepted");
  for (const subject of VALUES.map(subjectOf)) {
    if (where.test(subject) === false) continue;
    for (const { path, intervals } of where.bounds) {
      const { scalars, isIncomplete } = subject.at(parsePointer(path, "path"));
      const isProposed = scalars.some((scalar) => intervals.some((interval) => isWithin(scalar, interval)));
      assert.ok(isProposed || isIncomplete, `An index on "${path}" would miss a key`);
    }
  }
}

function checkPattern(bytes: Uint8Array): void {
  const source = Buffer.from(bytes).toString();
  const size = sizeOf(source);
  if (size > PATTERN_SIZE_MAX) return;
  const pattern = compilePattern(source);
  if (typeof pattern === "string") return;
  const { instructions } = pattern;
  assert.ok(
    instructions <= INSTRUCTIONS_PER_SIZE * (size + 1),
    `Size ${size} compiles to ${instructions} instructions`,
  );
  const where = rejecting(() => parseWhere(JSON.stringify({ value: { matches: source } })));
  for (const value of [bytes, LONG_TEXT]) where?.test(subjectOf(value));
}

function checkPaths(bytes: Uint8Array): void {
  const json = parsed(bytes);
  const subject = subjectOf(bytes);
  for (const names of [["a"], ["a", "0"], ["a", "b"], ...pathsIn(json)]) {
    const path = names.map((name) => `/${name.replaceAll("~", "~0").replaceAll("/", "~1")}`).join("");
    const pointer = rejecting(() => parsePointer(path, "path"));
    if (pointer === undefined) continue;
    const values = valuesAt(json, names);
    const all = values.flatMap(scalarsIn);
    const { exists, scalars, isIncomplete } = subject.at(pointer);
    assert.deepEqual(
      { path, exists, scalars: scalars.map(rounded).sort(), isIncomplete },
      {
        path,
        exists: values.length > 0,
        scalars: all.map(encodeScalar).map(rounded).sort(),
        isIncomplete: false,
      },
    );
  }
}

/** `JSON.parse` rounds long numbers, so only the double at the start of their encoding can be compared. */
function rounded(encoded: string): string {
  return textOf(encoded) === undefined ? encoded.slice(0, encodeScalar(0).length) : encoded;
}

function pathsIn(json: Json | undefined): string[][] {
  const members = typeof json === "object" && json !== null ? Object.entries(json) : [];
  const longer = members.flatMap(([name, inner]) => pathsIn(inner).map((rest) => [name, ...rest]));
  return [[], ...longer].slice(0, PATHS_MAX);
}

function valuesAt(json: Json | undefined, names: readonly string[]): Json[] {
  const [name, ...rest] = names;
  if (json === undefined) return [];
  if (name === undefined) return [json];
  if (isObject(json)) return Object.hasOwn(json, name) ? valuesAt(json[name], rest) : [];
  if (!Array.isArray(json)) return [];
  return /^(0|[1-9]\d*)$/.test(name)
    ? valuesAt(json[Number(name)], rest)
    : json.flatMap((each) => valuesAt(each, names));
}

function scalarsIn(json: Json): Scalar[] {
  if (Array.isArray(json)) return json.flatMap(scalarsIn);
  return isObject(json) ? [] : [json];
}

function checkMerges(patchBytes: Uint8Array, values: readonly (Uint8Array | undefined)[]): void {
  const patch = rejecting(() => parsePatch(patchBytes));
  if (patch === undefined) return;
  const change = parsed(patchBytes);
  assert.ok(change !== undefined, "A patch that is not JSON was accepted");
  for (const value of values) {
    const before = value === undefined ? null : parsed(value);
    if (before === undefined) assert.throws(() => applyPatch(value, patch), { code: "CONCORD_CONDITION_FAILED" });
    else assert.deepEqual(parsed(applyPatch(value, patch)), merged(before, change));
  }
}

/** Applies a merge patch (RFC 7396, section 2). */
function merged(target: Json | undefined, patch: Json): Json {
  if (!isObject(patch)) return patch;
  const members = new Map(isObject(target) ? Object.entries(target) : []);
  for (const [name, value] of Object.entries(patch))
    if (value === null) members.delete(name);
    else members.set(name, merged(members.get(name), value));
  return Object.fromEntries(members);
}

/** Returns undefined unless the bytes are JSON in UTF-8. */
function parsed(bytes: Uint8Array): Json | undefined {
  try {
    return JSON.parse(new TextDecoder("utf-8", { fatal: true }).decode(bytes)) as Json;
  } catch {
    return undefined;
  }
}

function isObject(json: Json | undefined): json is JsonObject {
  return typeof json === "object" && json !== null && !Array.isArray(json);
}

function subjectOf(value: Uint8Array): Subject {
  return new Subject({ key: bytesOf("k"), value, createRevision: 2, modRevision: 2, version: 1, lease: 0n });
}
