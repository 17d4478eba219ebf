import type { IncomingHttpHeaders } from "node:http";
import { invalidArgument, ConcordError } from "../../../common/errors.ts";
import { TIMER_MS_MAX } from "../../../common/timing.ts";
import type { Logger } from "../../../common/observability/log.ts";
import type { Eventually } from "../../runtime/eventually.ts";
import { grpcStatus } from "../etcd/status.ts";
import { parseTimeout } from "../grpc/headers.ts";
import type { CallInfo, Method, MethodCodec, StreamMethod, UnaryMethod } from "../grpc/method.ts";
import { DEADLINE_EXCEEDED, STATUS, type GrpcStatus } from "../grpc/status.ts";
import { printable, type Exchange } from "../http/exchange.ts";
import type { HttpResponse } from "../http/messages.ts";
import { type OwnPages, requestInfo } from "../http/own-page.ts";
import { admitJson } from "../http/request-body.ts";
import { sendPieces } from "../http/row-response.ts";
import type { RequestEvents } from "../request-events.ts";
import { UNSCREENED_BYTES_MAX } from "../screening.ts";
import { RESPONSE_HEADERS, errorBody, httpStatus } from "./response.ts";
import { decodeMessage } from "./decode.ts";
import { piecesOf, fullMessage } from "./encode.ts";
import { allSteps, parseJsonInSteps, STEP_VALUES } from "./json.ts";
import { utf8Text } from "./json-splitter.ts";
import { gatewayRoute, type GatewayRoute } from "./routes.ts";
import { GatewayStream } from "./stream.ts";

export interface GatewayOptions {
  /** Maximum size of a client message in its gRPC encoding. */
  readonly messageBytesMax: () => number;
  readonly pages: OwnPages;
  /** Notified of every request. */
  readonly events: RequestEvents;
  readonly logger: Logger;
}

/** JSON is larger than protobuf: base64 adds a third, and field names add more. */
const JSON_EXPANSION = 2;
/** JSON up to this length has at most one step's worth of values. */
const UNSLICED_LENGTH_MAX = 2 * STEP_VALUES;
/** The client is no longer waiting for the response. */
const CANCELLED: GrpcStatus = { code: STATUS.cancelled, details: "" };
const METADATA_PREFIX = "grpc-metadata-";
/** These headers need no prefix, as in the REST API. */
const PLAIN_METADATA = ["authorization", "x-api-key", "idempotency-key"];

/**
 * etcd's JSON gateway, which exposes the gRPC methods as POST requests. Each request is transcoded to protobuf and
 * passed to the gRPC handler, so both APIs share one implementation and one set of limits.
 */
export class Gateway {
  readonly #methods: ReadonlyMap<string, Method>;
  readonly #options: GatewayOptions;

  /** @param methods - the gRPC methods by path */
  constructor(methods: ReadonlyMap<string, Method>, options: GatewayOptions) {
    this.#methods = methods;
    this.#options = options;
  }

