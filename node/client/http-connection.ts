import type { Agent, ClientRequest, IncomingHttpHeaders, IncomingMessage } from "node:http";
import type { Socket } from "node:net";
import { pipeline, type Readable } from "node:stream";
import { type ClientTls, clientMaterial, connectionFailure, hasTls } from "./client-tls.ts";
import { bearerHeader, type Credentials, type LogIn, type TokenSource, tokenSourceOf } from "./credentials.ts";
import { baseUrl, socketPathOf } from "./endpoint.ts";
import { ConcordError, type ErrorCode } from "../contract/errors.ts";
import { hasNameInQuery, sendNamed } from "./named-path.ts";
import { StallTolerantTimeout } from "./stall-tolerant-timeout.ts";
import { isRejection, problemError } from "./rejections.ts";
import { restCall } from "./rest-call.ts";
import { Deadline } from "./session/deadline.ts";
import { USER_AGENT } from "./user-agent.ts";

export interface ConnectionOptions {
  readonly tls?: ClientTls | undefined;
  readonly credentials?: Credentials | undefined;
  /** Milliseconds a request may take, the body of the answer included. @default 5000 */
  readonly timeoutMs?: number | undefined;
  /** Requests at a time, Infinity for any number; further ones wait. @default 4 */
  readonly connectionsMax?: number | undefined;
  /** Names this client in `concord auth status`. @default `concord-kv (<file name of the script>)` */
  readonly userAgent?: string | undefined;
}

export interface CallOptions {
  readonly signal?: AbortSignal | undefined;
  /** Overrides the connection's, milliseconds. */
  readonly timeoutMs?: number | undefined;
}

export interface Call {
  readonly method: "GET" | "PUT" | "POST" | "PATCH" | "DELETE";
  /** Percent-encoded path and query, from the slash on. */
  readonly path: string;
  readonly headers?: Readonly<Record<string, string>>;
  /** A stream is sent as it comes. */
  readonly body?: Uint8Array | string | Readable | undefined;
}

/** Each method consumes the body of a response. */
export interface BodyReaders {
  bytes(): Promise<Uint8Array<ArrayBuffer>>;
  text(): Promise<string>;
  json(): Promise<unknown>;
  arrayBuffer(): Promise<ArrayBuffer>;
  /** Discards the body. */
  dump(): Promise<void>;
}

/** What a server says, of whatever status. Its body is read or destroyed. */
export interface HttpResponse {
  readonly statusCode: number;
  readonly headers: IncomingHttpHeaders;
  readonly body: Readable & BodyReaders;
}

export interface SlowCallOptions extends CallOptions {
  /** For a request that may take long: a shorter timeout of the connection is raised to this, milliseconds. */
  readonly timeoutMinMs?: number;
}

export const REQUEST_TIMEOUT_MS = 5000;
const CONNECT_TIMEOUT_MS = 3000;
const CONNECTIONS_MAX = 4;
const LOGIN_PATH = "/api/v1/login";
/** Tokens that one request tries: the second may be revoked on its way, too. */
const TOKENS_MAX = 3;
/** A body of this size reaches the member together with its headers. */
const SMALL_BODY_BYTES_MAX = 16 * 1024;
/** Largest answer that is read into memory. Snapshots are streamed and have no limit here. */
const RESPONSE_BYTES_MAX = 64 * 1024 * 1024;

/**
 * One member, reached over HTTP/1.1. Every failure is a ConcordError: the server's own code where it gave one, otherwise
 * `CONCORD_UNREACHABLE` (nothing was sent, or the request changes nothing) or `CONCORD_OUTCOME_UNKNOWN`.
 * A request is sent again only if its token was refused and there is a new one.
 */
export class HttpConnection {
  readonly url: string;
  readonly #agent: Agent;
  readonly #begin: (call: Call, signal: AbortSignal) => ClientRequest;
  readonly #requests = new Set<ClientRequest>();
  readonly #timeoutMs: number;
  readonly #tokens: TokenSource | undefined;
  /** Shown to the server, PEM. */
  readonly #certificate: string | undefined;

