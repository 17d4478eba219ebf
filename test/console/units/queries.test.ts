import { expect, test } from "vitest";
import { planOf } from "../../../node/console/pages/queries/plan.ts";
import { codeOf, commandOf } from "../../../node/console/pages/queries/query.ts";
import { effectOf, keptFrom, targetError } from "../../../node/console/pages/watches/watch.ts";
import type { IndexStatus } from "../../../node/contract/wire/query-types.ts";

const QUERY = { prefix: "a/", where: '{"/n": 1}', sort: "", descending: false };
const RESULT = { keys: 5000, looked: 5000, matched: 3 };
const INDEX: IndexStatus = { name: "n", prefix: "", path: "/n", state: "ready", reason: "", entries: 0, bytes: 0 };

test.each<[string, string, Partial<typeof RESULT>, IndexStatus[] | undefined, string | undefined]>([
  ["No index covers /n under a/", '{"and": [{"/n": {"gt": 1}}]}', {}, [{ ...INDEX, prefix: "a/b" }], "/n"],
  ["No index covers /m", '{"/n": 1, "/m": null}', {}, [INDEX], "/m"],
  ["An index requires an eq", '{"or": [{"/n": 1}], "/m": {"contains": "x"}, "version": 1}', {}, [], undefined],
  ["No available index", QUERY.where, {}, undefined, undefined],
  ["is still being built", QUERY.where, {}, [{ ...INDEX, state: "building" }], undefined],
  ["did not use the index n", QUERY.where, {}, [INDEX], undefined],
  ["too few keys", QUERY.where, { keys: 20 }, [], undefined],
  ["More than a quarter of the keys match", QUERY.where, { matched: 1251 }, [], undefined],
])("explains the plan: %s", (text, where, found, indexes, path) => {
  const plan = planOf({ ...QUERY, where }, { ...RESULT, ...found }, indexes);
  expect(plan.text).toContain(text);
  expect(plan.suggested?.path).toBe(path);
});

test("generates a command and code that preserve any input", () => {
  const query = { ...QUERY, prefix: "-x", where: '{\n  "/n": "it\'s  \u202e"\n}' };
  expect(commandOf(query, false)).toBe(`list --where '{ "/n": "it'\\''s  \\u202e" }' -- -x`);
  expect(codeOf(query, true)).toContain(`where: { "/n": "it's  \\u202e" },`);
  expect(commandOf({ ...QUERY, prefix: "base64:/w==" }, false)).toBeUndefined();
  expect(codeOf({ ...QUERY, prefix: "base64:/w==" }, false)).toContain('Buffer.from("/w==", "base64")');
});

test("a position must be within the history, and moving it skips or repeats the revisions in between", () => {
  const history = { compacted: 10, newest: 20 };
  const revisions = [9, 10, 20, 21];
  const at = (revision: number): number | undefined =>
    keptFrom({ name: new Uint8Array(), position: { revision, of: "" }, waiting: 0 }, history);
  expect(revisions.map(at)).toEqual([undefined, 10, 20, undefined]);
  expect([...revisions.map(String), "1e1"].filter((text) => targetError(text, history) === undefined)).toEqual([
    "10",
    "20",
  ]);
  expect(effectOf(10, 13)).toContain("the 3 revisions from 11 to 13 are skipped");
  expect(effectOf(13, 12)).toContain("revision 13 are delivered again");
});
