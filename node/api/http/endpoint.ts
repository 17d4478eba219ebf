import { type Static, type TSchema, Type } from "typebox";
import type { MemberStatus } from "../../contract/admin.ts";
import type { ConcordError, ErrorCode } from "../../contract/errors.ts";
import { jsonBytesMax, requestTooLarge } from "../../contract/rest-limits.ts";
import type { Configuration } from "../../config/configuration.ts";
import type { ConsoleContext } from "./console.ts";
import type { ClusterMonitor } from "../cluster/monitor.ts";
import type { Exchange } from "./exchange.ts";
import { readJson, readSecretJson } from "./json-body.ts";
import { mistakenBase64 } from "./mistaken-base64.ts";

/**
 * One thing that can be done over HTTP: where it is, what it takes and gives, and who does it. The router knows endpoints
 * alone, and the OpenAPI document is made from them, so there is no route without its description.
 */
export interface Endpoint {
  /** Unique; names the endpoint in clients that are generated. */
  readonly id: string;
  /** GET answers HEAD too. */
  readonly method: "GET" | "PUT" | "POST" | "PATCH" | "DELETE";
  /** With parameters in braces, each of them one segment unless it takes slashes. */
  readonly path: string;
  readonly summary: string;
  /** Markdown. */
  readonly description?: string;
  /** The response stays open until either side closes it. */
  readonly isStream?: boolean;
  /** While auth is on. @default true, unless its group is public */
  readonly needsCredentials?: boolean;
  readonly parameters: Readonly<Record<string, PathParameter>>;
  readonly query: Query;
  /** Names of what it looks at among REQUEST_HEADERS. */
  readonly headers: readonly RequestHeader[];
  readonly body: BodyForm<unknown> | undefined;
  readonly answers: readonly Answer[];
  /** Beside those that every request may meet. */
  readonly problems: readonly ErrorCode[];
  readonly handle: (exchange: Exchange, input: Input<string, Query, unknown>, context: DoorContext) => unknown;
}

/** Endpoints on one kind of thing. */
export interface EndpointGroup {
  /** Label of the metrics, and tag in the document. */
  readonly name: string;
  readonly description: string;
  /** Whether any web page may ask: what is said here has no key in it, and load balancers use any name. @default false */
  readonly isPublic?: boolean;
  readonly endpoints: readonly Endpoint[];
}

/** The part of a member's status that is of its process, not of its replica. */
export type ProcessStatus = Pick<MemberStatus, "certificateNotAfter" | "tls" | "configHash">;

/** The context that the door passes to request handlers. */
export interface DoorContext {
  /** Version of Concord. */
  readonly version: string;
  readonly etcdVersion: string;
  readonly processStatus: () => ProcessStatus;
  readonly monitor: Pick<ClusterMonitor, "auditPage" | "health" | "status" | "settings" | "renewers">;
  /** How often etcd's health was asked for, by the answer. */
  readonly healthChecks: { passed: number; failed: number };
  /** The Prometheus text and its content type. */
  readonly metrics: () => Promise<{ readonly text: string; readonly contentType: string }>;
  readonly configuration: Pick<Configuration, "maxRequestBytes" | "watchProgressNotifyIntervalMs">;
  /** Streams that run, for the door to end. Each has a connection of its own, so there are no more than connections. */
  readonly streams: Set<{ end(): void }>;
  readonly console: ConsoleContext;
  /** Everything that can be done here, OpenAPI 3.1. */
  readonly openApiDocument: () => object;
}

export interface PathParameter {
  readonly description: string;
  readonly schema: TSchema;
  /** Everything behind the last slash of the path in front of it, slashes too. */
  readonly slashes?: boolean;
  /** The value may be any text, so it can be sent as a query parameter of the same name, with `-` in the path. */
  readonly allowedInQuery?: boolean;
}

export interface QueryParameter<T> {
  readonly description: string;
  readonly schema: TSchema;
  readonly required?: boolean;
  /** For text with spaces, which curl and `URLSearchParams` write as plus signs. In keys a plus sign is itself. */
  readonly plusIsSpace?: boolean;
  /**
   * @param bytes - after percent-decoding.
   * @throws ConcordError `CONCORD_INVALID_ARGUMENT`
   */
  readonly read: (name: string, bytes: Buffer) => T;
}

export type Query = Readonly<Record<string, QueryParameter<unknown>>>;
export type QueryValues<Q extends Query> = { readonly [N in keyof Q]?: ReturnType<Q[N]["read"]> };

