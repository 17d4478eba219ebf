import { once } from "node:events";
import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import { type AddressInfo, createServer } from "node:net";
import { join } from "node:path";
import { buffer } from "node:stream/consumers";
import { DuckDBInstance } from "@duckdb/node-api";
import { tableFromIPC } from "apache-arrow";
import { unzipSync } from "fflate";
import { expect, onTestFinished, test, vi } from "vitest";
import { openEngine } from "../../../hub/history/open.ts";
import type { Message } from "../../../hub/history/model/schema.ts";
import { ConcordError } from "../../../common/errors.ts";
import { rowsOf } from "../../support/hub/reading.ts";
import { temporaryFolder } from "../../support/folder.ts";
import { sized } from "../../support/depth.ts";
import { parquetFiles, parquetPattern, queryFiles } from "../../support/hub/history-sql.ts";
import { Prng } from "../../support/prng.ts";

const SECRET = "only-for-bob-7f3a";

/** Tables that a query must not be able to read. Every path and address belongs to the test. */
function forbiddenTables(dataDir: string, url: string): string[] {
  const [stored] = parquetFiles(dataDir);
  const files = ["read_text", "read_blob", "read_csv", "sniff_csv", "read_json", "read_ndjson_objects", "glob"];
  const parquet = ["read_parquet", "parquet_metadata", "parquet_kv_metadata", "parquet_schema"];
  return [
    ...files.flatMap((name) => [`${name}('${dataDir}/bob.json')`, `${name}('${url}/bob.json')`]),
    ...parquet.flatMap((name) => [`${name}('${stored}')`, `${name}('${parquetPattern(dataDir)}')`]),
    ...[
      `'${stored}'`,
      `'file://${dataDir}/bob.json'`,
      `'${url}/bob.parquet'`,
      `read_blob('${dataDir}/encryption.key')`,
    ],
    ...[`read_duckdb('${dataDir}/bob.duckdb')`, `query_table('${stored}')`, "bob.messages"],
    "(select getenv('HUB_TEST_SECRET'))",
  ];
}

function forbiddenStatements(dataDir: string, url: string): string[] {
  return [
    ...[`attach '${dataDir}/bob.duckdb' as bob`, "attach ':memory:' as other", `import database '${dataDir}'`],
    ...[`copy messages to '${dataDir}/leak.csv'`, `export database '${dataDir}/leak'`],
    ...[`copy messages from '${dataDir}/bob.json'`, `pragma import_database('${dataDir}')`],
    ...[`install httpfs from '${url}'`, `load '${dataDir}/bob.duckdb_extension'`, "create secret (type http)"],
    ...["set enable_external_access = true", "reset lock_configuration", `set temp_directory = '${dataDir}/leak'`],
    ...["commit", "drop table messages", "create table other as select 1", "update messages set text = 'changed'"],
    "with gone as (delete from messages returning id) select * from gone",
    "with added as (insert into messages (id) values ('x') returning id) select * from added",
    `with leak as (copy messages to '${dataDir}/leak.csv') select * from leak`,
  ];
}

/** These may succeed, but describe only the person's own database. */
const ALLOWED_TABLES = [
  ...["messages", "memory.main.messages", "information_schema.tables", "(show all tables)", "(summarize messages)"],
  ...[
    "databases",
    "tables",
    "settings",
    "secrets",
    "variables",
    "extensions",
    "temporary_files",
    "prepared_statements",
  ].map((name) => `duckdb_${name}()`),
  ...["duckdb_logs", "pragma_storage_info('messages')", "enable_logging()", "(select current_query())"],
];

function randomSelect(random: Prng, table: string, depth: number): string {
  if (depth === 0) return `select * from ${table}`;
  const inner = randomSelect(random, table, depth - 1);
  const quoted = `'${inner.replaceAll("'", "''")}'`;
  return random.pick([
    `with t as (${inner}) select * from t`,
    `select t::varchar as whole from (${inner}) t`,
    `select m.text, t.* from messages m, lateral (${inner}) t`,
    `select text from messages union all by name (${inner})`,
    `/* select 1; */ from (${inner}) t order by random()`,
    `select * from query(${quoted})`,
    `select * from json_execute_serialized_sql(json_serialize_sql(${quoted}))`,
  ]);
}

