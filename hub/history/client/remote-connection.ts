import { type ClientRequest, Agent, type IncomingMessage, request as httpRequest } from "node:http";
import { Agent as SecureAgent } from "node:https";
import { setTimeout as sleep } from "node:timers/promises";
import { type ClientTls, clientMaterial, connectionFailure, hasTls } from "../../../node/client/client-tls.ts";
import { bearerHeader, type TokenSource, tokenSourceOf } from "../../../node/client/credentials.ts";
import { StallTolerantTimeout } from "../../../common/stall-tolerant-timeout.ts";
import { problemError } from "../../../common/rejections.ts";
import { optionsOf, checkedInteger } from "../../../node/client/store/checks.ts";
import { ConcordError, invalidArgument } from "../../../common/errors.ts";
import { backoffMs, TIMER_MS_MAX, withJitter } from "../../../common/timing.ts";

export interface ConnectOptions {
  /** The hub's address, such as `http://127.0.0.1:8480`. A path is kept, for a hub behind a proxy. */
  readonly url: string;
  /** A token of a Concord user or of a person. A hub with `--auth=off` needs none. */
  readonly token?: string | undefined;
  /** A file with the token. It may be replaced while the program runs. */
  readonly tokenFile?: string | undefined;
  readonly tls?: ClientTls | undefined;
  /** How long a call is retried, and how long the hub may be silent during a call. @default 60000 */
  readonly timeoutMs?: number | undefined;
}

export interface RemoteCall {
  readonly method: "GET" | "POST" | "PUT" | "PATCH" | "DELETE";
  readonly path: string;
  readonly headers?: Readonly<Record<string, string>>;
  readonly json?: unknown;
  readonly content?: AsyncIterable<Uint8Array>;
  /** Decides whether a call is retried after a lost response. A `write` is not, because it could be applied twice. */
  readonly effect: "read" | "repeatable" | "write";
  /** How long the hub may deliberately wait before it responds. */
  readonly waitMs?: number | undefined;
  /** The hub may work for any length of time before it responds. */
  readonly isLong?: boolean;
  readonly signal?: AbortSignal | undefined;
}

/** The progress of one attempt. */
interface Progress {
  wasSent: boolean;
  /** An upload has begun to consume its content, which cannot be read again. */
  isSpent: boolean;
  /** The token was rejected, but its file has another one by now. */
  hasNewToken: boolean;
  retryAfterMs: number;
}

const TIMEOUT_MS = 60_000;
/** Some proxies do not pass on `100 Continue`. */
const CONTINUE_MS = 5000;
const BUSY_STATUSES = [429, 503];

/** Exponential backoff with jitter, so that the clients of a restarted hub do not return together. */
export const pauseMs = (attempt: number): number => withJitter(backoffMs(attempt, 50, 4000));

/** Sends requests to a hub, and retries them where that is safe. */
export class RemoteConnection {
  readonly #url: URL;
  readonly #agent: Agent;
  readonly #tokens: TokenSource | undefined;
  readonly #timeoutMs: number;
  readonly #closing = new AbortController();
  #wasReached = false;

