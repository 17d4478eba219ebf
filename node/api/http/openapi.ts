import { STATUS_CODES } from "node:http";
import * as access from "../../contract/access.ts";
import * as admin from "../../contract/admin.ts";
import { ERROR_TABLE, type ErrorCode, generalCode } from "../../../common/errors.ts";
import * as rest from "../../contract/rest.ts";
import * as restInspection from "../../contract/rest-inspection.ts";
import * as restQuery from "../../contract/rest-query.ts";
import {
  RESPONSE_HEADERS,
  type EndpointResponse,
  type HeaderDescription,
  type Endpoint,
  type EndpointGroup,
  PROBLEMS_OF_ALL,
  PROBLEMS_OF_BODIES,
  PROBLEMS_OF_CREDENTIALS,
  REQUEST_HEADERS,
} from "./endpoint.ts";
import { type Json, SchemaComponents, withIntegerFormat } from "../../../common/openapi.ts";
import { Problem } from "./problem.ts";

const DESCRIPTION = [
  "Keys and values are bytes. **In JSON, `key` and `value` are base64; plain text goes in `keyText` and `valueText`.**",
  "A request has one of the two, and a response has both if the bytes are valid UTF-8.",
  "",
  "Revisions are JSON numbers. A lease id is 16 hex digits, as in `etcdctl`.",
  "Unknown query parameters and unknown body fields are rejected. Every GET endpoint also accepts HEAD.",
  "A body or a header that is ignored gets a `Warning` header in the response.",
  "",
  "Proxies and browsers rewrite paths, which can turn one key or name into another. To be safe, write `-` in the path",
  "and send the key or name in the query: `/api/v1/kv/-?key=%2Fconfig%2Fa`, `/api/v1/locks/-?name=jobs%2Fnightly`.",
  "",
  "While auth is on, send a token, or connect with a certificate signed by the client CA.",
  "",
  "Errors are `application/problem+json` with a `code`: branch on it, never on the text. With `outcome: unknown`, a",
  "write may have been applied; retry it with the same Idempotency-Key.",
].join("\n");

/** Generates the OpenAPI 3.1 document from the endpoint definitions that the router uses. */
export function openApiDocument(groups: readonly EndpointGroup[], version: string): Json {
  const components = new Components();
  const paths: Record<string, Record<string, Json>> = {};
  for (const group of groups) {
    for (const endpoint of group.endpoints) {
      const pathEntry = (paths[endpoint.path] ??= pathItem(endpoint, components));
      pathEntry[endpoint.method.toLowerCase()] = operationObject(endpoint, group, components);
    }
  }
  return {
    openapi: "3.1.0",
    info: {
      title: "Concord",
      version,
      summary: "A strongly consistent key-value and coordination store",
      description: DESCRIPTION,
      license: { name: "Apache-2.0", identifier: "Apache-2.0" },
    },
    servers: [{ url: "/", description: "The member that serves this request" }],
    // The empty one applies with auth off or with a client certificate. OpenAPI Generator does not support `mutualTLS`.
    security: [{ bearer: [] }, { apiKey: [] }, {}],
    tags: groups.map(({ name, description }) => ({ name, description })),
    paths,
    components: {
      schemas: Object.fromEntries(Object.entries(components.schemas).sort(([a], [b]) => (a < b ? -1 : 1))),
      responses: Object.fromEntries(components.responses),
      headers: Object.fromEntries(
        Object.entries(RESPONSE_HEADERS).map(([name, header]) => [name, headerObject(header)]),
      ),
      securitySchemes: {
        bearer: { type: "http", scheme: "bearer", description: "An API token or a login token" },
        apiKey: { type: "apiKey", in: "header", name: "X-API-Key", description: "Accepts the same tokens as bearer" },
      },
    },
  };
}

function pathItem({ parameters }: Endpoint, components: Components): Record<string, Json> {
  const list = Object.entries(parameters).flatMap(([name, { description, schema, allowedInQuery }]) => {
    const inPath = { name, in: "path", required: true, description, schema: components.refer(schema) };
    if (allowedInQuery !== true) return [inPath];
    const inQuery = `The ${name}, if the path has \`-\` in its place. Write a space as %20 and a plus sign as %2B`;
    return [
      { ...inPath, description: `${description}. Behind a proxy, write \`-\` here and send the ${name} in the query` },
      { name, in: "query", description: inQuery, schema: inPath.schema },
    ];
  });
  return list.length === 0 ? {} : { parameters: list as unknown as Json };
}

