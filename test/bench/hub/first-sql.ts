import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { join } from "node:path";
import { promisify } from "node:util";
import { DuckDBInstance } from "@duckdb/node-api";
import { Prng } from "../../support/prng.ts";
import { quantile } from "../../support/quantile.ts";
import { chatMessage } from "./chats.ts";
import { type Figures, openSubject, REPORT, SUBJECTS, type SubjectName } from "./subjects.ts";
import { timed } from "./timing.ts";

// Compares the first query of an open history with SQLite, and with a new process that queries a plain Parquet file.

export const FIRST = "Concord, first SQL (ms)";
export const DUCKDB = "new DuckDB process on plain Parquet (ms)";
const SQLITE = "SQLite, first SQL (ms)";
const ROUNDS = 3;
const BATCH = 500;

/** The peer is plain JavaScript, and loads nothing but DuckDB. */
const PEER = `
  const { DuckDBInstance } = require("@duckdb/node-api");
  DuckDBInstance.create().then(async (instance) => {
    const connection = await instance.connect();
    console.log((await connection.runAndReadAll(process.argv[1])).getRowObjectsJson().length);
  });`;

const node = async (...args: string[]): Promise<string> =>
  (await promisify(execFile)(process.execPath, args, { cwd: import.meta.dirname })).stdout;

/** Each figure is the median of new processes. They alternate, so that all see the same conditions. */
export async function firstSql(directory: string, messages: number): Promise<Figures> {
  const file = join(directory, "plain.parquet");
  await fill(directory, file, messages);
  const rounds: Figures[] = [];
  for (let round = 0; round < ROUNDS; round++) {
    const query = async (name: SubjectName) => JSON.parse(await node(import.meta.filename, name, directory)) as Result;
    const [ours, sqlite] = [await query("Concord"), await query("SQLite")];
    const sql = REPORT.replace("from messages", `from '${file}'`);
    const duckdb = await timed(async () => assert.equal(Number(await node("-e", PEER, sql)), ours.rows));
    assert.equal(ours.rows, sqlite.rows);
    rounds.push({ [FIRST]: ours.firstMs, [DUCKDB]: duckdb, [SQLITE]: sqlite.firstMs, ...ours.later });
  }
  const median = (label: string): number =>
    quantile(
      rounds.map((figures) => figures[label]!),
      0.5,
    );
  return {
    ...Object.fromEntries(Object.keys(rounds[0]!).map((label) => [label, median(label)])),
    "first SQL ÷ DuckDB": median(FIRST) / median(DUCKDB),
    "first SQL ÷ SQLite": median(FIRST) / median(SQLITE),
  };
}

async function fill(directory: string, file: string, messages: number): Promise<void> {
  const subjects = await Promise.all(SUBJECTS.map((name) => openSubject(name, directory, false)));
  const random = new Prng(1);
  for (let first = 0; first < messages; first += BATCH) {
    const batch = Array.from({ length: BATCH }, (_, index) => chatMessage(random, first + index));
    for (const subject of subjects) await subject.append("ann", batch);
  }
  await writePlainFile(file, messages);
  for (const subject of subjects) {
    await subject.flush();
    await subject.close();
  }
}

async function writePlainFile(file: string, messages: number): Promise<void> {
  const instance = await DuckDBInstance.create();
  const connection = await instance.connect();
  await connection.run("create table given (conversation varchar, role varchar, time varchar, text varchar)");
  const appender = await connection.createAppender("given");
  const random = new Prng(1);
  for (let number = 0; number < messages; number++) {
    const { conversation, role, time, text } = chatMessage(random, number);
    for (const value of [conversation, role, time, text]) appender.appendVarchar(value);
    appender.endRow();
  }
  appender.closeSync();
  const rows = "select uuid()::varchar as id, * replace (time::timestamptz as time) from given";
  await connection.run(`copy (${rows}) to '${file}' (compression zstd)`);
  connection.closeSync();
  instance.closeSync();
}

interface Result {
  readonly firstMs: number;
  readonly rows: number;
  readonly later: Figures;
}

if (import.meta.main) {
  const [name, directory] = process.argv.slice(2) as [SubjectName, string];
  const subject = await openSubject(name, directory, true);
  let rows = 0;
  const firstMs = await timed(async () => (rows = (await subject.report("ann")).length));
  const later =
    name === "Concord" ? { "Concord, the same SQL again (ms)": await timed(() => subject.report("ann")) } : {};
  await subject.close();
  console.log(JSON.stringify({ firstMs, rows, later } satisfies Result));
}