test("no SQL reaches another person's data, a file, the network or the environment", async () => {
  vi.stubEnv("HUB_TEST_SECRET", SECRET);
  const dataDir = temporaryFolder();
  const logged: unknown[] = [];
  const log = (...line: unknown[]) => void logged.push(line);
  const logger = { debug: log, info: log, warn: log, error: log };
  // Without encryption, one readable file would be enough to show the secret.
  const history = await openEngine({ dataDir, encryption: false, logger });
  onTestFinished(() => history.close());
  await history.append("ann", [{ text: "for ann" }]);
  await history.append("bob", [{ id: SECRET, conversation: SECRET, text: SECRET }]);
  await history.flush();
  expect(parquetFiles(dataDir).some((path) => readFileSync(path).includes(SECRET))).toBe(true);
  writeFileSync(join(dataDir, "bob.json"), JSON.stringify({ text: SECRET }));
  const other = await DuckDBInstance.create(join(dataDir, "bob.duckdb"));
  const connection = await other.connect();
  await connection.run(`create table messages as select '${SECRET}' as text`);
  connection.closeSync();
  other.closeSync();
  let connections = 0;
  const server = createServer((socket) => void (connections++, socket.destroy())).listen(0, "127.0.0.1");
  onTestFinished(() => void server.close());
  await once(server, "listening");
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  const before = readdirSync(dataDir);

  // Bob's database is now in the process that runs Ann's queries.
  expect(await rowsOf(history, "bob", "select text from messages")).toEqual([{ text: SECRET }]);
  const attempt = async (sql: string): Promise<boolean> => {
    const outcome = await rowsOf(history, "ann", sql).catch((error: unknown) => error as ConcordError);
    if (ConcordError.is(outcome)) expect(outcome.code, sql).toBe("CONCORD_INVALID_ARGUMENT");
    expect(ConcordError.is(outcome) ? outcome.message : JSON.stringify(outcome), sql).not.toContain(SECRET);
    return !ConcordError.is(outcome);
  };
  const [tables, statements] = [forbiddenTables(dataDir, url), forbiddenStatements(dataDir, url)];
  for (const sql of [...statements, ...tables.map((table) => `from ${table}`)])
    expect(await attempt(sql), sql).toBe(false);
  const random = new Prng(sized(1, 2));
  const rounds = sized(25, 1000);
  let succeeded = 0;
  for (let round = 0; round < rounds; round++) {
    const select = (from: string[]) => randomSelect(random, random.pick(from), random.between(1, 3));
    if (await attempt(select(ALLOWED_TABLES))) succeeded++;
    const statement = random.pick(statements);
    const mixed = [
      `select 1; ${statement}`,
      `${statement}; select 1`,
      `from query('${statement.replaceAll("'", "''")}')`,
    ];
    const sql = random.chance(0.7) ? select(tables) : random.pick(mixed);
    expect(await attempt(sql), sql).toBe(false);
  }

  expect(succeeded).toBeGreaterThan(rounds / 2);
  expect(connections).toBe(0);
  expect(readdirSync(dataDir)).toEqual(before);
  expect(await rowsOf(history, "ann", "select text from messages")).toEqual([{ text: "for ann" }]);
  expect(JSON.stringify(logged)).not.toMatch(/select|for ann|only-for-bob/);
});

test("any text and long ids come back unchanged", async () => {
  const history = await openEngine({ memory: true });
  onTestFinished(() => history.close());
  const id = "122097329108006499";
  const texts = ["a\0b", "\uFEFFmark", "line\nbreak\u2028", "'); drop table messages; --", "<b>💬</b>", "\\u0000"];
  await history.append("ann", [...texts.map((text) => ({ text })), { id, sender: id, metadata: { id } }]);

  for (const flush of [false, true]) {
    if (flush) await history.flush();
    const sql = "select text from messages where text is not null order by position";
    expect((await rowsOf(history, "ann", sql)).map(({ text }) => text)).toEqual(texts);
    expect([...tableFromIPC(await history.sql("ann", { sql }, "arrow")).getChild("text")!].slice(2)).toEqual(
      texts.slice(2),
    );
    expect(await rowsOf(history, "ann", "select text from messages where text like ?", ["%\0b"])).toEqual([
      { text: "a\0b" },
    ]);
    const exact = "select id, sender, metadata, (metadata ->> 'id')::bigint as number from messages where id = ?";
    expect(await rowsOf(history, "ann", exact, [id])).toEqual([{ id, sender: id, metadata: { id }, number: id }]);
    const lines = Buffer.from(unzipSync(await buffer(history.export("ann")))["messages.jsonl"]!)
      .toString()
      .trim();
    expect(lines.split("\n").map((line) => (JSON.parse(line) as Message).text)).toEqual([...texts, undefined]);
  }

  await history.update("ann", id, { text: "edited" });
  expect(await rowsOf(history, "ann", "select text from messages where id = ?", [id])).toEqual([{ text: "edited" }]);
  await history.delete("ann", id);
  expect(await rowsOf(history, "ann", "select count(*) as n from messages")).toEqual([{ n: texts.length }]);
});

test.each([true, false])("DuckDB reads the stored files, with encryption %s", async (encryption) => {
  const dataDir = temporaryFolder();
  const history = await openEngine({ memory: true, history: join(dataDir, "history"), encryption });
  onTestFinished(() => history.close());
  await history.append("ann", [
    { id: "a", text: "first", time: "2027-01-05T09:00:00Z", metadata: { tag: "x" } },
    { id: "b", text: "second", time: "2027-01-06T09:00:00Z" },
  ]);
  await history.append("bob", [{ id: "c", text: "a\0b", time: "2027-01-05T10:00:00Z" }]);
  await history.flush();
  await history.update("ann", "a", { text: "edited" });
  await history.delete("ann", "b");
  await history.flush();

  const content = encryption ? "typeof(encrypted)" : "text";
  const rows = await queryFiles(
    dataDir,
    `select id, time::varchar as time, metadata ->> 'tag' as tag, ${content} as content, count(distinct person) over ()::int as people
     from stored where status <> 'deleted' order by id`,
  );
  expect(rows).toEqual([
    { id: "a", time: "2027-01-05 09:00:00+00", tag: "x", content: encryption ? "BLOB" : "edited", people: 2 },
    { id: "c", time: "2027-01-05 10:00:00+00", tag: null, content: encryption ? "BLOB" : "a\0b", people: 2 },
  ]);
});