export interface BodyForm<T> {
  readonly contentType: "application/json" | "application/octet-stream";
  readonly schema: TSchema;
  readonly read: (exchange: Exchange, context: DoorContext) => Promise<T>;
}

export interface Answer {
  readonly status?: 101 | 200 | 302 | 304 | 503;
  readonly description: string;
  /** A schema for each content type. */
  readonly content: Readonly<Record<string, TSchema>>;
  readonly headers?: readonly AnswerHeader[];
  /** Of an event stream: what is in the data of each kind of message. */
  readonly messages?: Readonly<Record<string, TSchema>>;
}

/** A request that fits its endpoint. */
export interface Input<Names extends string, Q extends Query, Body> {
  /** After percent-decoding. */
  readonly path: Readonly<Record<Names, Buffer>>;
  readonly query: QueryValues<Q>;
  /** Read when it is asked for. */
  readonly body: () => Promise<Body>;
}

type PathNames<P extends string> = P extends `${string}{${infer Name}}${infer Rest}` ? Name | PathNames<Rest> : never;

interface Definition<P extends string, Q extends Query, Body> {
  readonly id: string;
  readonly method: Endpoint["method"];
  readonly path: P;
  readonly summary: string;
  readonly description?: string;
  readonly isStream?: boolean;
  readonly needsCredentials?: boolean;
  readonly parameters?: Readonly<Record<PathNames<P>, PathParameter>>;
  readonly query?: Q;
  readonly headers?: readonly RequestHeader[];
  readonly body?: BodyForm<Body>;
  readonly answers: readonly Answer[];
  readonly problems?: readonly ErrorCode[];
  readonly handle: (exchange: Exchange, input: Input<PathNames<P>, Q, Body>, context: DoorContext) => unknown;
}

/**
 * An endpoint whose handler gets what the description says, in its types too.
 */
export function endpoint<const P extends string, Q extends Query = Readonly<Record<string, never>>, Body = never>(
  definition: Definition<P, Q, Body>,
): Endpoint {
  return {
    parameters: {},
    query: {},
    headers: [],
    body: undefined,
    problems: [],
    ...definition,
    // The router fills in exactly the parameters that this endpoint names.
    handle: definition.handle as Endpoint["handle"],
  };
}

/** Of JSON that is small, or as large as with a value in it. */
export function jsonBody<S extends TSchema>(schema: S, size: "small" | "value" = "small"): BodyForm<Static<S>> {
  return {
    contentType: "application/json",
    schema,
    async read(exchange, { configuration: { maxRequestBytes } }) {
      const tooLarge = (): ConcordError => requestTooLarge("What the request holds", maxRequestBytes);
      const body =
        size === "small" ? exchange.jsonBytes() : exchange.jsonBytes(jsonBytesMax(maxRequestBytes), tooLarge);
      const parsed = readJson(schema, await body);
      const warning = mistakenBase64(parsed);
      if (warning !== undefined) exchange.warn(warning);
      return parsed;
    },
  };
}

/** Of small JSON with a password in it. */
export function secretBody<S extends TSchema>(schema: S): BodyForm<Static<S>> {
  return { ...jsonBody(schema), read: async (exchange) => readSecretJson(schema, await exchange.jsonBytes()) };
}

export const BYTES: TSchema = Type.String({ format: "binary", description: "Raw bytes" });

/** Of a value, byte for byte. */
export const VALUE_BODY: BodyForm<Buffer> = {
  contentType: "application/octet-stream",
  schema: BYTES,
  async read(exchange, { configuration: { maxRequestBytes } }) {
    const value = await exchange.body(maxRequestBytes, () => requestTooLarge("The value", maxRequestBytes));
    const admission = exchange.load.admit(value.length);
    if (admission !== undefined) await admission;
    return value;
  },
};

/** The answer to most requests. */
export function json(description: string, schema: TSchema, headers: readonly AnswerHeader[] = []): Answer {
  return { description, content: { "application/json": schema }, headers };
}

export interface HeaderDescription {
  readonly description: string;
  readonly schema: TSchema;
}

export type RequestHeader = "Idempotency-Key" | "If-Match" | "If-None-Match" | "Last-Event-ID";

