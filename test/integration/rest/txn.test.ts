import { describe, expect, test } from "vitest";
import type { BulkRows, TxnAnswer } from "../../../node/contract/rest.ts";
import { restForEach, serverForEach } from "../../support/server-fixture.ts";

const server = serverForEach();
const rest = restForEach(server);

const txn = (body: object): Promise<TxnAnswer> => rest.post<TxnAnswer>("/api/v1/txn", body);
const base64 = (text: string): string => Buffer.from(text).toString("base64");

describe("txns over REST", () => {
  test("compare and put, return the previous entry, and read their own writes", async () => {
    const create = {
      compare: [{ keyText: "k", target: "exists", exists: false }],
      success: [{ put: { keyText: "k", valueText: "1" } }],
      failure: [{ get: { keyText: "k" } }],
    };
    expect(await txn(create)).toEqual({ succeeded: true, revision: 2, results: [{ put: {} }] });
    expect(await txn(create)).toMatchObject({
      succeeded: false,
      revision: 2,
      results: [{ get: { items: [{ keyText: "k", valueText: "1" }], count: 1, more: false } }],
    });
    const swapped = await txn({
      compare: [{ key: base64("k"), target: "value", valueText: "1" }],
      success: [{ put: { keyText: "k", value: base64("2"), previous: true } }, { get: { keyText: "k" } }],
    });
    expect(swapped).toMatchObject({
      succeeded: true,
      revision: 3,
      results: [{ put: { previous: { valueText: "1" } } }, { get: { items: [{ valueText: "2", modRevision: 3 }] } }],
    });
  });

  test("support ranges, deletes and nested txns", async () => {
    await rest.post("/api/v1/bulk/put", {
      items: ["p/a", "p/b", "p/c", "q"].map((keyText) => ({ keyText, valueText: keyText })),
    });
    const response = await txn({
      success: [
        { get: { keyText: "p/", prefix: true, limit: 2, keysOnly: true } },
        {
          txn: {
            compare: [{ keyText: "p/", prefix: true, target: "version", version: 1 }],
            success: [{ delete: { keyText: "p/a", rangeEndText: "p/c", previous: true } }],
          },
        },
        { get: { prefix: true } },
      ],
    });
    expect(response).toMatchObject({
      succeeded: true,
      results: [
        { get: { items: [{ keyText: "p/a" }, { keyText: "p/b" }], count: 3, more: true } },
        { txn: { succeeded: true, results: [{ delete: { deleted: 2, previous: [{ keyText: "p/a" }, {}] } }] } },
        { get: { items: [{ keyText: "p/c" }, { keyText: "q" }] } },
      ],
    });
    expect(response.results[0]?.get?.items[0]).not.toHaveProperty("value");
  });

  const put = { put: { keyText: "k", valueText: "v" } };
  const nested = (levels: number): object => (levels === 0 ? put : { txn: { success: [nested(levels - 1)] } });
  test.each<[string, unknown, string?]>([
    ["two operations in one", { success: [{ ...put, get: { keyText: "k" } }] }],
    ["an empty operation", { success: [{}] }],
    ["no key", { success: [{ put: { valueText: "v" } }] }],
    ["two keys", { success: [{ put: { key: "aw==", keyText: "k", valueText: "v" } }] }],
    ["an empty key", { success: [put, { get: { keyText: "" } }] }, "CONCORD_KEY_EMPTY"],
    ["no value", { success: [{ put: { keyText: "k" } }] }],
    ["invalid base64", { success: [{ put: { key: "a!", valueText: "v" } }] }],
    ["a lone surrogate", '{"success":[{"put":{"keyText":"\\ud800","valueText":""}}]}'],
    ["a key of 1025 bytes", { success: [{ get: { keyText: "k".repeat(1025) } }] }],
    ["both prefix and rangeEnd", { success: [{ get: { keyText: "k", prefix: true, rangeEnd: "" } }] }],
    ["one key put twice", { success: [put, put] }, "CONCORD_DUPLICATE_KEY"],
    ["501 operations", { success: Array.from({ length: 501 }, () => put) }],
    ["17 nested txns", { success: [nested(16)] }, "CONCORD_TOO_MANY_OPERATIONS"],
    ["a body that is all brackets", "[".repeat(100_000)],
    ["a compare without an operand", { compare: [{ keyText: "k", target: "version" }], success: [put] }],
    [
      "a compare with the operand of another target",
      { compare: [{ keyText: "k", target: "version", version: 1, exists: true }], success: [put] },
    ],
    ["an unknown target", { compare: [{ keyText: "k", target: "ttl", version: 1 }], success: [put] }],
    [
      "an ordering comparison on existence",
      { compare: [{ keyText: "k", target: "exists", result: "less", exists: true }], success: [put] },
    ],
    ["an unknown lease", { success: [{ put: { ...put.put, lease: "00000000000000ff" } }] }, "CONCORD_LEASE_NOT_FOUND"],
    ["a version out of range", { compare: [{ keyText: "k", target: "version", version: 1e300 }], success: [put] }],
    ["an unknown field", { succes: [put] }],
    ["an array", []],
  ])("%s is rejected without effect", async (_what, body, code = "CONCORD_INVALID_ARGUMENT") => {
    const error = await rest.rejection("POST", "/api/v1/txn", body);
    expect(error.code).toBe(code);
    expect(error.message).not.toMatch(/\n|\.ts:/);
    expect(server.node.info().revision).toBe(1);
  });
});

