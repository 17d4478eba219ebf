import type { TSchema } from "typebox";
import type { ErrorCode } from "../../../../common/errors.ts";
import type { AccessChange, StoredOf } from "../../../machine/access/objects.ts";
import type { AccessView } from "../../../machine/access/table.ts";
import { deleting, existing, NOT_FOUND } from "../../../service/access/changes.ts";
import type { AccessOptions } from "../../../service/access/service.ts";
import { type Endpoint, endpoint, json, PROBLEMS_OF_CLUSTER } from "../endpoint.ts";
import type { Exchange } from "../exchange.ts";
import {
  changed,
  checkConditions,
  NAME_PARAMETER,
  nameOf,
  PAGE_QUERY,
  pageOf,
  PROBLEMS_OF_CHANGES,
  sendObject,
} from "./objects.ts";

type NamedKind = "user" | "role" | "tenant" | "issuer";

const titleOf = (kind: NamedKind): string => kind.charAt(0).toUpperCase() + kind.slice(1);

interface Definition<Kind extends NamedKind> {
  readonly kind: Kind;
  readonly schema: TSchema;
  readonly info: (object: StoredOf<Kind>, access: AccessView, exchange: Exchange) => { readonly epoch: number };
  readonly get: { readonly summary: string; readonly options?: (name: string) => AccessOptions };
  readonly remove: {
    readonly summary: string;
    readonly problems?: readonly ErrorCode[];
    /** By default, the change deletes only the object. */
    readonly change?: (object: StoredOf<Kind>, access: AccessView) => AccessChange;
  };
}

/** Defines the endpoints that read and delete an object by its name. */
export function objectEndpoints<Kind extends NamedKind>({
  kind,
  schema,
  info,
  get,
  remove: { summary, problems = [], change = deleting },
}: Definition<Kind>): { get: Endpoint; remove: Endpoint } {
  const at = { path: `/admin/v1/${kind}s/{name}` as "/{name}", parameters: { name: NAME_PARAMETER } };
  return {
    get: endpoint({
      id: `get${titleOf(kind)}`,
      method: "GET",
      ...at,
      summary: get.summary,
      responses: [json(`The ${kind}`, schema, ["ETag"])],
      problems: [...PROBLEMS_OF_CLUSTER, NOT_FOUND[kind]],
      async handle(exchange, { path }) {
        const name = nameOf(path.name);
        const read = (access: AccessView) => info(existing(access, kind, name), access, exchange);
        sendObject(exchange, await exchange.services.access.read(exchange.principal(), read, get.options?.(name)));
      },
    }),
    remove: endpoint({
      id: `delete${titleOf(kind)}`,
      method: "DELETE",
      ...at,
      summary,
      headers: ["If-Match"],
      responses: [json(`The deleted ${kind}`, schema)],
      problems: [...PROBLEMS_OF_CHANGES, NOT_FOUND[kind], ...problems],
      async handle(exchange, { path }) {
        const deleted = await changed(exchange, (access) => {
          const object = existing(access, kind, nameOf(path.name));
          checkConditions(exchange, kind, object);
          return { change: change(object, access), answer: info(object, access, exchange) };
        });
        exchange.send(deleted);
      },
    }),
  };
}

/** Defines the endpoint that lists the objects of a kind in pages. */
export const listEndpoint = <Kind extends NamedKind>(
  kind: Kind,
  summary: string,
  schema: TSchema,
  info: Definition<Kind>["info"],
): Endpoint =>
  endpoint({
    id: `list${titleOf(kind)}s`,
    method: "GET",
    path: `/admin/v1/${kind}s` as "/",
    summary,
    query: PAGE_QUERY,
    responses: [json(`A page of ${kind}s`, schema)],
    problems: PROBLEMS_OF_CLUSTER,
    async handle(exchange, { query }) {
      const read = (access: AccessView) => pageOf(access.all(kind), query, (each) => info(each, access, exchange));
      exchange.send(await exchange.services.access.read(exchange.principal(), read));
    },
  });
