import { type Static, type TSchema, Type } from "typebox";
import type { Delivery } from "../delivery/delivery.ts";
import type { Engine } from "../history/engine.ts";
import * as routes from "../history/model/http-routes.ts";
import type { Access, Admission } from "./access/access.ts";
import type { Permission } from "./access/caller.ts";
import type { Exchange } from "./exchange.ts";
import type { Followers } from "./followers.ts";
import type { Observer } from "./observability/observer.ts";
import type { Priority } from "../load/overload.ts";
import type { QuerySchema } from "./parameters.ts";
import type { AccessPolicy } from "./access/policy.ts";
import type { ResourcePolicy } from "./shares.ts";

// The form in which an operation is declared once for HTTP, gRPC and the OpenAPI document.

export const JSON_TYPE = "application/json";
/** Client generators know no other type for bytes, so a route lists this one beside a more exact type. */
export const BYTES_TYPE = "application/octet-stream";
export const BYTES = Type.String({ format: "binary" });
export const json = (body: TSchema): Record<string, TSchema> => ({ [JSON_TYPE]: body });

/** The parts of the hub that handlers use. */
export interface Services {
  readonly engine: Engine;
  readonly delivery: Delivery;
  readonly access: Access;
  readonly observer: Observer;
  readonly followers: Followers;
  readonly status: () => Promise<object>;
  /** Only programs on this machine can reach the API. */
  readonly isLocal: boolean;
}

/** The part of an exchange that gRPC provides too. Its headers are gRPC's metadata. */
export type CommonExchange = Pick<
  Exchange,
  "observation" | "usage" | "signal" | "header" | "setHeader" | "accepts" | "body" | "send" | "download"
>;

/** A request that was admitted. The engine validates its names, query and body. */
export interface Call<Path = string, Query = Record<string, unknown>> extends Services {
  readonly exchange: CommonExchange;
  readonly admission: Admission;
  readonly names: Readonly<Record<routes.NamesOf<Path>, string>>;
  readonly query: Query;
  readonly body: unknown;
}

/** Describes an operation for the router and for the OpenAPI document. */
interface Description {
  readonly id: string;
  readonly method: "GET" | "POST" | "PUT" | "PATCH" | "DELETE";
  readonly path: string;
  readonly summary: string;
  /** Under overload, `query` is rejected first and `hook` last. */
  readonly priority: Priority;
  /** A request with a small body is fast regardless of the history's size, so it can share a time slice. */
  readonly isShortIfSmall?: true;
  /** Who depends on the route. If the hub rejects them, bulk messages wait or bots are excused (ADR 20). */
  readonly neededBy?: "channels" | "workers";
  readonly query?: QuerySchema;
  /** The descriptions of the request headers that the handler reads. */
  readonly headers?: Readonly<Record<string, string>>;
  /** The handler reads a body of `bytes` itself. */
  readonly body?: TSchema | "bytes";
  /** A request without a body is valid, and counts as `{}`. */
  readonly isBodyOptional?: true;
  /** @default 200, or 204 without `response` */
  readonly status?: number;
  /** The schema for each media type. */
  readonly response?: Readonly<Record<string, TSchema>>;
  readonly responseHeaders?: Readonly<Record<string, string>>;
  /** The handler returns `Events`, which the transport delivers. */
  readonly isStream?: true;
}

/** A handler returns the JSON of the response, or responds through the exchange. */
export interface ProtectedRoute extends Description, AccessPolicy, ResourcePolicy {
  readonly permission: Permission;
  /**
   * Two routes can share a method if only one has `{person}`, and then the request's `person` chooses between them.
   *
   * @default the id, with a capital first letter
   */
  readonly grpcMethod?: string;
  /** Maps a field of the gRPC request to the field of the body, where their names differ. */
  readonly grpcFields?: Readonly<Record<string, string>>;
  handle(call: Call): unknown;
}

export interface PublicCall extends Services {
  readonly exchange: Exchange;
  readonly names: Readonly<Record<string, string>>;
}

