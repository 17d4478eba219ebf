import { Value } from "typebox/value";
import { describe, expect, test } from "vitest";
import { Prng } from "../../../test/support/prng.ts";
import { RoleRequest } from "../../contract/access.ts";
import { BulkPut, TxnRequest } from "../../contract/rest.ts";
import { readJson } from "./json-body.ts";
import { firstMismatch, matches } from "../../../common/schema-check.ts";

const times = <T>(count: number, item: T): T[] => Array<T>(count).fill(item);
const GET = { get: { keyText: "k" } };

function rejection(body: string): string | undefined {
  try {
    readJson(TxnRequest, Buffer.from(body));
    return undefined;
  } catch (error) {
    return (error as Error).message;
  }
}

describe("validation of a large body", () => {
  const wide = times(10, { txn: { success: times(500, GET) } });
  const wrong = [...wide, { get: { keyText: 1 } }];
  const deep = times(15, 0).reduce<object>((inner) => ({ success: [{ txn: inner }] }), { success: wrong });

  test.each([
    ["accepts a valid body", { success: wide }, undefined],
    ["finds an error at the end", { success: wrong }, "/success/10/get/keyText is 1, expected string"],
    [
      "finds a deeply nested error",
      deep,
      `${"/success/0/txn".repeat(15)}/success/10/get/keyText is 1, expected string`,
    ],
    [
      "rejects a long list",
      { success: times(5000, GET) },
      "/success has 5000 items; the limit is 500. Split the request",
    ],
    ["rejects an unknown field", { header: {} }, "/header is not a known field; expected compare, success, failure"],
  ])("%s", (_, value, mismatch) => {
    expect(rejection(JSON.stringify(value))).toBe(mismatch && `The body is not as expected: ${mismatch}`);
  });

  test("an object with thousands of fields is rejected before it is validated", () => {
    const wide = Object.fromEntries(Array.from({ length: 5000 }, (_, at) => [`field${at}`, {}]));
    expect(rejection(JSON.stringify({ success: [wide] }))).toMatch(/object in the body has more than 4096 fields/);
  });

  test("values are counted before parsing, and punctuation in strings does not count", () => {
    expect(rejection(JSON.stringify({ success: times(90_000, GET) }))).toMatch(/more than 262144 fields/);
    const valueText = '{[,"\\'.repeat(100_000);
    expect(rejection(JSON.stringify({ success: [{ put: { keyText: "k", valueText } }] }))).toBeUndefined();
  });
});

test("rejects a duplicate field unless both values are equal", () => {
  const compare = '"compare":[{"keyText":"k","target":"version","version":1}]';
  expect(rejection(`{"success":[{"txn":{${compare},"compare":[]}}]}`)).toBe(
    "The body contains /success/0/txn/compare twice, with different values; specify it once",
  );
  expect(rejection(`{${compare},${compare}}`)).toBeUndefined();
});

describe("the reported error path agrees with the schema interpreter", () => {
  const ODD = [null, true, -1, 0.5, 1e30, "", "x", [], {}, [{}], { put: {}, get: {} }];
  const NAMES = ["keyText", "txn", "limit", "verbs", "unknown", "constructor", "__proto__"];

  function damaged(value: unknown, random: Prng): unknown {
    if (typeof value !== "object" || value === null || random.chance(0.1)) return random.pick(ODD);
    const entries: [string, unknown][] = Object.entries(value);
    const at = random.below(entries.length + 1);
    const [name, part] = entries[at] ?? [random.pick(NAMES), null];
    const changed = random.chance(0.1)
      ? entries.toSpliced(at, 1)
      : entries.toSpliced(at, 1, [name, damaged(part, random)]);
    return Array.isArray(value) ? changed.map(([, item]) => item) : Object.fromEntries(changed);
  }

  const put = { keyText: "k", valueText: "v", ttlSeconds: 5 };
  const txn = {
    compare: [{ keyText: "k", target: "version", version: 1 }],
    success: [{ put }, { add: { keyText: "n", delta: 1 } }],
  };

  test.each([
    ["a txn", TxnRequest, { ...txn, failure: [GET, { txn }] }],
    ["a bulk put", BulkPut, { items: [put, put] }],
    ["a role", RoleRequest, { permissions: [{ verbs: ["read"], keyText: "k" }], capabilities: ["monitor"] }],
  ])("%s", (name, schema, sample) => {
    expect(matches(schema, sample)).toBe(true);
    const random = new Prng(name);
    const values = times(300, sample).map((each) => damaged(each, random));
    for (const value of values) {
      const paths = Value.Errors(schema, value).map(({ instancePath }) => instancePath);
      const path = firstMismatch(schema, value)?.instancePath;
      expect(matches(schema, value), JSON.stringify(value)).toBe(paths.length === 0);
      expect(paths.length === 0 ? [undefined] : paths, JSON.stringify(value)).toContain(path);
    }
    expect(new Set(values.map((value) => matches(schema, value)))).toEqual(new Set([true, false]));
  });
});