function operationObject(endpoint: Endpoint, group: EndpointGroup, components: Components): Json {
  const query = Object.entries(endpoint.query).map(([name, { description, schema, required }]) => ({
    name,
    in: "query",
    ...(required === true ? { required } : {}),
    description,
    schema: components.refer(schema),
  }));
  const headers = endpoint.headers.map((name) => ({ name, in: "header", ...headerObject(REQUEST_HEADERS[name]) }));
  const { body, needsCredentials = group.isPublic !== true } = endpoint;
  return {
    operationId: endpoint.id,
    tags: [group.name],
    summary: endpoint.summary,
    ...(endpoint.description === undefined ? {} : { description: endpoint.description }),
    ...(needsCredentials ? {} : { security: [{}] }),
    ...(query.length + headers.length === 0 ? {} : { parameters: [...query, ...headers] }),
    ...(body === undefined
      ? {}
      : {
          requestBody: { required: true, content: { [body.contentType]: { schema: components.refer(body.schema) } } },
        }),
    responses: {
      ...Object.fromEntries(
        endpoint.responses.map((response) => [String(response.status ?? 200), responseObject(response, components)]),
      ),
      ...problemResponses(endpoint, needsCredentials, components),
    },
  };
}

function responseObject(
  { description, content, headers = [], messages }: EndpointResponse,
  components: Components,
): Json {
  const media = Object.entries(content).map(([type, schema]) => [
    type,
    {
      schema: components.refer(schema),
      ...(messages === undefined
        ? {}
        : {
            "x-messages": Object.fromEntries(
              Object.entries(messages).map(([event, data]) => [event, components.refer(data)]),
            ),
          }),
    },
  ]);
  return {
    description,
    ...(headers.length === 0
      ? {}
      : { headers: Object.fromEntries(headers.map((name) => [name, { $ref: `#/components/headers/${name}` }])) }),
    ...(media.length === 0 ? {} : { content: Object.fromEntries(media) as Json }),
  };
}

/** Builds one error response per HTTP status, with its possible codes. */
function problemResponses(
  { body, problems }: Endpoint,
  needsCredentials: boolean,
  components: Components,
): Record<string, Json> {
  const codes = new Set<ErrorCode>([
    ...PROBLEMS_OF_ALL,
    ...(body === undefined ? [] : PROBLEMS_OF_BODIES),
    ...(needsCredentials ? PROBLEMS_OF_CREDENTIALS : []),
    ...problems,
  ]);
  const byStatus = Map.groupBy(codes, (code) => ERROR_TABLE[code].http);
  return Object.fromEntries(
    [...byStatus].map(([status, some]) => [String(status), components.problem(status, some.sort())]),
  );
}

function headerObject({ description, schema }: HeaderDescription): Json {
  return { description, schema: withIntegerFormat(schema) };
}

/** Collects named schemas and error responses as they are referenced. */
class Components extends SchemaComponents {
  /** Responses by name, which begins with the status text. */
  readonly responses = new Map<string, Json>();

  constructor() {
    const exported = Object.entries({ ...rest, ...restQuery, ...restInspection, ...admin, ...access, Problem });
    // A schema with its own `$defs` already names its parts.
    const named = exported.filter(([, value]) => typeof value === "object" && !("$defs" in value));
    super(named, withDescribedDefault);
  }

  /** Returns a reference to the error response with this status and these codes. */
  problem(status: number, codes: readonly ErrorCode[]): Json {
    const title = STATUS_CODES[status] ?? String(status);
    const response = {
      description: `${title}: ${[...new Set(codes.map((code) => ERROR_TABLE[code].message))].join("; ")}`,
      // If the schema listed the codes, generated clients would have a separate type for every error response.
      "x-error-codes": [...new Set(codes.map(generalCode))],
      content: { "application/problem+json": { schema: this.refer(Problem) } },
    };
    const base = title.replace(/[^A-Za-z0-9]/g, "");
    for (let number = 1; ; number += 1) {
      const name = number === 1 ? base : `${base}${number}`;
      const known = this.responses.get(name);
      if (known === undefined) this.responses.set(name, response);
      else if (known["description"] !== response.description) continue;
      return { $ref: `#/components/responses/${name}` };
    }
  }
}

/**
 * Generators misread `default`: openapi-typescript makes the field required, and openapi-python-client always sends it.
 */
function withDescribedDefault(schema: Json): Json {
  const { default: value, ...others } = schema;
  // An object is the schema of a field that is named `default`.
  if (value === undefined || typeof value === "object") return schema;
  const sentences = [others["description"] as string | undefined, `Default: ${JSON.stringify(value)}`];
  return { ...others, description: sentences.filter((each) => each !== undefined).join(". ") };
}