  /** Resolves when the response is complete. It never rejects: failures become error responses. */
  async handle(exchange: Exchange): Promise<void> {
    const route = gatewayRoute(exchange.path);
    const method = route === undefined ? undefined : this.#methods.get(route.method);
    const { headers } = exchange.request;
    const request = this.#options.events.begin("gateway", method?.name ?? "other", {
      service: method?.service,
      kind: method?.kind,
      isRead: method?.isRead,
      headers,
    });
    try {
      if (route === undefined || method === undefined) throw exchange.noSuchRoute();
      request.end(await request.run(() => this.#dispatch(exchange, route, method)));
    } catch (error) {
      // An aborted body is not a bug, and there is no client left to respond to.
      const broken = exchange.request.errored !== null;
      const status = broken ? CANCELLED : this.#statusOf(error);
      if (broken) exchange.response.destroy();
      else sendError(exchange, status);
      request.end(status.code);
    }
  }

  /** @returns The gRPC code of the response. */
  #dispatch(exchange: Exchange, route: GatewayRoute, method: Method): Promise<number> {
    if (exchange.method !== "POST") throw exchange.methodNotAllowed(["POST"]);
    // etcd's clients send any content type, so unlike in REST, it cannot be used to block web pages.
    this.#options.pages.check(exchange.request, "none");
    const info = new GatewayCall(exchange);
    switch (method.type) {
      case "unary":
        return this.#unary(exchange, route, method, info);
      case "stream":
        return this.#stream(exchange, route, method, info);
    }
  }

  async #unary(exchange: Exchange, route: GatewayRoute, method: UnaryMethod, info: CallInfo): Promise<number> {
    const body = await exchange.body(this.#jsonBytesMax);
    if (body.length > UNSCREENED_BYTES_MAX) await method.screen?.(info);
    const admitted = admitJson(body, info.load);
    if (admitted !== undefined) await admitted;
    const steps = this.#read(route, method.codec, utf8Text(body));
    const request = admitted === undefined ? allSteps(steps) : await info.load.inSlices(steps);
    // Converting a large request takes as long as handling it, so yield between the two.
    if (admitted !== undefined) await info.load.turn();
    const response = await beforeDeadline(() => method.handle(request, info), info.deadlineAt);
    if (response === undefined) {
      sendError(exchange, DEADLINE_EXCEEDED);
      return DEADLINE_EXCEEDED.code;
    }
    if (info.load.isResponseLarge)
      await sendPieces(exchange, piecesOf(route.response, response as object), RESPONSE_HEADERS);
    else exchange.sendBytes(fullMessage(route.response, response as object), RESPONSE_HEADERS);
    return STATUS.ok;
  }

  #stream(exchange: Exchange, route: GatewayRoute, method: StreamMethod, info: CallInfo): Promise<number> {
    return new Promise((resolve) => {
      new GatewayStream(exchange, info, {
        route,
        open: method.open,
        read: (text) => {
          if (text.length > UNSCREENED_BYTES_MAX) method.screen?.(info);
          const steps = this.#read(route, method.codec, text);
          if (text.length <= UNSLICED_LENGTH_MAX) return allSteps(steps);
          return Promise.resolve(admitJson(Buffer.from(text), info.load))
            .then(() => info.load.inSlices(steps))
            .finally(() => info.load.releaseAdmission());
        },
        requestBytesMax: this.#jsonBytesMax,
        statusOf: (error) => this.#statusOf(error),
        closed: resolve,
      });
    });
  }

  #statusOf(error: unknown): GrpcStatus {
    if (!ConcordError.is(error))
      this.#options.logger.error("Request failed with an internal error", {
        event: "request.internal_error",
        route: "gateway",
        error,
      });
    return grpcStatus(error);
  }

  get #jsonBytesMax(): number {
    return JSON_EXPANSION * this.#options.messageBytesMax();
  }

  /** Transcodes a request in steps. An empty body is an empty message. */
  *#read<Request>(
    route: GatewayRoute,
    codec: MethodCodec<Request, unknown>,
    text: string,
  ): Generator<undefined, Request, undefined> {
    const json = yield* parseJsonInSteps(text.trim() === "" ? "{}" : text, codec.fieldsMax?.());
    const message = yield* decodeMessage(route.request, json);
    if (text.length > UNSLICED_LENGTH_MAX) yield;
    const bytes = route.serialize(message);
    if (bytes.length > this.#options.messageBytesMax()) throw new ConcordError("CONCORD_REQUEST_TOO_LARGE");
    if (text.length > UNSLICED_LENGTH_MAX) yield;
    return codec.decode(bytes);
  }
}

/** Sends an error response, or aborts the response if it has already begun. */
function sendError(exchange: Exchange, status: GrpcStatus): void {
  const { request, response } = exchange;
  if (response.headersSent || response.destroyed) {
    response.destroy();
    return;
  }
  // The unread rest of the body would be parsed as the next request.
  if (!request.complete) response.setHeader("connection", "close");
  exchange.sendBytes(
    JSON.stringify(errorBody(status)),
    { "content-type": "application/json" },
    httpStatus(status.code),
  );
}

class GatewayCall implements CallInfo {
  readonly headers: CallInfo["headers"];
  readonly connection: CallInfo["connection"];
  readonly deadlineAt: number;
  readonly load: CallInfo["load"];
  readonly #response: HttpResponse;
  #signal: AbortSignal | undefined;

  constructor({ request, response, load }: Exchange) {
    const value = request.headers["grpc-timeout"]?.toString();
    const timeoutMs = parseTimeout(value);
    if (timeoutMs === undefined) {
      throw invalidArgument(
        `The Grpc-Timeout header is "${printable(value ?? "")}", expected a value such as 500m or 5S`,
      );
    }
    this.headers = metadataOf(request.headers);
    this.connection = requestInfo(request, "gateway");
    this.deadlineAt = Date.now() + timeoutMs;
    this.load = load;
    this.#response = response;
  }

  /** Created on first use: few methods need a signal, and aborting one costs more than a read. */
  get signal(): AbortSignal {
    if (this.#signal !== undefined) return this.#signal;
    const end = new AbortController();
    if (this.#response.destroyed) end.abort();
    else this.#response.once("close", () => end.abort());
    return (this.#signal = end.signal);
  }
}

/** Extracts gRPC metadata from the prefixed headers and a few plain ones. */
function metadataOf(headers: IncomingHttpHeaders): CallInfo["headers"] {
  const metadata = Object.create(null) as Record<string, string | undefined>;
  for (const name in headers) {
    if (name.startsWith(METADATA_PREFIX)) metadata[name.slice(METADATA_PREFIX.length)] = headers[name]?.toString();
    else if (PLAIN_METADATA.includes(name)) metadata[name] ??= headers[name]?.toString();
  }
  return metadata;
}

/** @returns Undefined if the deadline passed first. Work already started continues, as when a client disconnects. */
function beforeDeadline<T>(start: () => Eventually<T>, deadlineAt: number): Eventually<T | undefined> {
  if (deadlineAt === Number.POSITIVE_INFINITY) return start();
  if (deadlineAt <= Date.now()) return undefined;
  const response = Promise.resolve(start());
  return new Promise((resolve, reject) => {
    const timer = setTimeout(() => resolve(undefined), Math.min(deadlineAt - Date.now(), TIMER_MS_MAX));
    response.finally(() => clearTimeout(timer)).then(resolve, reject);
  });
}
