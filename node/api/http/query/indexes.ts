import { INDEX_PREFIX } from "../../../contract/reserved-keys.ts";
import { type IndexInfo, IndexList } from "../../../contract/rest-query.ts";
import type { IndexStatus } from "../../../contract/wire/query-types.ts";
import { endpoint, type EndpointGroup, json, PROBLEMS_OF_CLUSTER } from "../endpoint.ts";

const list = endpoint({
  id: "listIndexes",
  method: "GET",
  path: "/api/v1/indexes",
  summary: "Lists the indexes, with their state on this member",
  description:
    `To create an index, put \`{"prefix": "services/", "path": "/env"}\` into the key \`${INDEX_PREFIX}<name>\`. ` +
    `To remove it, delete that key. A tenant uses the key \`<its prefix>${INDEX_PREFIX}<name>\`.`,
  responses: [json("The indexes", IndexList)],
  problems: PROBLEMS_OF_CLUSTER,
  async handle(exchange) {
    const { revision, reply } = await exchange.services.query.indexes(exchange.principal(), {});
    const tenants = reply.tenantPrefixes === undefined ? {} : { tenantPrefixes: [...reply.tenantPrefixes] };
    exchange.send({ items: reply.indexes.map(indexJson), revision, ...tenants } satisfies IndexList);
  },
});

export const INDEXES: EndpointGroup = {
  name: "indexes",
  description: "Secondary indexes for queries",
  endpoints: [list],
};

function indexJson({ name, prefix, path, state, reason, entries, bytes }: IndexStatus): IndexInfo {
  return {
    name,
    prefix,
    path,
    state,
    reason,
    ...(entries === undefined || bytes === undefined ? {} : { entries, bytes }),
  };
}
