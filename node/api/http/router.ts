import { invalidArgument } from "../../../common/errors.ts";
import { percentDecode, printable, type Exchange, type QuerySyntax } from "./exchange.ts";
import type { ApiContext, Endpoint, EndpointGroup, Query } from "./endpoint.ts";
import { checkUnusedBody, checkUnusedHeaders, type UrlParameters } from "./ignored-input.ts";

/** Endpoints at one path. */
interface PathRoutes {
  readonly pattern: RegExp;
  readonly group: EndpointGroup;
  readonly endpoints: Map<string, Endpoint>;
}

/** A matched path and its parameters. */
export interface Route {
  readonly routes: PathRoutes;
  /** Still percent-encoded. */
  readonly segments: Readonly<Record<string, string>>;
}

/** Matches request paths to endpoints. */
export class Router {
  readonly #paths: readonly PathRoutes[];

  /** @param groups - in priority order: the first matching path wins */
  constructor(groups: readonly EndpointGroup[]) {
    const byPath = new Map<string, PathRoutes>();
    for (const group of groups) {
      for (const endpoint of group.endpoints) {
        const routes = byPath.getOrInsertComputed(endpoint.path, () => ({
          pattern: patternOf(endpoint),
          group,
          endpoints: new Map(),
        }));
        routes.endpoints.set(endpoint.method, endpoint);
        if (endpoint.method === "GET") routes.endpoints.set("HEAD", endpoint);
      }
    }
    this.#paths = [...byPath.values()];
  }

  /** Returns undefined if no path matches. */
  find(path: string): Route | undefined {
    for (const routes of this.#paths) {
      const match = routes.pattern.exec(path);
      if (match !== null) return { routes, segments: match.groups ?? {} };
    }
    return undefined;
  }
}

/**
 * Runs the endpoint of a route.
 *
 * @returns The handler's result, usually a promise.
 * @throws ConcordError if the request is invalid or fails.
 */
export function dispatch({ routes, segments }: Route, exchange: Exchange, context: ApiContext): unknown {
  const endpoint = routes.endpoints.get(exchange.method);
  if (endpoint === undefined) throw exchange.methodNotAllowed([...routes.endpoints.keys()]);
  const given = exchange.query(querySyntaxOf(endpoint));
  const path = readPath(segments, given);
  const query = readQuery(endpoint.query, given);
  checkUnusedHeaders(endpoint, exchange);
  const body = (): Promise<unknown> => endpoint.body?.read(exchange, context) ?? Promise.resolve(undefined);
  const handle = (): unknown => endpoint.handle(exchange, { path, query, body }, context);
  if (endpoint.body !== undefined || !exchange.hasBody) return handle();
  return checkUnusedBody(endpoint, exchange, { ...given, ...path }).then(handle);
}

const querySyntaxes = new WeakMap<Endpoint, Readonly<Record<string, QuerySyntax>>>();

/** Returns the query parameters of an endpoint, and the path parameters that it also takes in the query. */
function querySyntaxOf(endpoint: Endpoint): Readonly<Record<string, QuerySyntax>> {
  let syntax = querySyntaxes.get(endpoint);
  if (syntax !== undefined) return syntax;
  const names = Object.entries(endpoint.parameters).filter(([, { allowedInQuery }]) => allowedInQuery === true);
  // Form encoders write a space as "+", and people mean a plus sign. Either guess could address the wrong key.
  syntax = { ...endpoint.query, ...Object.fromEntries(names.map(([name]) => [name, { rejectsPlus: true }])) };
  querySyntaxes.set(endpoint, syntax);
  return syntax;
}

function readPath(segments: Route["segments"], given: UrlParameters): Readonly<Record<string, Buffer>> {
  const values: Record<string, Buffer> = {};
  for (const name in segments) {
    const text = segments[name] as string;
    const inQuery = given[name];
    if (inQuery !== undefined && text !== "-")
      throw invalidArgument(
        `The ${name} is in both the path ("${printable(text)}") and the query. To send it in the query, write "-" in the path`,
      );
    values[name] = inQuery ?? percentDecode(text, "path");
  }
  return values;
}

function readQuery(parameters: Query, given: UrlParameters): Readonly<Record<string, unknown>> {
  const values: Record<string, unknown> = {};
  for (const [name, bytes] of Object.entries(given)) {
    const parameter = parameters[name];
    if (bytes !== undefined && parameter !== undefined) values[name] = parameter.read(name, bytes);
  }
  return values;
}

/** The path as a regular expression with a named group for each parameter. */
function patternOf({ path, parameters }: Endpoint): RegExp {
  const pattern = path
    .split(/\{(\w+)\}/)
    .map((part, at) =>
      at % 2 === 0 ? RegExp.escape(part) : `(?<${part}>${parameters[part]?.slashes === true ? ".*" : "[^/]*"})`,
    )
    .join("");
  return new RegExp(`^${pattern}$`, "s");
}
