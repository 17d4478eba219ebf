import { expect, test } from "vitest";
import { applyPatch, parsePatch } from "./merge-patch.ts";

const merged = (value: string | undefined, patch: string): string =>
  Buffer.from(
    applyPatch(value === undefined ? undefined : Buffer.from(value), parsePatch(Buffer.from(patch))),
  ).toString();
const WIDE = JSON.stringify(Object.fromEntries(Array.from({ length: 10_001 }, (_, at) => [at, 0])));

test.each([
  ['{"env":"dev","port":80}', '{"env":"prod","port":null,"tls":true}', '{"env":"prod","tls":true}'],
  ['{"spec":{"a":1,"b":null}}', '{"spec":{"a":[null]}}', '{"spec":{"a":[null],"b":null}}'],
  [undefined, '{"spec":{"gone":null}}', '{"spec":{}}'],
  ['{"a":1}', "[]", "[]"],
  ["[1]", '[{"op":"add"},{"path":"/a"}]', '[{"op":"add"},{"path":"/a"}]'],
  ["[1]", '[{"op":"read","path":"/etc"}]', '[{"op":"read","path":"/etc"}]'],
  ["{}", '{"log":[{"op":"add","path":"/a"}]}', '{"log":[{"op":"add","path":"/a"}]}'],
  ["[1]", '{"a":1}', '{"a":1}'],
  ['{"a":1}', '"null"', '"null"'],
  ['{"id":9007199254740993,"2":1.10}', '{"1":1e999}', '{"id":9007199254740993,"2":1.10,"1":1e999}'],
  ["{}", '{"__proto__":{"a":1}}', '{"__proto__":{"a":1}}'],
])("%s patched with %s is %s", (value, patch, expected) => expect(merged(value, patch)).toBe(expected));

test.each([
  ["The value is not JSON", "text", "{}"],
  ["The value has more than 10000 fields", WIDE, "{}"],
  ["The patch has more than 10000 fields", "{}", WIDE],
  ["The patch is not JSON in line 1, column 8", "{}", '{"a":1,}'],
  ['The patch has the field "a" twice', "{}", '{"a":1,"a":2}'],
  ['The patch is a JSON Patch ("op": "replace")', "{}", '\ufeff [{"op":"replace","path":"/a","value":2}]'],
  ['The patch is a JSON Patch ("op": "remove")', "[1]", '[{"op":"set","path":"a"},{"\\u006fp":"remove","path":"/0"}]'],
  ["The patch is nested more than 64 levels", "{}", `${'{"a":'.repeat(65)}1${"}".repeat(65)}`],
])("rejects invalid input: %s", (message, value, patch) => expect(() => merged(value, patch)).toThrow(message));
