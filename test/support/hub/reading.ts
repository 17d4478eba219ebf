import type { Engine } from "../../../hub/history/engine.ts";
import type { Backend } from "../../../hub/history/model/backend.ts";
import type { Message, Page, SqlAllQuery, SqlQuery, SqlResult } from "../../../hub/history/model/schema.ts";

type Rows = SqlResult["rows"];

export async function allPages<Item>(read: (cursor: string | undefined) => Promise<Page<Item>>): Promise<Item[]> {
  const items: Item[] = [];
  for (let page = await read(undefined); ; page = await read(page.cursor)) {
    items.push(...page.items);
    if (page.cursor === undefined) return items;
  }
}

/** Returns all of a person's messages, oldest first. */
export const messagesOf = async (history: Pick<Backend, "list">, person: string): Promise<Message[]> =>
  (await allPages((cursor) => history.list(person, { limit: 1000, cursor }))).reverse();

/** Returns all of a person's texts, oldest first. */
export const textsOf = async (history: Pick<Backend, "list">, person: string): Promise<(string | undefined)[]> =>
  (await messagesOf(history, person)).map(({ text }) => text);

/** Parses the JSON of a SQL result. */
export const rowsIn = (bytes: Uint8Array): Rows => (JSON.parse(Buffer.from(bytes).toString()) as SqlResult).rows;

export const rowsOf = async (
  history: Backend,
  person: string,
  sql: string,
  params: SqlQuery["params"] = [],
): Promise<Rows> => rowsIn(await history.sql(person, { sql, params }, "json"));

/** Runs SQL over all people. */
export const rowsOfAll = async (
  engine: Engine,
  sql: string,
  period: Partial<SqlAllQuery> = {},
  caller?: string,
): Promise<Rows> => rowsIn(await engine.sqlAll({ sql, ...period }, "json", { caller }));
