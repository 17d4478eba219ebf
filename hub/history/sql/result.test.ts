import { DuckDBInstance } from "@duckdb/node-api";
import { tableFromIPC } from "apache-arrow";
import { afterAll, describe, expect, onTestFinished, test, vi } from "vitest";
import { ListSource } from "../../../test/support/message-source.ts";
import type { SqlQuery, SqlResult } from "../model/schema.ts";
import { SqlRunner } from "./runner.ts";
import { LIMITS } from "../model/limits.ts";
import { encodeResult } from "./result.ts";

const runner = new SqlRunner();
afterAll(() => runner.close());
// The first message was written on the next day in this time zone.
vi.stubEnv("TZ", "Asia/Tokyo");

const ann = new ListSource("ann");
ann.put("a", { role: "user", sender: "Ann", text: "Hello", metadata: { tag: 1 }, content: [{ type: "text" }] });
ann.put("b", { content: "only a string", time: "0001-01-01T00:00:00.000Z" });

const json = async (sql: string, params?: SqlQuery["params"]) =>
  JSON.parse(Buffer.from(await runner.query(ann, { sql, ...(params && { params }) }, "json")).toString()) as SqlResult;
const arrow = async (sql: string) => tableFromIPC(await runner.query(ann, { sql }, "arrow"));

describe("JSON results", () => {
  test("the table has the documented columns", async () => {
    const { columns, rows } = await json("select * from messages order by position");
    expect(columns.map(({ name, type }) => `${name} ${type}`)).toEqual([
      ...["id", "conversation", "account", "direction", "status", "role", "sender", "text"].map(
        (name) => `${name} VARCHAR`,
      ),
      ...["position BIGINT", "changed BIGINT", "time TIMESTAMP WITH TIME ZONE"],
      ...["metadata JSON", "content JSON", "message JSON"],
    ]);
    const absent = { account: null, direction: null, role: null, sender: null, text: null, metadata: null };
    expect(rows).toEqual(
      [...ann.messages.values()].map((message) => ({ ...absent, ...message, person: undefined, message })),
    );
  });

  test.each([
    ["9007199254740992", 2 ** 53],
    ["-9007199254740993", "-9007199254740993"],
    ["(select sum(position) from messages)", 3],
    ["12.50", 12.5],
    ["1234567890.1234567890", "1234567890.1234567890"],
    ["['nan'::double, 'inf'::double, 0.25::double, null]", ["NaN", "Infinity", 0.25, null]],
    ["(select max(time)::date from messages)", "2027-01-05"],
    ["(select date_trunc('day', max(time)) from messages)", "2027-01-05T00:00:00.000Z"],
    ["timestamp '1969-12-31 23:59:59.999999'", "1969-12-31T23:59:59.999999Z"],
    ["'infinity'::timestamptz", "infinity"],
    ["interval 90 minute", "01:30:00"],
    ["'hi'::blob", "aGk="],
    ["(select histogram(position) from messages)", { 1: 1, 2: 1 }],
    ["{'a': [1::bigint], 'b': '[2]'::json}", { a: [1], b: [2] }],
    ["(1, 'a')", { 1: 1, 2: "a" }],
    [`'{"id": 122097329108006499, "n": 1.5}'::json`, { id: "122097329108006499", n: 1.5 }],
    ["'NaN'::json", "NaN"],
    ["chr(65279) || 'a' || chr(0)", "\uFEFFa\0"],
  ])("%s", async (expression, value) => {
    expect((await json(`select ${expression} as value`)).rows).toEqual([{ value }]);
  });

  test("keeps every column, whatever its name", async () => {
    const { rows } = await json(`select 1 as a, 2 as a, 3 as a_1, {'__proto__': 4} as __proto__, 5 as constructor`);
    expect(JSON.stringify(rows)).toBe('[{"a":1,"a_2":2,"a_1":3,"__proto__":{"__proto__":4},"constructor":5}]');
  });

  test("parameters are values, by position or by name", async () => {
    const values = ["'; drop table messages; --\0", 2 ** 40, 1e300, 0.5, true, null];
    const { rows } = await json("select ? as a, ? as b, ? as c, ? as d, ? as e, ? as f", values);
    expect(Object.values(rows[0]!)).toEqual(values);
    expect((await json("select $2 - $1 as n", [1, 3])).rows).toEqual([{ n: 2 }]);
    const named = await json("select id from messages where time > $since and role = $role", {
      role: "user",
      since: "2027-01-01T00:00:00Z",
    });
    expect(named.rows).toEqual([{ id: "a" }]);
  });

  test.each<[string, string, SqlQuery["params"]?]>([
    ["selec 1", 'syntax error at or near "selec"'],
    ["select missing from messages", '"missing" not found'],
    ["select text::int from messages", "Could not convert string 'Hello'"],
    ["select 1; select 2", "multiple statements"],
    ["-- nothing", "No statement"],
    ["select 1\0 + 1", "NUL"],
    ["delete from messages", "SELECT"],
    ["with gone as (delete from messages returning id) select * from gone", "read-only"],
    ["select if(range = 50000, error('late'), 1) from range(60000)", "late"],
    ["select ?, ?", "not provided", [1]],
    ["select $a", "no parameter $b", { b: 1 }],
  ])("%j is rejected with its cause", async (sql, cause, params) => {
    await expect(json(sql, params)).rejects.toMatchObject({
      code: "CONCORD_INVALID_ARGUMENT",
      message: expect.stringContaining(cause),
    });
    expect((await json("select count(*) as n from messages")).rows).toEqual([{ n: 2 }]);
  });

  test("a result has at most 100,000 rows", async () => {
    expect((await json("from range(100000)")).rows.at(-1)).toEqual({ range: 99_999 });
    await expect(json("from range(1000000000000)")).rejects.toMatchObject({ code: "CONCORD_REQUEST_TOO_LARGE" });
  });
});