  /**
   * @param url - `https://host:2379`, `unix:///path`, or `host:2379`, which is https when there is `tls`.
   * @param tokens - for connections that share a login
   * @throws ConcordError `CONCORD_INVALID_ARGUMENT` for any other address; `CONCORD_FILE_FAILED` for a token file.
   */
  constructor(url: string, options: ConnectionOptions = {}, tokens = tokenSourceOf(options.credentials)) {
    this.#tokens = tokens;
    this.url = baseUrl(url, hasTls(options.tls));
    this.#timeoutMs = options.timeoutMs ?? REQUEST_TIMEOUT_MS;
    const { protocol, hostname, port } = new URL(this.url);
    const tls = protocol === "https:" ? clientMaterial(options.tls) : {};
    this.#certificate = tls.cert;
    // Not imported: with its exports, Node.js would load a client of its own that costs more than the rest of a start.
    const { Agent, request } = process.getBuiltinModule(protocol === "https:" ? "node:https" : "node:http");
    this.#agent = new Agent({
      keepAlive: true,
      maxSockets: options.connectionsMax ?? CONNECTIONS_MAX,
      ...tls,
    });
    const socketPath = socketPathOf(this.url);
    // An address of IPv6 has brackets in a URL only.
    const location = socketPath === undefined ? { hostname: hostname.replace(/^\[|\]$/g, ""), port } : { socketPath };
    const member = { agent: this.#agent, ...location };
    const { userAgent = USER_AGENT } = options;
    this.#begin = ({ method, path, headers = {} }, signal) =>
      // By path, not as a URL: a URL parser would resolve dot segments, which are parts of keys here.
      request({ ...member, method, path, headers: { "user-agent": userAgent, ...headers }, signal });
  }

  /** The answer's body and headers. Throws for every status from 400 on. */
  async call(
    call: Call,
    options: SlowCallOptions = {},
  ): Promise<{ readonly body: Buffer; readonly headers: IncomingHttpHeaders }> {
    const deadline = withDeadline(options, Math.max(this.#timeoutMs, options.timeoutMinMs ?? 0));
    try {
      const response = await this.send(call, deadline.signal);
      const body = await collect(response.body);
      if (response.statusCode >= 400) throw errorOf(response.statusCode, body, call, this.url);
      return { body, headers: response.headers };
    } catch (error) {
      throw this.#translate(reasonOf(error, deadline.signal), call, options.signal);
    } finally {
      deadline.clear();
    }
  }

  /** The answer's body as it comes; the deadline covers the wait for the first byte only. The caller reads or destroys it. */
  async stream(call: Call, options: CallOptions = {}): Promise<Readable> {
    const deadline = withDeadline(options, this.#timeoutMs);
    try {
      const response = await this.send(call, deadline.signal);
      if (response.statusCode >= 400) throw errorOf(response.statusCode, await collect(response.body), call, this.url);
      return response.body;
    } catch (error) {
      throw this.#translate(reasonOf(error, deadline.signal), call, options.signal);
    } finally {
      deadline.clear();
    }
  }

  /** Ends the connections; what is under way is rejected. */
  close(): Promise<void> {
    for (const request of this.#requests) request.destroy(new Error("The connection was closed"));
    this.#agent.destroy();
    return Promise.resolve();
  }

  /**
   * An answer as it comes. Rejects with whatever the connection fails with. A connection with credentials rejects with a
   * ConcordError for 401 and 403, and a request with a name in its query for 400; every other status is an answer.
   */
  send(call: Call, signal: AbortSignal): Promise<HttpResponse> {
    if (!hasNameInQuery(call.path)) return this.#sendWithToken(call, signal);
    const send = async (path: string): Promise<HttpResponse> => {
      const response = await this.#sendWithToken({ ...call, path }, signal);
      if (response.statusCode !== 400 || !hasNameInQuery(path)) return response;
      throw errorOf(response.statusCode, await collect(response.body), call, this.url);
    };
    const get = async (path: string): Promise<void> => {
      const probe = { method: "GET", path } as const;
      const response = await this.#sendWithToken(probe, signal);
      const body = await collect(response.body);
      if (response.statusCode >= 400) throw errorOf(response.statusCode, body, probe, this.url);
    };
    return sendNamed(call.path, {
      send,
      get,
      hasLargeBody: !isStream(call.body) && (call.body?.length ?? 0) > SMALL_BODY_BYTES_MAX,
    });
  }

  #sendWithToken(call: Call, signal: AbortSignal): Promise<HttpResponse> {
    if (this.#tokens === undefined || call.path === LOGIN_PATH) return this.#send(call, signal);
    const attempt = async (token: string | undefined): Promise<HttpResponse> => {
      const response = await this.#send({ ...call, headers: { ...call.headers, ...bearerHeader(token) } }, signal);
      if (response.statusCode !== 401 && response.statusCode !== 403) return response;
      throw errorOf(response.statusCode, await collect(response.body), call, this.url);
    };
    return this.withToken(attempt, signal, isStream(call.body) ? 1 : TOKENS_MAX);
  }

  /**
   * Calls `attempt` with the current token, and again if the member refuses it and there is another.
   *
   * @param signal - ends the wait for a login
   * @internal
   */
  async withToken<T>(
    attempt: (token: string | undefined) => Promise<T>,
    signal?: AbortSignal,
    tokensMax = TOKENS_MAX,
  ): Promise<T> {
    const tokens = this.#tokens;
    if (tokens === undefined) return attempt(undefined);
    let token = await this.#token(tokens, signal);
    for (let tried = 1; ; tried += 1) {
      try {
        return await attempt(token);
      } catch (error) {
        if (!needsAnotherToken(error, token)) throw error;
        tokens.refused(token);
        const next = tried < tokensMax ? await this.#token(tokens, signal) : token;
        if (next === token) throw error;
        token = next;
      }
    }
  }

  /** Whatever becomes of a login, the request that waits for it was not carried out. */
  async #token(tokens: TokenSource, signal: AbortSignal | undefined): Promise<string | undefined> {
    using wait = new Deadline(Infinity, signal);
    try {
      return await wait.race(tokens.token(this.#logIn));
    } catch (cause) {
      const isLate = signal?.reason instanceof DOMException && signal.reason.name === "TimeoutError";
      if (ConcordError.is(cause) && cause.outcome === "failed" && !isLate) throw cause;
      throw new ConcordError("CONCORD_UNREACHABLE", `${this.url} did not respond to the login request`, { cause });
    }
  }

  readonly #logIn: LogIn = async (name, password) => {
    try {
      return (await restCall<{ readonly token: string }>(this, "POST", LOGIN_PATH, { json: { name, password } })).token;
    } catch (error) {
      const code = ConcordError.is(error) ? error.code : undefined;
      // A member of a release without users does not know the route.
      if (code === "CONCORD_AUTH_NOT_ENABLED" || code === "CONCORD_NOT_FOUND") return undefined;
      throw error;
    }
  };

  #send(call: Call, signal: AbortSignal): Promise<HttpResponse> {
    return new Promise((resolve, reject) => {
      const request = this.#begin(call, signal);
      this.#requests.add(request);
      request.once("close", () => this.#requests.delete(request));
      request.once("socket", limitConnecting);
      // It may come behind the answer too, whose body tells of it.
      request.on("error", reject);
      request.once("response", (message: IncomingMessage) => {
        const { statusCode = 0, headers } = message;
        resolve({ statusCode, headers, body: Object.assign(message, readersOf(message)) });
      });
      const { body } = call;
      if (!isStream(body)) request.end(body);
      // What it fails with, the request fails with.
      else pipeline(body, request, () => undefined);
    });
  }

  #translate(error: unknown, call: Call, signal: AbortSignal | undefined): ConcordError {
    if (ConcordError.is(error)) return error;
    const cause = error instanceof Error ? error : new Error(String(error));
    const details = { url: this.url, method: call.method };
    const at = `${call.method} ${this.url}${call.path}`;
    if (neverSent(cause)) {
      return new ConcordError(
        "CONCORD_UNREACHABLE",
        `${this.url} is not responding: ${connectionFailure(cause, this.#certificate)}`,
        {
          cause,
          details,
        },
      );
    }
    if (call.method !== "GET") {
      return new ConcordError("CONCORD_OUTCOME_UNKNOWN", `No response to ${at}; it may have been applied`, {
        cause,
        details,
      });
    }
    if (signal?.aborted === true) return new ConcordError("CONCORD_CANCELLED", undefined, { cause, details });
    const code: ErrorCode = cause.name === "TimeoutError" ? "CONCORD_TIMEOUT" : "CONCORD_UNREACHABLE";
    return new ConcordError(code, `No response to ${at}: ${connectionFailure(cause, this.#certificate)}`, {
      cause,
      details,
    });
  }
}

function readersOf(body: Readable): BodyReaders {
  const bytes = async (): Promise<Uint8Array<ArrayBuffer>> => new Uint8Array(await collect(body, Infinity));
  const text = async (): Promise<string> => new TextDecoder().decode(await bytes());
  return {
    bytes,
    text,
    json: async () => JSON.parse(await text()) as unknown,
    arrayBuffer: async () => (await bytes()).buffer,
    dump: () => bytes().then(() => undefined),
  };
}

function isStream(body: Call["body"]): body is Readable {
  return typeof body === "object" && !(body instanceof Uint8Array);
}

/** Without a token, the member has judged the client certificate, and denies permission if that names no user. */
function needsAnotherToken(error: unknown, token: string | undefined): boolean {
  if (!ConcordError.is(error)) return false;
  return token === undefined ? isRejection(error.code) : error.code === "CONCORD_TOKEN_INVALID";
}

/** An aborted request does not say why it was aborted. */
function reasonOf(error: unknown, deadline: AbortSignal): unknown {
  return deadline.aborted && !ConcordError.is(error) ? deadline.reason : error;
}

/** A server that is not there may leave a connection without any answer. */
function limitConnecting(socket: Socket): void {
  if (!socket.connecting) return;
  const timeout = new StallTolerantTimeout(() => {
    socket.destroy(Object.assign(new Error("the connection timed out"), { code: "ETIMEDOUT", syscall: "connect" }));
  }, CONNECT_TIMEOUT_MS);
  const stop = (): void => timeout.clear();
  socket.once("encrypted" in socket ? "secureConnect" : "connect", stop).once("close", stop);
}

/** One signal that ends with the caller's, or with a TimeoutError after the deadline. */
function withDeadline(options: CallOptions, fallbackMs: number): { signal: AbortSignal; clear(): void } {
  const controller = new AbortController();
  const onAbort = (): void => controller.abort(options.signal?.reason);
  const timeout = new StallTolerantTimeout(() => {
    controller.abort(new DOMException("The request timed out", "TimeoutError"));
  }, options.timeoutMs ?? fallbackMs);
  if (options.signal?.aborted === true) onAbort();
  else options.signal?.addEventListener("abort", onAbort, { once: true });
  return {
    signal: controller.signal,
    clear: () => {
      timeout.clear();
      options.signal?.removeEventListener("abort", onAbort);
    },
  };
}

/** @throws ConcordError `CONCORD_REQUEST_TOO_LARGE` */
export async function collect(body: Readable, bytesMax = RESPONSE_BYTES_MAX): Promise<Buffer> {
  const chunks: Buffer[] = [];
  let length = 0;
  for await (const chunk of body as AsyncIterable<Buffer>) {
    length += chunk.length;
    if (length > bytesMax) {
      throw new ConcordError("CONCORD_REQUEST_TOO_LARGE", `The response is larger than ${bytesMax} bytes`);
    }
    chunks.push(chunk);
  }
  return Buffer.concat(chunks, length);
}

/** Whatever answered with a status that is no success. */
function errorOf(status: number, body: Buffer, call: Call, url: string): ConcordError {
  const known = problemError(status, body.toString("utf8"), url);
  if (known !== undefined) return known;
  // A gateway that gave up says nothing about what stands behind it.
  const lost = call.method === "GET" ? "CONCORD_UNREACHABLE" : "CONCORD_OUTCOME_UNKNOWN";
  const code = status >= 500 ? lost : "CONCORD_INVALID_ARGUMENT";
  return new ConcordError(code, `HTTP status ${status} from a proxy or server that is not Concord`, {
    details: { status },
  });
}

const CONNECT_ERRORS =
  /^(ECONNREFUSED|ENOTFOUND|EAI_|EHOSTUNREACH|ENETUNREACH|ERR_TLS_|ERR_SSL_|CERT_|UNABLE_TO_|DEPTH_ZERO_|SELF_SIGNED_|HOSTNAME_MISMATCH)/;

/** True when no byte of the request can have been acted on: the connection was never there, or TLS refused it. */
export function neverSent(
  error: Error & { code?: unknown; syscall?: unknown; cause?: unknown; errors?: unknown },
): boolean {
  if (typeof error.code === "string" && CONNECT_ERRORS.test(error.code)) return true;
  if (error.syscall === "connect" || error.syscall === "getaddrinfo") return true;
  // Happy Eyeballs: one error for each address that was tried.
  if (Array.isArray(error.errors)) return error.errors.every((each) => each instanceof Error && neverSent(each));
  return error.cause instanceof Error && neverSent(error.cause);
}
