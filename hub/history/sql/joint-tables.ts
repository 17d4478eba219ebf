import { blobValue } from "@duckdb/node-api";
import type { SqlQuery } from "../model/schema.ts";
import { type Database, LINES } from "./database.ts";
import type { JointChange, Reads, View } from "./joint.ts";
import { scansOf } from "./plan.ts";
import { COLUMNS, FIELDS, PEOPLE_TYPES, TYPES } from "./table.ts";

// The tables of a database with several people, in a SQL process. `loaded.messages` can have more than a query asks
// for, so the query gets a view of it.

const columnsOf = (types: object): string =>
  Object.entries(types)
    .map(([name, type]) => `"${name}" ${type as string}`)
    .join();
const MESSAGES = `(${columnsOf({ person: "VARCHAR", ...TYPES })})`;

export const jointTables = ({ isAll }: View): string =>
  `create schema loaded; create table loaded.messages ${MESSAGES}` +
  (isAll ? `; create table people (${columnsOf(PEOPLE_TYPES)})` : "");

/** Sets the view for a query, and returns what the query can read. */
export async function planJoint(database: Database, query: SqlQuery, view: View): Promise<Reads> {
  // The plan of a view reads all its columns, so an empty table stands in for it.
  await database.write(`drop view if exists messages; create table messages ${MESSAGES}`);
  const scans = await database.inspect(query, scansOf, [undefined]);
  await database.write(`
    drop table messages;
    create view messages as from loaded.messages
    where time >= make_timestamptz(${view.sinceMs}000) and time < make_timestamptz(${view.untilMs}000)
    ${view.isAll ? "" : "order by time, person, position"}`);
  const ofMessages = scans.filter((scan) => scan?.table !== "people");
  return {
    columns: ofMessages.length === 0 ? undefined : ofMessages.flatMap((scan) => scan?.columns ?? COLUMNS),
    hasPeople: scans.some((scan) => scan?.table !== "messages"),
  };
}

export async function changeJoint(database: Database, change: JointChange): Promise<void> {
  if (change.kind === "remove") {
    const names = `select unnest(json_transform($1::varchar, '["VARCHAR"]'))`;
    return database.write(`delete from loaded.messages where person in (${names})`, [JSON.stringify(change.names)]);
  }
  const isPeople = change.table === "people";
  const table = isPeople ? "people" : "loaded.messages";
  if (change.kind === "clear")
    return database.write(`create or replace table ${table} ${isPeople ? `(${columnsOf(PEOPLE_TYPES)})` : MESSAGES}`);
  const types = JSON.stringify(isPeople ? PEOPLE_TYPES : { person: "VARCHAR", ...FIELDS });
  if (!isPeople) database.size += change.lines.length;
  await database.write(
    `insert into ${table} select fields.* ${isPeople ? "" : change.isWhole ? ", line" : ", null"}
     from (select json_transform(line, '${types}') as fields, line from ${LINES})`,
    [blobValue(Buffer.from(change.lines).subarray(0, -1))],
  );
}
