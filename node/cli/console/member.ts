import { Agent, type ClientRequest, type IncomingMessage, type OutgoingHttpHeaders, request } from "node:http";
import type { Socket } from "node:net";
import type { Readable } from "node:stream";
import { connectionFailure } from "../../client/client-tls.ts";
import { collect } from "../../client/http-connection.ts";
import { StallTolerantTimeout } from "../../../common/stall-tolerant-timeout.ts";
import { problemError } from "../../../common/rejections.ts";
import { ConcordError } from "../../../common/errors.ts";
import type { Route } from "./route.ts";

export interface Head {
  readonly method: string;
  /** The path and query exactly as the browser sent them, because dot segments can be part of a key. */
  readonly path: string;
  readonly headers: OutgoingHttpHeaders;
  readonly signal: AbortSignal;
  /** Whether the request may come from someone other than the local user. */
  readonly isForwarded?: boolean;
}

/** Sends requests to one member. After `CONCORD_UNREACHABLE`, the request may be retried on another member. */
export class Member {
  readonly name: string;
  readonly #route: Route;
  readonly #timeoutMs: number;
  readonly #closed: AbortSignal;
  readonly #reads = new Agent({ keepAlive: true, maxFreeSockets: 4 });

  /**
   * @param timeoutMs - applies to connecting and to the console's own requests, but not to the browser's
   * @param closed - aborts both immediately
   */
  constructor(route: Route, timeoutMs: number, closed: AbortSignal) {
    this.#closed = closed;
    this.name = route.name;
    this.#route = route;
    this.#timeoutMs = timeoutMs;
    this.#reads.createConnection = (_options, done) => {
      const fail = done as (error: unknown) => void;
      this.#connect().then((socket) => done?.(null, socket), fail);
      return undefined;
    };
  }

  /** Sends a read-only request without a body. After status 101, the caller owns the response's socket. */
  async read(head: Head): Promise<IncomingMessage> {
    try {
      return await responseTo(request({ ...this.#optionsOf(head), agent: this.#reads }).end());
    } catch (error) {
      throw this.#unreachable(error);
    }
  }

  /**
   * Sends a write on a new connection. A pooled one may just have been closed, which would make the outcome unknown.
   *
   * @throws ConcordError `CONCORD_UNREACHABLE` before the body is read, `CONCORD_OUTCOME_UNKNOWN` after that
   */
  async write(head: Head, body: Readable): Promise<IncomingMessage> {
    const socket = await this.#connect();
    try {
      return await responseTo(body.pipe(request({ ...this.#optionsOf(head), createConnection: () => socket })));
    } catch (cause) {
      socket.destroy();
      const message = `No response from ${this.name}; the request may have been applied`;
      throw new ConcordError("CONCORD_OUTCOME_UNKNOWN", message, { cause });
    }
  }

  /**
   * Sends one of the console's own small, idempotent requests: a GET, or a POST of `json`.
   *
   * @throws ConcordError from the member, or `CONCORD_UNREACHABLE`
   */
  async query(path: string, json?: object): Promise<{ readonly status: number; readonly text: string }> {
    const { status, text } = await this.#withTimeout(async (signal) => {
      const [method, headers] = json === undefined ? ["GET", {}] : ["POST", { "content-type": "application/json" }];
      const requesting = request({ ...this.#optionsOf({ method, path, headers, signal }), agent: this.#reads });
      const response = await responseTo(requesting.end(JSON.stringify(json)));
      return { status: response.statusCode ?? 0, text: (await collect(response)).toString() };
    });
    const problem = status >= 400 ? problemError(status, text, this.name) : undefined;
    if (problem !== undefined) throw problem;
    return { status, text };
  }

  /** Closes idle connections and aborts in-flight reads. Later requests reconnect. */
  disconnect(): void {
    this.#reads.destroy();
  }

  #optionsOf({ isForwarded = false, headers, ...head }: Head): Head {
    const forwarded = isForwarded && { forwarded: "for=unknown" };
    return { ...head, headers: { ...headers, host: this.#route.host, ...forwarded } };
  }

  #connect(): Promise<Socket> {
    return this.#withTimeout((signal) => this.#route.connect(signal));
  }

  async #withTimeout<T>(work: (signal: AbortSignal) => Promise<T>): Promise<T> {
    const late = new AbortController();
    const timeout = new StallTolerantTimeout(() => late.abort(), this.#timeoutMs);
    try {
      return await work(AbortSignal.any([late.signal, this.#closed]));
    } catch (error) {
      throw this.#unreachable(late.signal.aborted ? `timed out after ${this.#timeoutMs} ms` : error);
    } finally {
      timeout.clear();
    }
  }

  #unreachable(cause: unknown): ConcordError {
    if (ConcordError.is(cause)) return cause;
    const message = `${this.name} is not responding: ${connectionFailure(cause)}`;
    return new ConcordError("CONCORD_UNREACHABLE", message, { cause });
  }
}

function responseTo(sent: ClientRequest): Promise<IncomingMessage> {
  return new Promise((resolve, reject) => {
    sent.on("error", reject).once("response", resolve);
    sent.once("upgrade", (response, socket, early) => {
      socket.unshift(early);
      resolve(response);
    });
  });
}
