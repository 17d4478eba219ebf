import { type Static, Type } from "typebox";
import { MISSING, PARTIAL } from "./partial-schema.ts";
import { CLOSED, name, optional, text } from "./schema-fields.ts";

// The JSON schemas of SQL queries and their results.

const SqlValue = Type.Union([Type.String(), Type.Number(), Type.Boolean(), Type.Null()]);

export const SqlQuery = Type.Object(
  {
    sql: name("One SELECT statement over the table `messages`."),
    params: optional(
      Type.Union([Type.Array(SqlValue), Type.Record(Type.String(), SqlValue)], {
        description: "Values for `?` and `$1`, or by name for `$name`.",
      }),
    ),
  },
  CLOSED,
);
export type SqlQuery = Static<typeof SqlQuery>;

export const SqlAllQuery = Type.Object(
  {
    ...SqlQuery.properties,
    sql: name("One SELECT over the tables `messages` and `people`. A period leaves out the people outside it."),
    since: optional(text("`messages` has only those from this time on: RFC 3339 with a time zone, or a date in UTC.")),
    until: optional(text("`messages` has only those before this time.")),
    partial: optional(PARTIAL),
  },
  CLOSED,
);
export type SqlAllQuery = Static<typeof SqlAllQuery>;

export const SqlResult = Type.Object({
  columns: Type.Array(Type.Object({ name: Type.String(), type: text("The DuckDB type.") })),
  rows: Type.Array(Type.Record(Type.String(), Type.Unknown())),
  missing: optional(MISSING),
});
export type SqlResult = Static<typeof SqlResult>;