  constructor(options: ConnectOptions) {
    const names = { url: true, token: true, tokenFile: true, tls: true, timeoutMs: true } as const;
    const { url = "", token, tokenFile, tls, timeoutMs = TIMEOUT_MS } = optionsOf("History.connect", options, names);
    const parsed = URL.parse(url);
    if (
      parsed === null ||
      !/^https?:$/.test(parsed.protocol) ||
      parsed.username + parsed.password + parsed.search !== ""
    )
      throw invalidArgument(
        "url is not a hub's address, expected one like http://127.0.0.1:8480 without a user or query",
      );
    if (parsed.protocol === "http:" && hasTls(tls))
      throw invalidArgument("tls is given, but url starts with http://. Use https://");
    if (token !== undefined && tokenFile !== undefined)
      throw invalidArgument("Both token and tokenFile are given, expected one");
    this.#url = parsed;
    this.#tokens = tokenSourceOf(
      token === undefined ? (tokenFile === undefined ? undefined : { tokenFile }) : { token },
    );
    this.#timeoutMs = Math.min(checkedInteger("timeoutMs", timeoutMs, 1), TIMER_MS_MAX);
    // The agent closes an idle connection a little before the hub does, but only if it has a timeout of its own.
    const pool = { keepAlive: true, timeout: TIMEOUT_MS / 2 };
    this.#agent = parsed.protocol === "http:" ? new Agent(pool) : new SecureAgent({ ...pool, ...clientMaterial(tls) });
  }

  get closed(): AbortSignal {
    return this.#closing.signal;
  }

  /** Resolves with what `read` makes of a successful response. If `read` fails, the response counts as lost. */
  async call<Result>(call: RemoteCall, read: (response: IncomingMessage) => Result | Promise<Result>): Promise<Result> {
    const deadline = performance.now() + this.#timeoutMs;
    let mayBeApplied = false;
    for (let attempt = 0; ; attempt += 1) {
      const progress = { wasSent: false, isSpent: false, hasNewToken: false, retryAfterMs: 0 };
      try {
        this.#throwIfEnded(call);
        return await read(await this.#attempt(call, progress));
      } catch (error) {
        // An error of the caller's own content passes through, as it does in the engine.
        if (!ConcordError.is(error)) throw error;
        const status = error.details["status"] as number | undefined;
        const isLost = error.outcome === "unknown" || (progress.wasSent && status === undefined);
        mayBeApplied ||= isLost && call.effect !== "read";
        const isTransient = isLost
          ? call.effect !== "write" && (error.retryable || error.outcome === "unknown")
          : progress.hasNewToken ||
            BUSY_STATUSES.includes(status ?? 0) ||
            (status === undefined && error.retryable && this.#wasReached);
        const waitMs = progress.retryAfterMs + pauseMs(attempt);
        if (isTransient && !progress.isSpent && !this.closed.aborted && performance.now() + waitMs < deadline) {
          await this.pause(waitMs, call.signal);
          continue;
        }
        if (!mayBeApplied) this.#throwIfEnded(call);
        if (!mayBeApplied || error.outcome === "unknown") throw error;
        const message = `The change may or may not have been applied. Read before you retry. ${error.message}`;
        throw new ConcordError("CONCORD_OUTCOME_UNKNOWN", message, { cause: error });
      }
    }
  }

  /** Yields a response's body. Only the time spent waiting for the hub counts as silence. */
  async *chunks(response: IncomingMessage, silentMs = this.#timeoutMs): AsyncGenerator<Buffer> {
    const watch = (): StallTolerantTimeout =>
      new StallTolerantTimeout(() => response.destroy(this.#timedOut()), silentMs);
    let timeout = watch();
    try {
      for await (const chunk of response as AsyncIterable<Buffer>) {
        timeout.clear();
        yield chunk;
        timeout = watch();
      }
    } catch (error) {
      throw this.#failure(error);
    } finally {
      timeout.clear();
    }
  }

  async bytes(response: IncomingMessage): Promise<Buffer> {
    const chunks: Buffer[] = [];
    for await (const chunk of this.chunks(response)) chunks.push(chunk);
    return Buffer.concat(chunks);
  }

  /** Ends early when the connection is closed or the signal aborts. */
  async pause(ms: number, signal: AbortSignal | undefined): Promise<void> {
    const signals = signal === undefined ? [this.closed] : [this.closed, signal];
    await sleep(ms, undefined, { signal: AbortSignal.any(signals) }).catch(() => undefined);
  }

  close(): void {
    this.#closing.abort(new ConcordError("CONCORD_STOPPED", "The history is closed"));
    this.#agent.destroy();
  }

  async #token(): Promise<string | undefined> {
    return this.#tokens?.token(() => Promise.resolve(undefined));
  }

  #throwIfEnded({ signal }: RemoteCall): void {
    this.closed.throwIfAborted();
    if (signal?.aborted === true) throw new ConcordError("CONCORD_CANCELLED", "The call was aborted");
  }

  async #attempt(call: RemoteCall, progress: Progress): Promise<IncomingMessage> {
    const { method, path, json, content, signal } = call;
    const token = await this.#token();
    this.#throwIfEnded(call);
    const headers = {
      ...call.headers,
      ...bearerHeader(token),
      ...(json === undefined ? {} : { "content-type": "application/json" }),
      // The content is not touched before the hub has accepted the request, so a rejected upload can be retried.
      ...(content === undefined ? {} : { expect: "100-continue" }),
    };
    const target = this.#url.pathname.replace(/\/$/, "") + path;
    const request = httpRequest(this.#url, { agent: this.#agent, method, path: target, headers, signal });
    const response = await this.#exchange(request, call, progress);
    const status = response.statusCode ?? 0;
    this.#wasReached = true;
    // Every response of a hub has this header, which the page of a wrong server or a login portal lacks.
    if (status < 300 && "x-request-id" in response.headers) return response;
    const body = (await this.bytes(response)).toString();
    if (!request.writableEnded) request.destroy();
    if (status === 401) this.#tokens?.rejected(token);
    progress.hasNewToken = status === 401 && token !== (await this.#token());
    progress.retryAfterMs = 1000 * (Number(response.headers["retry-after"]) || 0);
    const error = problemError(status, body, this.#url.origin) ?? this.#foreignResponse(status);
    if (!("concord-unknown-route" in response.headers)) throw error;
    throw new ConcordError(error.code, error.message, { details: { status, isUnknownRoute: true } });
  }

  #exchange(
    request: ClientRequest,
    { json, content, isLong, waitMs = 0 }: RemoteCall,
    progress: Progress,
  ): Promise<IncomingMessage> {
    const watch = (ms: number): StallTolerantTimeout =>
      new StallTolerantTimeout(() => request.destroy(this.#timedOut()), ms);
    let timeout = watch(isLong === true ? TIMER_MS_MAX : this.#timeoutMs + waitMs);
    let hasEnded = false;
    let continueTimer: StallTolerantTimeout | undefined;
    return new Promise<IncomingMessage>((resolve, reject) => {
      request.on("response", resolve).on("error", (error) => reject(this.#failure(error)));
      if (content === undefined) {
        request.on("socket", (socket) => {
          if (request.reusedSocket) progress.wasSent = true;
          else socket.once("encrypted" in socket ? "secureConnect" : "connect", () => (progress.wasSent = true));
        });
        return void request.end(json === undefined ? undefined : JSON.stringify(json));
      }
      const upload = async (): Promise<void> => {
        if (progress.isSpent) return;
        progress.isSpent = true;
        timeout.clear();
        for await (const chunk of content) {
          if (hasEnded) return;
          if (!(chunk instanceof Uint8Array)) throw invalidArgument("The content has a chunk that is not a Uint8Array");
          timeout = watch(this.#timeoutMs);
          await new Promise((written) => request.write(chunk, written));
          timeout.clear();
        }
        if (hasEnded) return;
        timeout = watch(this.#timeoutMs);
        progress.wasSent = true;
        request.end();
      };
      const start = (): void =>
        void upload().catch((error: unknown) => {
          // oxlint-disable-next-line typescript/prefer-promise-reject-errors -- The source threw it.
          reject(error);
          request.destroy();
        });
      continueTimer = new StallTolerantTimeout(start, CONTINUE_MS);
      request.on("continue", start);
    }).finally(() => {
      hasEnded = true;
      timeout.clear();
      continueTimer?.clear();
    });
  }

  /** Explains an error response that did not come from the hub. A gateway's error leaves the outcome unknown. */
  #foreignResponse(status: number): ConcordError {
    const message = `${this.#url.origin} responded with status ${status}, but not as a hub. Check the URL and the proxy`;
    if (status >= 500) return new ConcordError("CONCORD_UNREACHABLE", message);
    const code =
      status === 429
        ? "CONCORD_TOO_MANY_REQUESTS"
        : status === 413
          ? "CONCORD_REQUEST_TOO_LARGE"
          : "CONCORD_INVALID_ARGUMENT";
    return new ConcordError(code, message, { details: { status } });
  }

  #timedOut(): ConcordError {
    return new ConcordError("CONCORD_TIMEOUT", `The hub at ${this.#url.origin} did not respond in time`);
  }

  #failure(cause: unknown): ConcordError {
    if (this.closed.aborted) return this.closed.reason as ConcordError;
    if (ConcordError.is(cause)) return cause;
    const message = `The connection to the hub at ${this.#url.origin} failed: ${connectionFailure(cause)}`;
    return new ConcordError("CONCORD_UNREACHABLE", message, { cause });
  }
}
