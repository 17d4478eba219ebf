import type { TSchema } from "typebox";
import { VERSION } from "../../node/package.ts";
import * as schema from "../history/schema.ts";
import { Problem } from "./problem.ts";
import { JSON_TYPE, type Route, statusOf } from "./route.ts";

const STRING = { type: "string" };
const { Message, NewMessage, MessagePatch, MessagePage, HistoryEvent, FileInfo, SqlQuery, SqlResult } = schema;
const NAMED = { Message, NewMessage, MessagePatch, MessagePage, HistoryEvent, FileInfo, SqlQuery, SqlResult, Problem };
const NAMES = new Map<unknown, string>(Object.entries(NAMED).map(([name, named]) => [named, name]));

export function openApiDocument(routes: readonly Route[]): object {
  const paths: Record<string, Record<string, object>> = {};
  for (const route of routes) (paths[route.path] ??= {})[route.method.toLowerCase()] = operationOf(route);
  return {
    openapi: "3.1.0",
    info: { title: "Concord hub", version: VERSION, description: "The message history of each person." },
    paths: withReferences(paths),
    components: {
      schemas: mapValues(NAMED, (named) => withReferences({ ...named })),
      securitySchemes: {
        bearer: { type: "http", scheme: "bearer", description: "A token of a Concord user, or of a person." },
        query: { type: "apiKey", in: "query", name: "token", description: "Only a person's token." },
      },
    },
  };
}

function operationOf(route: Route): object {
  const { id, summary, permission, query, headers = {}, body, response, responseHeaders = {} } = route;
  const required = query?.required ?? [];
  const names = [...route.path.matchAll(/\{(\w+)\}/g)].map(([, name]) => name);
  const inQuery =
    "The name, if the path has `-` in its place. Proxies and browsers can change a path, but not a query.";
  const success = {
    description: "Success",
    headers: mapValues(
      { ...responseHeaders, "X-Request-Id": "The caller's id for the request, or a new one." },
      (description) => ({ description, schema: STRING }),
    ),
    content: response && contentOf(response),
  };
  return {
    operationId: id,
    summary,
    "x-permission": permission,
    security: permission === "public" ? [] : [{ bearer: [] }, { query: [] }],
    parameters: [
      ...names.map((name) => ({ name, in: "path", required: true, schema: STRING })),
      ...names.map((name) => ({ name, in: "query", description: inQuery, schema: STRING })),
      ...Object.entries(query?.properties ?? {}).map(([name, schema]) => ({
        name,
        in: "query",
        required: required.includes(name),
        schema,
      })),
      ...Object.entries(headers).map(([name, description]) => ({ name, in: "header", description, schema: STRING })),
    ],
    requestBody: body && {
      required: true,
      content: contentOf(body === "bytes" ? { "*/*": {} } : { [JSON_TYPE]: body }),
    },
    responses: {
      [statusOf(route)]: success,
      default: { description: "An error", content: contentOf({ "application/problem+json": Problem }) },
    },
  };
}

const contentOf = (schemas: Readonly<Record<string, TSchema>>): object => mapValues(schemas, (schema) => ({ schema }));

/** Replaces each named schema with a reference, so that generated clients get one type for it. */
function withReferences(value: unknown): unknown {
  const name = NAMES.get(value);
  if (name !== undefined) return { $ref: `#/components/schemas/${name}` };
  if (Array.isArray(value)) return value.map(withReferences);
  return typeof value === "object" && value !== null ? mapValues({ ...value }, withReferences) : value;
}

function mapValues<Value>(object: Readonly<Record<string, Value>>, map: (value: Value) => unknown): object {
  return Object.fromEntries(Object.entries(object).map(([name, value]) => [name, map(value)]));
}
