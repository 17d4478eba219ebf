import { randomUUID } from "node:crypto";
import type { Readable } from "node:stream";
import { LRUCache } from "lru-cache";
import type { Dispatcher } from "undici";
import { invalidArgument } from "../../../common/errors.ts";
import { afterPolling } from "../../../common/event-loop.ts";
import { VERSION } from "../../../common/package.ts";
import type { Claim } from "../../cluster/ownership.ts";
import type { Exchange, HttpRequest, HttpResponse } from "../../connectors/connector.ts";
import { type Download, LIMITS } from "../../history/internal.ts";
import { ignore } from "../../../common/concurrency.ts";
import { AddressGuard, type AddressOptions, PRIVATE_ADVICE } from "./addresses.ts";
import { type AgentOptions, CLOSED, openAgent, problemOf, type RequestOptions, responseFaultOf } from "./agent.ts";
import { type Cancelable, cancelOnAbort, stopListening } from "./cancellation.ts";
import { Connections } from "./connections.ts";
import { basicCredentialsOf, proxyOf, type ProxyOptions } from "./proxy.ts";

export const TIMEOUT_MS = 30_000;
/** A poll can return 100 updates, each with two texts of 4,096 characters that JSON escapes into 6 bytes each. */
export const RESPONSE_BYTES = 16 * 1024 ** 2;
const STREAM_BUFFER_BYTES = 256 * 1024;
const BUFFERED: AgentOptions = { maxSize: RESPONSE_BYTES, isStreamed: false };
/** The margin lets the history reject a file as too large, which ends its download instead of retrying it. */
const STREAMED: AgentOptions = { maxSize: LIMITS.fileBytes + RESPONSE_BYTES, isStreamed: true };
export const REDIRECTS = new Set([301, 302, 303, 307, 308]);
const CACHED_TARGETS = 256;
const ENDED = new Error("The call has ended");
const USER_AGENT = `concord/${VERSION}`;
const decoder = new TextDecoder();

type Fields = Record<string, string | undefined>;

export interface CallContext {
  /** Its `headers` have names in lower case, and are sent only to its `origin`. */
  readonly account?:
    | {
        readonly name?: string;
        readonly origin: string | undefined;
        readonly headers: Readonly<Record<string, string>>;
      }
    | undefined;
  /** The endpoint or the person whom the request is for, if it has no account. */
  readonly onBehalfOf?: string;
  readonly openFile?: ((id: string) => Promise<Download>) | undefined;
  readonly signal?: AbortSignal | undefined;
  /** Returns a redirect as a response, for a caller that follows it. */
  readonly returnsRedirects?: boolean;
  /**
   * The request is written only while this claim is valid, because the next owner may already have sent it and later
   * ones.
   */
  readonly claim?: Pick<Claim, "isValid"> | undefined;
  /** Is called before the first byte of a request is written. */
  readonly onWrite?: () => void;
  /** The size of the expected file. A body of this length is not decoded, because servers label `.gz` files as gzip. */
  readonly fileBytes?: number | undefined;
}

/** The caller must either read the body or discard it. */
export interface OpenResponse extends Pick<HttpResponse, "status" | "headers"> {
  readonly body: AsyncIterable<Uint8Array>;
  discard(): void;
}

/**
 * Makes the hub's outgoing requests. A request without a response rejects with an `Error` that names only the host,
 * because paths and queries can contain tokens. A redirect counts as no response.
 */
export class HttpClient {
  readonly #guard: AddressGuard;
  readonly #connections: Connections;
  readonly #targets = new LRUCache<string, Target>({ max: CACHED_TARGETS, memoMethod: targetOf });
  /** Each is opened for its first request, so that a hub starts sooner. */
  readonly #agents = new Map<AgentOptions, Promise<Dispatcher>>();
  /** The client for tenants, if they may reach fewer addresses. */
  readonly #ofTenants: HttpClient | undefined;
  readonly #isOfTenant: (name: string) => boolean;
  #isClosed = false;

