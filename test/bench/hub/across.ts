import assert from "node:assert/strict";
import { cpSync } from "node:fs";
import { join } from "node:path";
import { exportAll } from "../../../hub/cli/across/export-all.ts";
import type { ExportPage, SqlResult } from "../../../hub/history/model/schema.ts";
import { openEngine } from "../../../hub/history/open.ts";
import { fencedBlocks } from "../../repository/documents.ts";
import { MESSAGES_PER_PERSON, numberOf, population } from "./population.ts";
import type { Figures } from "./subjects.ts";
import { timed } from "./timing.ts";

// Runs the manual's queries over the last week of a shop, and exports the whole shop.

export const FIRST_QUERY = "conversations per day, first query (ms)";
export const REPEATED_QUERY = "conversations per day, repeated (ms)";
const WEEK_MS = 7 * 86_400_000;
const WRITERS = 100;

const manual = (words: string): string =>
  fencedBlocks("docs/hub/sql.md", "sql").find(({ code }) => code.includes(words))!.code;

export async function across(directory: string, people: number): Promise<Figures> {
  const dataDir = join(directory, "hub");
  cpSync(await population(people, join(directory, "..")), dataDir, { recursive: true });
  const engine = await openEngine({ dataDir });
  await using _closed = { [Symbol.asyncDispose]: () => engine.close() };
  // A running hub has loaded its directory.
  await engine.people({ sort: "active" });
  const since = new Date(Date.now() - WEEK_MS).toISOString();
  const rowsOf = async (sql: string) =>
    (JSON.parse(Buffer.from(await engine.sqlAll({ sql, since }, "json")).toString()) as SqlResult).rows;
  const time = (sql: string) => timed(async () => assert.notEqual((await rowsOf(sql)).length, 0));
  const write = () =>
    Promise.all(
      Array.from({ length: WRITERS }, (_, at) => engine.append(`whatsapp:${numberOf(at)}`, [{ text: "Hi" }])),
    );

  const figures: Figures = {};
  figures[FIRST_QUERY] = await time(manual("as conversations"));
  figures[REPEATED_QUERY] = await time(manual("as conversations"));
  figures["messages of the week"] = Number((await rowsOf("select count(*) as n from messages"))[0]!["n"]);
  await write();
  figures[`conversations per day, after ${WRITERS} people wrote (ms)`] = await time(manual("as conversations"));
  for (const [label, words] of [
    ["time to the first reply", "median("],
    ["a word, joined with all people", "%refund%"],
  ] as const) {
    // Dropping the tables also ends their process.
    await engine.across.forget();
    figures[`${label}, first query (ms)`] = await time(manual(words));
    figures[`${label}, repeated (ms)`] = await time(manual(words));
  }

  const source: Parameters<typeof exportAll>[0] = {
    people: (options) => engine.people(options),
    exportMessages: async (starts) =>
      JSON.parse((await engine.across.exportPage({ people: starts })).toString()) as ExportPage,
  };
  const exported = async (messages: number) =>
    (await timed(async () => assert.equal((await exportAll(source, join(directory, "export"))).messages, messages))) /
    1000;
  figures["export of everything (s)"] = await exported(people * MESSAGES_PER_PERSON + WRITERS);
  await write();
  figures[`export after ${WRITERS} people wrote (s)`] = await exported(WRITERS * (MESSAGES_PER_PERSON + 2));
  return figures;
}
