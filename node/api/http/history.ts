import type { KeyValue } from "../../contract/operations.ts";
import { Compact, History, type HistoryRow, Written } from "../../contract/rest.ts";
import { LIST_LIMIT_DEFAULT } from "../../contract/rest-limits.ts";
import { keyJson, rowJson } from "../../contract/rest-row.ts";
import {
  json,
  jsonBody,
  endpoint,
  type EndpointGroup,
  PROBLEMS_OF_READS,
  PROBLEMS_OF_WRITES,
  READ_HEADERS,
} from "./endpoint.ts";
import { TRUNCATE_QUERY, KEY_PARAMETER, READ_QUERY, readMode, integerParameter } from "./parameters.ts";
import { diff, revert } from "./query/differences.ts";
import { pathKey } from "./row.ts";
import { later, sendRows } from "./row-response.ts";

const show = endpoint({
  id: "getHistory",
  method: "GET",
  path: "/api/v1/history/{key}",
  summary: "Lists the changes to a key since the last compaction, newest first",
  description:
    "`from` and `to` are inclusive mod revisions; a compacted revision is rejected. Omit them to cover all " +
    "retained history, in which the oldest item is the entry as it was at the compaction. A key that never existed " +
    "has no items.",
  parameters: { key: KEY_PARAMETER },
  query: {
    from: integerParameter("Oldest mod revision to return; 0: no lower bound"),
    to: integerParameter("Newest mod revision to return; 0: no upper bound"),
    limit: integerParameter(`Maximum number of items; 0: no limit; default: ${LIST_LIMIT_DEFAULT}`),
    ...TRUNCATE_QUERY,
    ...READ_QUERY,
  },
  responses: [json("The history", History, READ_HEADERS)],
  problems: ["CONCORD_KEY_EMPTY", ...PROBLEMS_OF_READS],
  async handle(exchange, { path, query }) {
    const requested = {
      type: "history",
      key: pathKey(path.key),
      fromRevision: query.from ?? 0,
      toRevision: query.to ?? 0,
      limit: query.limit ?? LIST_LIMIT_DEFAULT,
    } as const;
    const { level, options } = readMode(query);
    const { revision, reply } = exchange.read(
      await exchange.services.kv.history(exchange.principal(), requested, level, { ...options, memory: exchange.load }),
    );
    const oldest = reply.rows.at(-1);
    await sendRows(exchange, {
      items: reply.rows.map((row) => later(() => historyJson(row))),
      revision,
      ...(reply.more && oldest !== undefined ? { next: oldest.modRevision - 1 } : {}),
    } satisfies History);
  },
});

const compact = endpoint({
  id: "compact",
  method: "POST",
  path: "/api/v1/compact",
  summary: "Discards the history before a revision; that revision and later ones remain readable",
  headers: ["Idempotency-Key"],
  body: jsonBody(Compact),
  responses: [json("Discarded", Written, ["Concord-Replayed"])],
  problems: ["CONCORD_COMPACTED", "CONCORD_FUTURE_REVISION", ...PROBLEMS_OF_WRITES],
  async handle(exchange, { body }) {
    const { kv } = exchange.services;
    const { revision: before } = await body();
    const response = await kv.compact(exchange.principal(), before, exchange.writeOptions());
    const { revision } = exchange.written(response);
    exchange.send({ revision } satisfies Written);
  },
});

export const HISTORY: EndpointGroup = {
  name: "history",
  description: "Earlier versions of keys, and compaction",
  endpoints: [show, diff, revert, compact],
};

function historyJson(row: KeyValue): HistoryRow {
  if (row.version === 0) return { type: "delete", ...keyJson(row.key), modRevision: row.modRevision };
  return { type: "put", ...rowJson(row, false) };
}