describe("Arrow results, read by apache-arrow", () => {
  test("columns keep their types and values", async () => {
    const table = await arrow(`
      select text, position, time, time::date as day, sum(position) over () as total, content, [1, null] as list,
        {'big': 122097329108006499} as struct, map {'k': 0.5::double} as map, position = 1 as first
      from messages order by position`);
    expect(table.schema.fields.map(String)).toEqual([
      ...["text: Utf8", "position: Int64", "time: Timestamp<MICROSECOND, UTC>", "day: Date32<DAY>"],
      ...["total: Decimal[38e0]", "content: Utf8", "list: List<Int32>", "struct: Struct<{big:Int64}>"],
      ...["map: Map<{key:Utf8, value:Float64}>", "first: Bool"],
    ]);
    const column = (name: string) => [...table.getChild(name)!] as Iterable<unknown>[];
    expect(column("text")).toEqual(["Hello", null]);
    expect(column("position")).toEqual([1n, 2n]);
    expect(column("time")[0]).toBe(Date.UTC(2027, 0, 5, 23, 30));
    expect(column("day")[0]).toBe(Date.UTC(2027, 0, 5));
    expect(column("total").map(String)).toEqual(["3", "3"]);
    expect(column("content")).toEqual(['[{"type":"text"}]', '"only a string"']);
    expect([...column("list")[0]!]).toEqual([1, null]);
    expect([...column("struct")[0]!]).toEqual([["big", 122097329108006499n]]);
    expect([...column("map")[0]!]).toEqual([["k", 0.5]]);
    expect(column("first")).toEqual([true, false]);
  });

  test("results with no rows, many batches or any type of DuckDB can be read", async () => {
    const empty = await arrow("select * from messages where false");
    expect([empty.numRows, empty.numCols]).toEqual([0, 14]);
    const long = await arrow("from range(5000)");
    expect([...long.getChild("range")!]).toEqual(Array.from({ length: 5000 }, (_, index) => BigInt(index)));
    expect((await arrow("from test_all_types()")).numRows).toBe((await json("from test_all_types()")).rows.length);
  });
});

test.each(["json", "arrow"] as const)("a result in %s ends at its size limit, which is 256 MiB", async (format) => {
  expect(LIMITS.sqlBytes).toBe(256 * 2 ** 20);
  using _ = vi.spyOn(LIMITS, "sqlBytes", "get").mockReturnValue(2 ** 20);
  const instance = await DuckDBInstance.create(":memory:", { threads: "1" });
  const connection = await instance.connect();
  onTestFinished(() => [connection, instance].forEach((each) => each.closeSync()));
  const result = await connection.stream("select repeat('x', 300) from range(100000)");
  await expect(Array.fromAsync(encodeResult(result, format))).rejects.toMatchObject({
    code: "CONCORD_REQUEST_TOO_LARGE",
    message: expect.stringContaining("more than 1 MiB") as string,
  });
});
