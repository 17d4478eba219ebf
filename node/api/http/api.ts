import { createServer, type IncomingMessage, type Server, ServerResponse } from "node:http";
import type { Duplex } from "node:stream";
import type { Socket } from "node:net";
import { ConcordError } from "../../../common/errors.ts";
import { NO_CHALLENGE_HEADER } from "../../../common/rejections.ts";
import { InFlight } from "../../../common/in-flight.ts";
import { CLUSTER_ID_HEADER } from "../../contract/rest-limits.ts";
import { BOOKMARK_HEADER, parseBookmark } from "../../contract/wire/bookmark.ts";
import type { Logger } from "../../../common/observability/log.ts";
import type { Services } from "../../service/services.ts";
import type { Gateway } from "../gateway/gateway.ts";
import { gatewayRoute, isGatewayPath } from "../gateway/routes.ts";
import type { GatewaySockets } from "../gateway/websocket.ts";
import type { HeaderText } from "../http2/headers.ts";
import type { Stream } from "../http2/stream.ts";
import { LoopShare, WORK } from "../loop-share.ts";
import { connectionStateOf } from "../open-connections.ts";
import type { RequestEvents } from "../request-events.ts";
import { isSessionPath, type SessionApi } from "../ws/api.ts";
import type { Upgrade } from "../ws/handshake.ts";
import { isPreflight, setCorsHeaders } from "./cors.ts";
import { type ApiContext, RESPONSE_HEADERS } from "./endpoint.ts";
import { EventStream } from "./event-stream.ts";
import { Exchange } from "./exchange.ts";
import { checkBookmark } from "./bookmarks.ts";
import { PROBES } from "./health.ts";
import { checkSyntax, Http2Request, http2Messages } from "./http2-messages.ts";
import type { HttpRequest, HttpResponse } from "./messages.ts";
import { openApiDocument } from "./openapi.ts";
import { ENDPOINT_GROUPS } from "./endpoints.ts";
import type { OwnPages } from "./own-page.ts";
import { sendProblem } from "./problem.ts";
import { rejectWhereAtGateway } from "./query/where.ts";
import { hangUp, Rejections } from "./rejections.ts";
import { dispatch, Router } from "./router.ts";
import { StalledResponses } from "./stalled-responses.ts";
import { STATUS_PATH } from "./status.ts";
import { nextIteration } from "../../runtime/fake-timers.ts";

const EXPOSED_HEADERS = [...Object.keys(RESPONSE_HEADERS), "Retry-After", "Warning", "WWW-Authenticate"].join(", ");

/** Starts the pipelined requests of one HTTP/1.1 connection in order, a limited number per event loop iteration. */
class Pipeline {
  readonly #socket: Socket;
  readonly #share = new LoopShare(() => this.#continue());
  readonly #waiting: (() => void)[] = [];

  constructor(socket: Socket) {
    this.#socket = socket;
  }

  add(start: () => void): void {
    this.#waiting.push(start);
    this.#startWaiting();
    // The parser resumes the socket after each request, so the pause has to come after the whole chunk.
    if (this.#waiting.length > 0) process.nextTick(() => this.#socket.pause());
  }

  #continue(): void {
    if (this.#socket.destroyed) return;
    this.#startWaiting();
    if (this.#waiting.length === 0) this.#socket.resume();
  }

  #startWaiting(): void {
    while (this.#waiting.length > 0 && !this.#share.isUsedUp) {
      this.#share.spend(WORK.httpRequest);
      this.#waiting.shift()?.();
    }
  }
}

export interface HttpApiOptions extends Omit<ApiContext, "streams" | "openApiDocument"> {
  /** Serves only probes and metrics, for addresses that require no certificate. */
  readonly healthOnly: boolean;
  /** Undefined if the gateway is disabled. */
  readonly gateway: Gateway | undefined;
  /** Accepts WebSockets on the gateway's paths. @default none is opened */
  readonly gatewaySockets?: GatewaySockets | undefined;
  readonly pages: OwnPages;
  /** Accepts connections that upgrade to sessions. @default none is opened */
  readonly sessions?: SessionApi;
  /** Time limit for receiving a request body. @default 60 s */
  readonly bodyTimeoutMs?: number;
  readonly logger: Logger;
  /** Notified of every request except the gateway's, which reports its own. */
  readonly events: RequestEvents;
}

const SWITCHING_PROTOCOLS = 101;
const LATE = { code: "ERR_HTTP_REQUEST_TIMEOUT" };
const HEADERS_TIMEOUT_MS = 10_000;
/** Counted from the end of the headers. */
const BODY_TIMEOUT_MS = 60_000;
const KEEP_ALIVE_MS = 75_000;
const CHECK_INTERVAL_MS = 1000;
/** The parser's limit is generous, so that Exchange can distinguish a long URL (414) from large headers (431). */
const PARSER_HEADER_BYTES_MAX = 80 * 1024;

/** REST, etcd's JSON gateway, admin and probes, on HTTP/1.1 connections and HTTP/2 streams. */
export class HttpApi {
  readonly #server: Server;
  readonly #services: Services;
  readonly #options: HttpApiOptions;
  readonly #context: ApiContext;
  readonly #router: Router;
  readonly #rejections = new Rejections();
  readonly #pipelines = new WeakMap<Socket, Pipeline>();
  readonly #streams: ApiContext["streams"] = new Set();
  readonly #pending = new InFlight<HttpResponse, true>();
  readonly #stalled = new StalledResponses(this.#pending);
  /** The HTTP/1.1 requests that were parsed in this iteration of the event loop. */
  readonly #parsed: Exchange[] = [];
  #draining = false;