  /** @param isOfTenant - present if other machines reach the hub. Tenants then get no access to its loopback addresses */
  constructor(options: AddressOptions & ProxyOptions, isOfTenant?: (name: string) => boolean) {
    this.#ofTenants =
      isOfTenant && options.isOnLoopback ? new HttpClient({ ...options, isOnLoopback: false }) : undefined;
    this.#isOfTenant = isOfTenant ?? (() => false);
    this.#guard = new AddressGuard(options);
    this.#connections = new Connections(this.#guard, proxyOf(options));
  }

  async run<Result>(exchange: Exchange<Result>, context: CallContext): Promise<Result> {
    let step = exchange.next();
    while (step.done !== true) step = exchange.next(await this.request(step.value, context));
    return step.value;
  }

  /**
   * Makes a request and reads the response into memory. The timeout covers the whole call, apart from an upload that
   * makes progress. A very long body is truncated, and one that cannot be parsed or decoded is empty.
   */
  async request(request: HttpRequest, context: CallContext): Promise<HttpResponse> {
    const call = new Call(this.#targets.memo(request.url), request, context, false);
    void call.start(this.#clientFor(context.account?.name ?? context.onBehalfOf).#openedAgent(BUFFERED));
    while (!call.isComplete) await call.progress();
    await afterPolling();
    const text = decoder.decode(call.content);
    return { status: call.status, headers: call.headers, text, json: parseJson(text) };
  }

  /** Streams the response. The timeout applies to each chunk. */
  async open(request: HttpRequest, context: CallContext): Promise<OpenResponse> {
    const call = new Call(this.#targets.memo(request.url), request, context, true);
    void call.start(this.#clientFor(context.account?.name ?? context.onBehalfOf).#openedAgent(STREAMED));
    while (call.status === 0) await call.progress();
    await afterPolling();
    return { status: call.status, headers: call.headers, body: call.body(), discard: () => call.discard() };
  }

  /** Rejects a URL that no request could use. The error does not quote it. */
  checkUrl(what: string, text: string, onBehalfOf?: string): void {
    const url = httpUrl(text);
    if (url === undefined)
      throw invalidArgument(`${what} is not an http or https URL, expected one like https://example.com/`);
    if (!this.#clientFor(onBehalfOf).#guard.allows(url.hostname))
      throw invalidArgument(`${what}: ${url.hostname} ${PRIVATE_ADVICE}`);
  }

  /** Aborts the requests that are still running. */
  close(): void {
    this.#isClosed = true;
    this.#ofTenants?.close();
    for (const opening of this.#agents.values()) opening.then((agent) => agent.destroy()).catch(ignore);
  }

  #clientFor(name = ""): HttpClient {
    return this.#ofTenants !== undefined && this.#isOfTenant(name) ? this.#ofTenants : this;
  }

  #openedAgent(options: AgentOptions): Promise<Dispatcher> {
    const agent = this.#agents.getOrInsertComputed(options, () => openAgent(this.#connections, options));
    if (this.#isClosed) this.close();
    return agent;
  }
}

/** The parts of a URL. Most calls go to a few URLs, so they are parsed once. */
interface Target {
  readonly origin: string;
  readonly host: string;
  readonly path: string;
  readonly credentials: string | undefined;
}

function targetOf(text: string): Target {
  const url = httpUrl(text);
  if (url === undefined) throw new Error("The request has no http or https URL. Check the account's settings");
  return { origin: url.origin, host: url.host, path: url.pathname + url.search, credentials: basicCredentialsOf(url) };
}

/** One request with its deadline. It handles undici's callbacks itself, which saves a stream for each response. */
class Call implements Dispatcher.DispatchHandler, Cancelable {
  status = 0;
  headers: HttpResponse["headers"] = {};
  readonly #request: HttpRequest;
  readonly #context: CallContext;
  readonly #target: Target;
  readonly #timer: NodeJS.Timeout;
  readonly #maxBytes: number;
  /** A full buffer pauses a streamed response, and truncates any other. */
  #isStreamed: boolean;
  /** Present from the write of the request to the end of the call. */
  #controller: Dispatcher.DispatchController | undefined;
  #chunks: Buffer[] = [];
  #bytes = 0;
  #isEnded = false;
  #failure: Error | undefined;
  #wake: () => void = ignore;

  constructor(target: Target, request: HttpRequest, context: CallContext, isStreamed: boolean) {
    const { timeoutMs = TIMEOUT_MS } = request;
    this.#request = request;
    this.#context = context;
    this.#target = target;
    this.#isStreamed = isStreamed;
    this.#maxBytes = isStreamed ? STREAM_BUFFER_BYTES : RESPONSE_BYTES;
    const late = (): void => this.#fail(`did not respond within ${timeoutMs / 1000} s. Check that it is running`);
    this.#timer = setTimeout(late, timeoutMs);
    if (context.signal !== undefined) cancelOnAbort(context.signal, this);
  }

  get isComplete(): boolean {
    return this.#isEnded && this.#failure === undefined;
  }

  get content(): Buffer {
    return (this.#chunks.length === 1 ? this.#chunks[0] : undefined) ?? Buffer.concat(this.#chunks);
  }

  /** Sends the request. It never rejects, because `progress` reports failures. */
  async start(opening: Promise<Dispatcher>): Promise<void> {
    const { method, json, form } = this.#request;
    const { origin, path } = this.#target;
    try {
      const agent = await opening;
      const headers = this.#headers();
      const text = (json === undefined ? this.#request.body : JSON.stringify(json)) ?? null;
      const body = form === undefined ? text : await this.#multipart(form, headers);
      const { fileBytes } = this.#context;
      const options: RequestOptions = { origin, path, method, headers, body, idempotent: false, fileBytes };
      // Waiting lets the pool reclaim finished connections, and notice those that their servers have just closed.
      await afterPolling();
      if (!this.#isEnded) agent.dispatch(options, this);
    } catch (error) {
      this.#end(error as Error);
    }
  }

  /** Resolves when more of the response has arrived, and rejects if the call has failed. */
  progress(): Promise<void> {
    return this.#failure === undefined ? new Promise((wake) => (this.#wake = wake)) : Promise.reject(this.#failure);
  }

  async *body(): AsyncGenerator<Uint8Array> {
    try {
      while (this.#bytes > 0 || !this.#isEnded || this.#failure !== undefined) {
        if (this.#bytes === 0) await this.progress();
        this.#bytes = 0;
        const chunks = this.#chunks.splice(0);
        this.#controller?.resume();
        yield* chunks;
        this.#timer.refresh();
      }
    } finally {
      this.cancel();
    }
  }

  /** Discards the response's body. A short one is still read to its end, which keeps the connection. */
  discard(): void {
    this.#isStreamed = false;
    this.#controller?.resume();
  }

  cancel(): void {
    this.#fail("had not responded when the request was canceled");
  }

  onRequestStart(controller: Dispatcher.DispatchController): void {
    // Undici queues a request again if it closes a connection for a reason of its own. The server may have acted on it.
    if (this.#controller !== undefined) this.#fail(CLOSED);
    // This is the last moment before the write. The hub may have been paused while it was connecting.
    if (this.#context.claim?.isValid === false) this.#fail("was not called, because another hub has taken over");
    if (this.#isEnded) controller.abort(ENDED);
    else {
      this.#controller = controller;
      this.#context.onWrite?.();
    }
  }

  onResponseStart(_: unknown, status: number, headers: Record<string, string | string[] | undefined>): void {
    if (REDIRECTS.has(status) && this.#context.returnsRedirects !== true)
      this.#fail(`responded with ${status}, but the hub follows no redirects. Use the final URL`);
    if (this.#isEnded || status < 200) return;
    for (const name of Object.keys(headers)) if (Array.isArray(headers[name])) headers[name] = headers[name].join(", ");
    this.status = status;
    this.headers = headers as Fields;
    this.#wake();
  }

  onResponseData(controller: Dispatcher.DispatchController, chunk: Buffer): void {
    // Undici passes an empty chunk when it resumes.
    if (this.#isEnded || chunk.length === 0) return;
    this.#chunks.push(chunk);
    this.#bytes += chunk.length;
    this.#wake();
    if (this.#bytes <= this.#maxBytes) return;
    if (this.#isStreamed) controller.pause();
    else this.#end();
  }

  onResponseEnd(): void {
    this.#controller = undefined;
    this.#end();
  }

  onResponseError(_: unknown, error: Error): void {
    if (this.#isEnded) return;
    const hasHead = this.status !== 0;
    if (hasHead && !this.#isStreamed && responseFaultOf(error, hasHead) !== undefined) {
      // The status still counts, or the queue would repeat a call that has succeeded.
      this.#chunks = [];
      this.#end();
    } else this.#fail(problemOf(error, hasHead));
  }

  #headers(): Fields {
    const { json, headers: given = {} } = this.#request;
    const { origin, credentials } = this.#target;
    const headers: Fields = {
      "user-agent": USER_AGENT,
      authorization: credentials,
      "content-type": json === undefined ? undefined : "application/json",
    };
    for (const name of Object.keys(given)) headers[name.toLowerCase()] = given[name];
    if (this.#context.account?.origin === origin) Object.assign(headers, this.#context.account.headers);
    // The length always comes from the body.
    headers["content-length"] = undefined;
    return headers;
  }

  #fail(problem: string): void {
    if (!this.#isEnded) this.#end(new Error(`${this.#target.host} ${problem}`));
  }

  #end(failure?: Error): void {
    if (this.#isEnded) return;
    this.#isEnded = true;
    this.#failure = failure;
    clearTimeout(this.#timer);
    if (this.#context.signal !== undefined) stopListening(this.#context.signal, this);
    this.#controller?.abort(ENDED);
    this.#wake();
  }

  /** Encodes a form as a stream, and sets its type in `headers`. It has a length, as some servers reject chunks. */
  async #multipart(form: NonNullable<HttpRequest["form"]>, headers: Fields): Promise<Readable> {
    const { openFile } = this.#context;
    const boundary = randomUUID();
    const parts: (string | Download)[] = [];
    for (const [name, value] of Object.entries(form)) {
      const head = `--${boundary}\r\nContent-Disposition: form-data; name=${quoted(name)}`;
      if (typeof value === "string") parts.push(`${head}\r\n\r\n${value}\r\n`);
      else if (openFile === undefined) throw new Error("A connector can attach a file only in send()");
      else {
        const type = /^[ -~]+$/.test(value.type) ? value.type : "application/octet-stream";
        const file = await openFile(value.fileId);
        parts.push(`${head}; filename=${quoted(value.name)}\r\nContent-Type: ${type}\r\n\r\n`, file, "\r\n");
      }
    }
    parts.push(`--${boundary}--\r\n`);
    const sizes = parts.map((part) => (typeof part === "string" ? Buffer.byteLength(part) : part.bytes));
    headers["content-type"] = `multipart/form-data; boundary=${boundary}`;
    headers["content-length"] = String(sizes.reduce((sum, size) => sum + size));
    // Undici takes any async iterable, although its types name only streams.
    return this.#upload(parts) as unknown as Readable;
  }

  async *#upload(parts: readonly (string | Download)[]): AsyncGenerator<Uint8Array> {
    try {
      for (const part of parts)
        for await (const chunk of typeof part === "string" ? [Buffer.from(part)] : part.content) {
          if (this.#isEnded) return;
          yield chunk;
          this.#timer.refresh();
        }
    } catch (error) {
      this.#end(error as Error);
    }
  }
}

/** Escapes a name as browsers do. A backslash is escaped too, because some servers let it escape the closing quote. */
const quoted = (name: string): string => `"${name.replace(/["\\\p{Cc}]/gu, encodeURIComponent)}"`;

function httpUrl(text: string): URL | undefined {
  const url = URL.parse(text);
  return url?.protocol === "https:" || url?.protocol === "http:" ? url : undefined;
}

/** Returns undefined if the body is not JSON. An integer beyond 2⁵³ becomes a string with its exact digits. */
export function parseJson(body: Uint8Array | string): unknown {
  const text = typeof body === "string" ? body : decoder.decode(body);
  try {
    // A reviver makes parsing several times slower, so it runs only if there may be such an integer.
    const mayBeInexact = /\d{16}/.test(text) && /(?:^|[-\s:,[])\d{16}/.test(text);
    return text === "" ? undefined : JSON.parse(text, mayBeInexact ? exactInteger : undefined);
  } catch {
    return undefined;
  }
}

function exactInteger(_: string, value: unknown, { source = "" }: { source?: string } = {}): unknown {
  return typeof value === "number" && !Number.isSafeInteger(value) && /^-?\d+$/.test(source) ? source : value;
}