describe("bulk requests", () => {
  const names = Array.from({ length: 500 }, (_, at) => `k${at}`);
  const keys = names.map((keyText) => ({ keyText }));

  test("put, read and delete 500 keys, each at one revision", async () => {
    expect(await rest.post("/api/v1/bulk/put", { items: keys.map((key) => ({ ...key, valueText: "v" })) })).toEqual({
      revision: 2,
    });
    const rows = await rest.post<BulkRows>("/api/v1/bulk/get", { keys, consistency: "eventual" });
    expect(rows.revision).toBe(2);
    expect(rows.items.map((row) => [row?.keyText, row?.modRevision])).toEqual(names.map((name) => [name, 2]));
    expect(await rest.post("/api/v1/bulk/delete", { keys })).toEqual({ revision: 3, deleted: 500 });
    expect(await rest.post("/api/v1/bulk/get", { keys: keys.slice(0, 1) })).toEqual({ revision: 3, items: [null] });
  });

  test("are atomic", async () => {
    const items = [
      { keyText: "a", valueText: "v" },
      { keyText: "b", valueText: "v", lease: "00000000000000ff" },
    ];
    expect((await rest.rejection("POST", "/api/v1/bulk/put", { items })).code).toBe("CONCORD_LEASE_NOT_FOUND");
    expect((await rest.rejection("GET", "/api/v1/kv/a")).code).toBe("CONCORD_KEY_NOT_FOUND");
  });

  test.each<[string, string, unknown, string]>([
    ["none", "put", { items: [] }, "CONCORD_INVALID_ARGUMENT"],
    ["501", "get", { keys: [...keys, { keyText: "x" }] }, "CONCORD_INVALID_ARGUMENT"],
    ["a duplicate key", "put", { items: [1, 2].map(() => ({ keyText: "a", valueText: "" })) }, "CONCORD_DUPLICATE_KEY"],
    ["keys as strings", "delete", { keys: names }, "CONCORD_INVALID_ARGUMENT"],
    ["an unknown action", "rename", { keys }, "CONCORD_NOT_FOUND"],
  ])("reject %s", async (_what, action, body, code) => {
    expect((await rest.rejection("POST", `/api/v1/bulk/${action}`, body)).code).toBe(code);
    expect(server.node.info().revision).toBe(1);
  });
});
