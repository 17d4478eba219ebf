import { beforeEach, describe, expect, test } from "vitest";
import { INDEX_PREFIX } from "../../../node/contract/reserved-keys.ts";
import type { QueryReply, QueryRequest } from "../../../node/contract/wire/query-types.ts";
import type { RunOptions } from "../../../node/runtime/queries/queries.ts";
import { ALL, bytes, put, remove } from "../machine-fixture.ts";
import { compressed, define, diffOf, QueryFixture, queryOf } from "./fixture.ts";

let fixture: QueryFixture;

beforeEach(() => {
  fixture = new QueryFixture();
});

function fill(count: number, valueOf = (n: number): unknown => ({ n })): void {
  for (let n = 0; n < count; n += 1) fixture.write(put(`k/${String(n).padStart(6, "0")}`, JSON.stringify(valueOf(n))));
}

function query(request: Partial<QueryRequest>, options?: Partial<RunOptions>): Promise<QueryReply> {
  const reply = fixture.query(queryOf(request), options);
  fixture.settle();
  return reply;
}

async function states(): Promise<Record<string, string>> {
  fixture.settle();
  return Object.fromEntries((await fixture.queries.indexes()).map(({ name, state }) => [name, state]));
}

function expectNoPins(): void {
  fixture.write(remove("\0", "\0"));
  fixture.write({ type: "compact", revision: fixture.machine.revision });
  expect(fixture.machine.sweep(1e9)).toBe(true);
}

describe("a query", () => {
  test.each<[Partial<QueryRequest>, string]>([
    [{ cursor: bytes("j") }, "cursor is outside the range"],
    [{ cursor: bytes("z"), descending: true }, "cursor is outside the range"],
    [{ cursor: bytes("k/1"), sortBy: "/n" }, "cursor applies only to results in key order"],
    [{ sortBy: "port" }, "sortBy is not a known field"],
    [{ sortBy: "/n", limit: 1001 }, "at most 1000 entries"],
    [{ limit: -1 }, "limit is -1"],
    [{ revision: 1.5 }, "revision is 1.5"],
  ])("with %j is rejected: %s", async (request, message) => {
    await expect(query(request)).rejects.toThrow(message);
    await expect(query(request)).rejects.toMatchObject({ code: "CONCORD_INVALID_ARGUMENT" });
  });

  test("or diff returns copies, which stay valid when the store reuses its memory", async () => {
    fill(3);
    const shapes = [{}, { sortBy: "/n" }, { sortBy: "/n", keysOnly: true }];
    const replies = [...(await Promise.all(shapes.map((shape) => query(shape)))), await fixture.diff(diffOf())];
    const before = JSON.stringify(replies, (_, value: unknown) => (typeof value === "bigint" ? "" : value));
    expectNoPins();
    for (const key of ["x/000007", "x/000008", "x/000009"]) fixture.write(put(key, "another"));
    expect(JSON.stringify(replies, (_, value: unknown) => (typeof value === "bigint" ? "" : value))).toBe(before);
  });

  test("or diff at a revision that the member does not have is rejected", async () => {
    fill(5);
    fixture.write({ type: "compact", revision: 4 });
    const future = { code: "CONCORD_FUTURE_REVISION" };
    await expect(query({ revision: 3 })).rejects.toMatchObject({
      code: "CONCORD_COMPACTED",
      details: { compactRevision: 4 },
    });
    await expect(query({}, { minRevision: 7 })).rejects.toMatchObject(future);
    await expect(fixture.diff(diffOf({ fromRevision: 4, toRevision: 7 }))).rejects.toMatchObject(future);
    expectNoPins();
  });

  test("[C81] runs over many iterations, and its pages end in time without losing a key", async () => {
    fill(1000);
    const counted = fixture.query(queryOf({ where: '{"/n":{"gte":10}}', countOnly: true }));
    expect(fixture.settle()).toBeGreaterThan(5);
    expect(await counted).toMatchObject({ count: 990 });
    const pages: QueryReply[] = [];
    for (let cursor: Uint8Array | undefined = bytes(""); cursor !== undefined; cursor = pages.at(-1)?.cursor)
      pages.push(await query({ cursor }, { timeoutMs: 1 }));
    expect(pages.length).toBeGreaterThan(5);
    expect(pages.flatMap(({ rows }) => rows.map((row) => row.modRevision))).toEqual(
      Array.from({ length: 1000 }, (_, n) => n + 2),
    );
  });

  test("that times out or is canceled leaves no pin behind", async () => {
    fill(500);
    await expect(query({ sortBy: "/n" }, { timeoutMs: 5 })).rejects.toMatchObject({ code: "CONCORD_TIMEOUT" });
    const controller = new AbortController();
    const cancelled = fixture.query(queryOf(), { signal: controller.signal });
    controller.abort();
    expect(fixture.settle()).toBe(1);
    await expect(cancelled).rejects.toMatchObject({ code: "CONCORD_CANCELLED" });
    expectNoPins();
  });

  test("[C82] limits its response by the uncompressed size of the values", async () => {
    const large = compressed(put("", new Uint8Array(1_500_000)));
    for (let n = 0; n < 50; n += 1) fixture.write({ ...large, key: bytes(`k/${n}`) });
    expect((await query({})).count).toBe(6);
    await expect(query({ sortBy: "mod" })).rejects.toMatchObject({ code: "CONCORD_REQUEST_TOO_LARGE" });
    expect((await query({ sortBy: "mod", keysOnly: true })).rows).toHaveLength(50);
  });

  test("skips a corrupt value and counts it in unread, unless it does not need the value", async () => {
    fill(8);
    const whole = compressed(put("k/damaged", '{"n":1}'));
    fixture.write({ ...whole, value: whole.value.slice(0, -1) });
    expect(await query({})).toMatchObject({ count: 8, unread: 1 });
    expect(await query({ sortBy: "mod" })).toMatchObject({ count: 8, unread: 1 });
    expect(await query({ where: '{"not":{"/n":1}}', keysOnly: true })).toMatchObject({ count: 7, unread: 1 });
    expect(await query({ where: '{"key":"k/damaged"}', keysOnly: true })).toMatchObject({ count: 1, unread: 0 });
    expect(await fixture.diff(diffOf({ fromRevision: 9 }))).toMatchObject({ differences: [], unread: 1 });
    fixture.write(define("n", "k/", "/n"));
    fixture.settle();
    expect(await query({ where: '{"/n":1}' })).toMatchObject({ count: 1, unread: 1, explanation: { index: "n" } });
  });
});