export interface PublicRoute extends Description {
  readonly permission: "public";
  /** The handler reads a token if the request has one. */
  readonly isTokenOptional?: true;
  handle(call: PublicCall): unknown;
}

export type Route = ProtectedRoute | PublicRoute;

type RouteId = keyof typeof routes;

/** A route as it is declared. `http-routes.ts` has the method and the path for its id. */
type Declared<Kind, Id = RouteId> = Omit<Kind, "method" | "path"> & { readonly id: Id };

function requestLineOf(id: RouteId): Pick<Description, "method" | "path"> {
  const [method, path] = routes[id].split(" ") as [Description["method"], string];
  return { method, path };
}

/** Declares a route that needs no token. */
export const publicRoute = (definition: Declared<Omit<PublicRoute, "permission">>): PublicRoute => ({
  ...definition,
  ...requestLineOf(definition.id),
  permission: "public",
});

/**
 * Derives the types of a handler's names and query from its path and schema. The handler gets the person whom `Access`
 * has admitted, whatever address the request has used.
 */
export function route<Id extends RouteId, Query extends QuerySchema>(
  definition: Declared<Omit<ProtectedRoute, "handle" | "query">, Id> & {
    readonly query?: Query;
    handle(call: Call<(typeof routes)[Id], Static<Query>>): unknown;
  },
): Route {
  const declared: ProtectedRoute = { ...definition, ...requestLineOf(definition.id) };
  if (!declared.path.includes("{person}")) return declared;
  const reportsOthers = declared.responseHeaders?.["Concord-Others"] !== undefined;
  return {
    ...declared,
    responseHeaders: { ...PERSON_HEADERS, ...declared.responseHeaders },
    handle(call: Call) {
      if (!reportsOthers) reportOthers(call);
      return declared.handle(withAdmittedPerson(call));
    },
  };
}

const PERSON_HEADERS = {
  "Concord-Person": "The person's percent-encoded name, if the request has another address or spelling.",
  "Concord-Others": "Other people who have the same address, as a percent-encoded JSON list.",
};
/** These limits keep the header small enough for proxies. */
const OTHERS_MAX = 5;
const NAMES_CHARACTERS = 4000;

/** Sets a header to a list of names, or to as many of them as fit. */
export function setNames(exchange: CommonExchange, header: string, names: readonly string[]): void {
  const value = encodeURIComponent(JSON.stringify(names));
  if (value.length > NAMES_CHARACTERS) setNames(exchange, header, names.slice(0, -1));
  else if (names.length > 0) exchange.setHeader(header, value);
}

/**
 * Sets `Concord-Others` and a warning if there are related histories that the request did not cover.
 *
 * @param linked - the linked histories that it did not cover
 * @param covered - the linked histories that it covered
 */
export function reportOthers(
  { exchange, admission }: Pick<Call, "exchange" | "admission">,
  linked: readonly string[] = [],
  covered: readonly string[] = [],
): void {
  const same = admission.others?.filter((name) => !covered.includes(name)).slice(0, OTHERS_MAX) ?? [];
  if (same.length + linked.length === 0) return;
  setNames(exchange, "Concord-Others", [...new Set([...same, ...linked])]);
  const relation = same.length > 0 ? "have this address" : "are linked to this one";
  warn(exchange, `Other histories ${relation}. Use the exact names in Concord-Others to reach them`);
}

function withAdmittedPerson(call: Call): Call {
  const { exchange, admission, names } = call;
  const { person = "" } = admission;
  if (person === (names as Record<string, string>)["person"]) return call;
  exchange.setHeader("Concord-Person", encodeURIComponent(person));
  return { ...call, names: { ...names, person } };
}

/** @param text - printable ASCII without quotation marks */
export const warn = (exchange: CommonExchange, text: string): void => exchange.setHeader("Warning", `299 - "${text}"`);

export const statusOf = ({ status, response }: Route): number => status ?? (response === undefined ? 204 : 200);
