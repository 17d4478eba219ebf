import * as schema from "../../history/model/schema.ts";
import { BYTES, json, JSON_TYPE, type Route, route } from "../route.ts";
import { callerKey } from "../shares/caller-key.ts";

const ARROW_TYPE = "application/vnd.apache.arrow.stream";

/** The operations that query messages with SQL. */
export const SQL_ROUTES: readonly Route[] = [
  route({
    id: "sql",
    method: "POST",
    path: "/v1/people/{person}/sql",
    permission: "read",
    priority: "query",
    summary: "Runs one SELECT over the person's messages. Accept chooses between JSON and Arrow",
    body: schema.SqlQuery,
    response: { ...json(schema.SqlResult), [ARROW_TYPE]: BYTES },
    async handle({ engine, admission, exchange, names, body }) {
      const format = exchange.accepts(JSON_TYPE, ARROW_TYPE) === ARROW_TYPE ? "arrow" : "json";
      const result = await engine.sql(
        names.person,
        body as schema.SqlQuery,
        format,
        exchange.signal,
        callerKey(admission.caller),
      );
      exchange.send(result, format === "arrow" ? ARROW_TYPE : JSON_TYPE);
    },
  }),
];