describe("an index", () => {
  test("is chosen if it has the fewest entries, and at most a quarter of the keys", async () => {
    fill(100, (n) => ({ n, tenth: n % 10 }));
    for (const name of ["tenth", "n"]) fixture.write(define(name, "k/", `/${name}`));
    fixture.settle();
    const how = async (where: string, limit = 0): Promise<unknown> => (await query({ where, limit })).explanation;
    expect(await how('{"/tenth":3,"/n":{"lt":5}}')).toMatchObject({ index: "n", entries: 5, looked: 5, matched: 1 });
    expect(await how('{"/tenth":3,"/n":{"lt":20}}')).toMatchObject({ index: "tenth", entries: 10 });
    expect(await how('{"/tenth":3}', 2)).toMatchObject({ index: "tenth", looked: 2 });
    expect(await how('{"/n":{"lt":26}}')).toMatchObject({ index: undefined, looked: 100 });
  });

  test.each([
    "",
    "[]",
    '{"prefix":"k/"}',
    '{"prefix":1,"path":""}',
    '{"prefix":"","path":"n"}',
    '{"prefix":"","path":"","unique":true}',
  ])("defined as %j is invalid", async (definition) => {
    fixture.write(put(`${INDEX_PREFIX}bad`, definition));
    const [status] = await fixture.queries.indexes();
    expect(status?.state).toBe("invalid");
    expect(status?.reason).toMatch(/^The (definition|path) /);
  });

  test("[C83] beyond the 32nd is invalid until another one is deleted", async () => {
    for (let n = 0; n < 10_000; n += 1) fixture.write(define(`i${String(n).padStart(4, "0")}`, "k/", "/n"));
    fixture.write(define("a", "k/", "/n"));
    expect(await states()).toMatchObject({ i0031: "ready", i0032: "invalid", a: "invalid" });
    fixture.write(remove(`${INDEX_PREFIX}i0000`));
    expect(await states()).toMatchObject({ i0032: "ready" });
    expect(fixture.queries.activity.indexes).toHaveLength(32);
  });

  test("[C83] stays small for long strings and arrays, and treats __proto__ as an ordinary name", async () => {
    fill(8);
    fixture.write(define("x", "k/", "/__proto__/x"));
    fixture.write(put("k/long", `{"__proto__":{"x":"${"z".repeat(1_000_000)}"}}`));
    fixture.write(put("k/many", `{"__proto__":{"x":[${Array.from({ length: 5000 }, (_, n) => n).join()}]}}`));
    fixture.settle();
    expect(fixture.queries.activity.indexes[0]?.bytes).toBeLessThan(500);
    for (const where of ['{"/__proto__/x":4999}', '{"/__proto__/x":{"startsWith":"z"}}'])
      expect(await query({ where, keysOnly: true })).toMatchObject({ count: 1, explanation: { index: "x" } });
  });

  test("is dropped if it is the largest when memory is short, until it is defined again", async () => {
    fixture.limits.quotaBytes = 50_000;
    fixture.write(define("large", "k/", "/n"));
    fixture.write(define("small", "k/00000", "/n"));
    fill(100);
    expect(await states()).toEqual({ large: "noSpace", small: "ready" });
    expect(await query({ where: '{"/n":50}' })).toMatchObject({ count: 1 });
    fixture.write(define("small", "k/00000", "/n"));
    expect(await fixture.queries.indexes()).toMatchObject([{ state: "noSpace" }, { state: "ready" }]);
    expect(fixture.warnings).toHaveLength(1);
    fixture.write(remove("k/00002", "k0"));
    fixture.write(define("large", "k/", "/n"));
    expect(await states()).toEqual({ large: "ready", small: "ready" });
    expectNoPins();
  });

  test("delays readiness only at startup, and for at most a minute", () => {
    fixture.write(define("first", "k/", "/n"));
    expect(fixture.queries.isWarmingUp()).toBe(true);
    fixture.settle();
    expect(fixture.queries.isWarmingUp()).toBe(false);
    fixture.write(define("later", "k/", "/n"));
    expect(fixture.queries.isWarmingUp()).toBe(false);
    const slow = new QueryFixture();
    slow.write(define("first", "k/", "/n"));
    slow.pass(60_000);
    expect(slow.queries.isWarmingUp()).toBe(false);
  });

  test("[C81] that lags far behind is not used, and is rebuilt if that is less work", async () => {
    fixture.write(define("n", "", "/n"));
    fixture.settle();
    fill(110_000);
    const page = await query({ ...ALL, where: '{"/n":109999}' });
    expect(page).toMatchObject({ rows: [], cursor: bytes("k/099998"), explanation: { looked: 100_000 } });
    fixture.write(remove("k/00001", "k0"));
    fixture.turn();
    expect(await fixture.queries.indexes()).toMatchObject([{ state: "building" }]);
    fixture.settle();
    expect(await fixture.queries.indexes()).toMatchObject([{ state: "ready", entries: 10 }]);
  });
});