  constructor(services: Services, options: HttpApiOptions) {
    this.#services = services;
    this.#options = options;
    let document: object | undefined;
    this.#context = {
      ...options,
      streams: this.#streams,
      openApiDocument: () => (document ??= openApiDocument(ENDPOINT_GROUPS, options.version)),
    };
    this.#router = new Router(options.healthOnly ? [PROBES] : ENDPOINT_GROUPS);
    this.#server = createServer({
      maxHeaderSize: PARSER_HEADER_BYTES_MAX,
      headersTimeout: HEADERS_TIMEOUT_MS,
      // This timeout has no exemption for streaming bodies, so #limitBody enforces one instead.
      requestTimeout: 0,
      keepAliveTimeout: KEEP_ALIVE_MS,
      connectionsCheckingInterval: CHECK_INTERVAL_MS,
      requireHostHeader: true,
      optimizeEmptyRequests: true,
      // Ignore upgrades to HTTP/2 or other protocols, as HTTP allows. Also ignore an upgrade that follows pending
      // requests, which still need the connection.
      shouldUpgradeCallback: (request) => isWebSocket(request) && !this.#rejections.hasOpenRequests(request.socket),
    });
    // Node.js silently drops headers beyond this count. Exchange counts them and rejects the request instead.
    this.#server.maxHeadersCount = 0;
    const handle = (request: IncomingMessage, response: ServerResponse): void => this.#receive(request, response);
    this.#server.on("request", handle).on("checkContinue", handle);
    this.#server.on("checkExpectation", handle);
    this.#server.on("upgrade", (request, socket, head) => this.#upgrade(request, socket, head));
    this.#server.on("clientError", (error: Error & { code?: string }, socket) =>
      this.#rejections.reject(error, socket),
    );
    // Connections come from the ports, so the server never listens. This event starts its timeout checks.
    this.#server.emit("listening");
  }

  accept(socket: Socket): void {
    this.#server.emit("connection", socket);
  }

  /** Serves one request of an HTTP/2 connection. */
  begin(stream: Stream, headers: HeaderText, socket: Socket): void {
    const { request, response } = http2Messages(stream, headers, socket);
    this.#serve(this.#open(request, response));
  }

  get watchCount(): number {
    let count = 0;
    for (const stream of this.#streams) if (stream instanceof EventStream) count += 1;
    return count;
  }

  /** The requests that a shutdown waits for. A continuous backup's stream is not among them, because it never ends. */
  get requestCount(): number {
    return Math.max(0, this.#pending.size - [...this.#streams].filter(({ isEndless }) => isEndless).length);
  }

  /**
   * Makes every later HTTP/1.1 response the last on its connection. Idle connections stay open, because a request may
   * already be in transit and its client could not know the outcome.
   */
  drain(): void {
    this.#draining = true;
    for (const response of this.#pending.keys())
      if (response instanceof ServerResponse) response.shouldKeepAlive = false;
  }

  /** Closes idle connections and watches immediately, and busy connections after their response. */
  close(): void {
    this.#server.close();
    this.#stalled.close();
    for (const stream of this.#streams) stream.end();
    this.#server.closeIdleConnections();
  }

  #receive(request: IncomingMessage, response: ServerResponse): void {
    const { socket } = request;
    const isPipelined = this.#rejections.hasOpenRequests(socket);
    this.#rejections.track(request, response);
    const start = (): void => {
      if (this.#draining) response.shouldKeepAlive = false;
      const isFirst = !connectionStateOf(socket).hasSentRequest;
      this.#parsed.push(this.#open(request, response));
      // Tools such as netcat half-close after one request, and Node.js then ends the connection in the next iteration.
      if (isFirst) queueMicrotask(this.#serveParsed);
      else if (this.#parsed.length === 1) nextIteration(this.#serveParsed);
    };
    if (!isPipelined) {
      start();
      return;
    }
    this.#pipelines.getOrInsertComputed(socket, () => new Pipeline(socket)).add(start);
  }

  /**
   * Parsing all requests before serving any keeps each step's code in the CPU cache. Most bodies have arrived by then,
   * and need neither a timer nor a stream.
   */
  readonly #serveParsed = (): void => {
    for (const exchange of this.#parsed.splice(0)) {
      // The client may have left, or the parser may have rejected the body.
      if (!exchange.response.destroyed && !exchange.response.headersSent) this.#serve(exchange);
    }
  };

  #open(request: HttpRequest, response: HttpResponse): Exchange {
    connectionStateOf(request.socket).hasSentRequest = true;
    this.#pending.set(response, true);
    response.on("close", () => this.#pending.delete(response));
    return new Exchange(request, response, this.#services);
  }

  #serve(exchange: Exchange): void {
    const { request, response } = exchange;
    const gateway = this.#options.healthOnly ? undefined : this.#options.gateway;
    if (gateway !== undefined && isGatewayPath(exchange.path)) {
      try {
        this.#accept(exchange);
        rejectWhereAtGateway(exchange);
        void gateway.handle(exchange);
      } catch (error) {
        this.#fail(exchange, "gateway", error);
      }
      return;
    }
    const route = this.#router.find(exchange.path);
    // Clients must not be able to choose this metric label.
    const name = route?.routes.group.name ?? "other";
    const kind = route?.routes.endpoints.get(exchange.method)?.isStream === true ? "serverStream" : "unary";
    const open = this.#options.events.begin("http", name, {
      kind,
      isRead: exchange.method === "GET",
      method: exchange.method,
      headers: request.headers,
    });
    void open.run(async () => {
      try {
        const { pages } = this.#options;
        const isPreflight = admitListedOrigin(exchange, pages);
        this.#accept(exchange);
        if (isPreflight) {
          exchange.begin({}, 204);
          exchange.response.end();
        } else {
          if (route === undefined) throw exchange.noSuchRoute();
          if (route.routes.group.isPublic !== true) pages.check(request);
          if (route.routes.group.isPublic !== true) exchange.bookmark = parseBookmark(request.headers[BOOKMARK_HEADER]);
          // The status reports a lost bookmark instead of failing.
          if (exchange.bookmark !== undefined && exchange.path !== STATUS_PATH) await checkBookmark(exchange);
          await dispatch(route, exchange, this.#context);
        }
      } catch (error) {
        this.#fail(exchange, name, error);
      }
      open.end(response.statusCode);
    });
  }

  /** @throws ConcordError for a request that is malformed, beyond a limit or for another cluster, whatever its path */
  #accept(exchange: Exchange): void {
    exchange.checkLimits();
    if (exchange.request instanceof Http2Request) checkSyntax(exchange.request);
    if (!exchange.request.complete && exchange.hasBody) this.#limitBody(exchange);
    const clusterId = exchange.request.headers[CLUSTER_ID_HEADER];
    if (clusterId !== undefined && clusterId !== this.#services.header().clusterId)
      throw new ConcordError("CONCORD_CLUSTER_MISMATCH", "This member belongs to another cluster. Check the endpoints");
  }

  #upgrade(request: IncomingMessage, socket: Duplex, head: Buffer): void {
    connectionStateOf(request.socket).hasSentRequest = true;
    const response = new ServerResponse(request);
    try {
      response.assignSocket(request.socket);
    } catch {
      // Node.js is still rejecting an earlier request that had no Host header.
      hangUp(socket);
      return;
    }
    response.shouldKeepAlive = false;
    const exchange = new Exchange(request, response, this.#services);
    const upgrade: Upgrade = (server, opened) => {
      response.detachSocket(request.socket);
      server.handleUpgrade(request, socket, head, opened);
    };
    const { sessions, gatewaySockets, pages, events } = this.#options;
    const name = isGatewayPath(exchange.path) ? "other" : "session";
    const open = events.begin("http", name, { method: request.method, headers: request.headers });
    try {
      exchange.checkLimits();
      if (sessions !== undefined && isSessionPath(exchange.path)) {
        pages.check(request);
        sessions.open(exchange, upgrade);
      } else if (gatewaySockets !== undefined && gatewayRoute(exchange.path) !== undefined) {
        pages.check(request);
        gatewaySockets.open(exchange, upgrade, (call) => this.#serve(this.#open(call.request, call.response)));
      } else throw exchange.noSuchRoute();
      open.end(SWITCHING_PROTOCOLS);
    } catch (error) {
      response.once("finish", () => hangUp(socket));
      this.#fail(exchange, name, error);
      open.end(response.statusCode);
    }
  }

  #limitBody(exchange: Exchange): void {
    const { request, response } = exchange;
    const timer = setTimeout(() => {
      if (request.complete || exchange.bodyStaysOpen) return;
      // Only over HTTP/1.1 does a late body end the whole connection.
      if (!(response instanceof ServerResponse)) sendProblem(response, new ConcordError("CONCORD_REQUEST_TOO_SLOW"));
      else this.#rejections.reject(Object.assign(new Error("The request body timed out"), LATE), request.socket);
    }, this.#options.bodyTimeoutMs ?? BODY_TIMEOUT_MS);
    timer.unref();
    request.once("close", () => clearTimeout(timer));
  }

  #fail(exchange: Exchange, route: string, error: unknown): void {
    const isClientGone = exchange.request.errored !== null || exchange.request.socket.destroyed;
    if (!ConcordError.is(error) && !isClientGone) {
      this.#options.logger.error("Request failed with an internal error", {
        event: "request.internal_error",
        route,
        error,
      });
    }
    // The unread rest of the body would be parsed as the next request.
    if (!exchange.request.complete && !exchange.response.headersSent)
      exchange.response.setHeader("connection", "close");
    sendProblem(exchange.response, error, {
      mayChallenge: exchange.request.headers[NO_CHALLENGE_HEADER] === undefined,
      headers: exchange.commonHeaders(),
    });
  }
}

function isWebSocket({ headers }: IncomingMessage): boolean {
  return headers.upgrade?.toLowerCase() === "websocket";
}

/**
 * Whether pages from a listed origin may use this path. They can already reach the same data through a WebSocket
 * session, to which CORS does not apply. Administration and monitoring are excluded, because with auth off a browser on
 * the member's machine counts as an administrator.
 */
const isOpenToPages = (path: string): boolean => path.startsWith("/api/v1/") && !path.startsWith("/api/v1/cluster");

/**
 * Sets the CORS headers if the request has a listed origin. Responses are `no-store`, so others need no `Vary`.
 *
 * @returns whether the request is a preflight that may succeed. It needs no route, so that the page can read a 404.
 * @throws ConcordError `CONCORD_PERMISSION_DENIED` for a path that pages of other origins may not use
 */
function admitListedOrigin({ request, response, path }: Exchange, pages: OwnPages): boolean {
  const { origin } = request.headers;
  if (origin === undefined || !pages.isListed(origin)) return false;
  if (isOpenToPages(path)) {
    setCorsHeaders(request, response, EXPOSED_HEADERS);
    return isPreflight(request);
  }
  // A POST without a body needs no preflight. The console behind a proxy is listed too, but sends `same-origin`.
  const site = request.headers["sec-fetch-site"] ?? "same-origin";
  if (isPreflight(request) || (request.method === "POST" && site !== "same-origin"))
    throw new ConcordError(
      "CONCORD_PERMISSION_DENIED",
      "Cross-origin requests are allowed only for /api/v1/, except /api/v1/cluster. Send this request from a server",
    );
  return false;
}