export const REQUEST_HEADERS: Readonly<Record<RequestHeader, HeaderDescription>> = {
  "Idempotency-Key": {
    description:
      "Send the same key with every retry of a write: the write is applied once, and every retry gets the first " +
      "response. Write a binary key as base64 between colons (`:base64:`)",
    schema: Type.String({ minLength: 1, maxLength: 255 }),
  },
  "If-Match": {
    description: "Applies the write only if the key or object has this ETag; `*`: only if it exists",
    schema: Type.String({ pattern: '^("[1-9][0-9]{0,14}"|\\*)$' }),
  },
  "If-None-Match": {
    description: "`*`: applies the write only if the key or object does not exist",
    // openapi-python-client drops an operation that has a `const` header.
    schema: Type.String({ pattern: "^\\*$" }),
  },
  "Last-Event-ID": {
    description: "Revision of the last message received; the watch resumes after it. Overrides `revision`",
    schema: Type.Integer({ minimum: 0, maximum: Number.MAX_SAFE_INTEGER - 1 }),
  },
};

export type AnswerHeader = keyof typeof ANSWER_HEADERS;

export const ANSWER_HEADERS = {
  ETag: {
    description: "In quotes: the mod revision of a row, or the epoch of a user, role or token",
    schema: Type.String({ pattern: '^"[0-9]+"$' }),
  },
  "Concord-Revision": {
    description: "Revision of the store after the write, or at the time of the read",
    schema: Type.Integer({ minimum: 0 }),
  },
  "Concord-Replayed": {
    description: "The write was applied by an earlier request with this Idempotency-Key",
    schema: Type.Literal("true"),
  },
  "Concord-Consistency": {
    description: "Consistency level at which the read was served",
    schema: Type.Enum(["strong", "leader", "eventual"], { type: "string" }),
  },
  "Concord-Term": { description: "Raft term of the member that responded", schema: Type.Integer({ minimum: 0 }) },
  "Concord-Staleness-Ms": {
    description:
      "The response includes every write acknowledged at least this many milliseconds earlier; absent if unknown",
    schema: Type.Integer({ minimum: 0 }),
  },
} as const satisfies Readonly<Record<string, HeaderDescription>>;

/** Headers of the answer to a read. */
export const READ_HEADERS = ["Concord-Consistency", "Concord-Term", "Concord-Staleness-Ms"] as const;

/** What may be wrong with any request. */
export const PROBLEMS_OF_ALL = [
  "CONCORD_INVALID_ARGUMENT",
  "CONCORD_REQUEST_TOO_SLOW",
  "CONCORD_URI_TOO_LONG",
  "CONCORD_HEADERS_TOO_LARGE",
  "CONCORD_INTERNAL",
] as const satisfies readonly ErrorCode[];

/** Of an endpoint that takes a body. */
export const PROBLEMS_OF_BODIES = [
  "CONCORD_REQUEST_TOO_LARGE",
  "CONCORD_UNSUPPORTED_MEDIA_TYPE",
] as const satisfies readonly ErrorCode[];

/** Of everything that asks the cluster, and not this member alone. */
export const PROBLEMS_OF_CLUSTER = [
  "CONCORD_PERMISSION_DENIED",
  "CONCORD_TOO_MANY_REQUESTS",
  "CONCORD_NO_LEADER",
  "CONCORD_NOT_LEADER",
  "CONCORD_LEADER_CHANGED",
  "CONCORD_WAITING",
  "CONCORD_STOPPED",
  "CONCORD_UNHEALTHY",
  "CONCORD_TIMEOUT",
] as const satisfies readonly ErrorCode[];

/** Of an endpoint that needs credentials. A member asks the cluster before it refuses any. */
export const PROBLEMS_OF_CREDENTIALS = [
  ...PROBLEMS_OF_CLUSTER,
  "CONCORD_CREDENTIALS_MISSING",
  "CONCORD_TOKEN_INVALID",
] as const satisfies readonly ErrorCode[];

/** Of reads of keys. */
export const PROBLEMS_OF_READS = [
  ...PROBLEMS_OF_CLUSTER,
  "CONCORD_COMPACTED",
  "CONCORD_FUTURE_REVISION",
  "CONCORD_REQUEST_TOO_LARGE",
] as const satisfies readonly ErrorCode[];

/** Of writes. */
export const PROBLEMS_OF_WRITES = [
  ...PROBLEMS_OF_CLUSTER,
  "CONCORD_FOUNDING",
  "CONCORD_OUTCOME_UNKNOWN",
  "CONCORD_NO_SPACE",
  "CONCORD_TENANT_FULL",
  "CONCORD_TTL_TOO_LARGE",
  "CONCORD_REQUEST_TOO_LARGE",
  "CONCORD_IDEMPOTENCY_CONFLICT",
  "CONCORD_IDEMPOTENCY_FULL",
] as const satisfies readonly ErrorCode[];
