import { randomUUID } from "node:crypto";
import { unescape } from "node:querystring";
import { Readable } from "node:stream";
import { Agent, buildConnector, type Dispatcher } from "undici";
import { ConcordError } from "../../node/contract/errors.ts";
import { VERSION } from "../../node/package.ts";
import type { Exchange, HttpRequest, HttpResponse } from "../connectors/connector.ts";
import type { Download } from "../history/backend.ts";
import { invalid } from "../history/input.ts";
import { ignore } from "../history/mutex.ts";
import { AddressGuard, type AddressOptions, PrivateAddressError } from "./addresses.ts";

const TIMEOUT_MS = 30_000;
/** A poll can return 100 updates, each with two texts of 4,096 characters that JSON escapes into 6 bytes each. */
const RESPONSE_BYTES = 16 * 1024 ** 2;
const REDIRECTS = new Set([301, 302, 303, 307, 308]);
const USER_AGENT = `concord/${VERSION}`;
const PRIVATE_ADVICE = "has a private address. To allow it, add it to --allow-addresses";
const decoder = new TextDecoder();

export interface CallContext {
  /** Its `headers` have names in lower case, and are sent only to its `origin`. */
  readonly account?:
    { readonly origin: string | undefined; readonly headers: Readonly<Record<string, string>> } | undefined;
  readonly openFile?: ((id: string) => Promise<Download>) | undefined;
  readonly signal?: AbortSignal | undefined;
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
  readonly #agent: Agent;

  constructor(options: AddressOptions) {
    const guard = (this.#guard = new AddressGuard(options));
    const connect = buildConnector({ lookup: guard.lookup, allowH2: false });
    this.#agent = new Agent({
      headersTimeout: 0,
      bodyTimeout: 0,
      connect: (target, done) =>
        guard.allows(target.hostname)
          ? connect(target, done)
          : queueMicrotask(() => done(new PrivateAddressError(), null)),
    });
  }

  async run<Result>(exchange: Exchange<Result>, context: CallContext): Promise<Result> {
    let step = exchange.next();
    while (step.done !== true) step = exchange.next(await this.request(step.value, context));
    return step.value;
  }

  /** The timeout covers the whole call, apart from an upload that makes progress. A very long body is truncated. */
  async request(request: HttpRequest, context: CallContext): Promise<HttpResponse> {
    const call = new Call(request, context);
    try {
      const { statusCode, headers, body } = await call.start(this.#agent);
      const chunks: Buffer[] = [];
      let bytes = 0;
      for await (const chunk of body as AsyncIterable<Buffer>) {
        if ((bytes += chunk.length) > RESPONSE_BYTES) break;
        chunks.push(chunk);
      }
      const text = decoder.decode(Buffer.concat(chunks));
      return { status: statusCode, headers: joined(headers), text, json: parseJson(text) };
    } catch (error) {
      throw call.explain(error);
    } finally {
      call.end();
    }
  }

  /** Streams the response. The timeout applies to each chunk. */
  async open(request: HttpRequest, context: CallContext): Promise<OpenResponse> {
    const call = new Call(request, context);
    try {
      const { statusCode, headers, body } = await call.start(this.#agent);
      body.on("error", ignore).once("close", () => call.end());
      // Reading a short body to its end keeps the connection.
      const discard = (): void => void body.dump().catch(ignore);
      return { status: statusCode, headers: joined(headers), body: call.paced(body), discard };
    } catch (error) {
      call.end();
      throw call.explain(error);
    }
  }

  /** Rejects a URL that no request could use. The error does not quote it. */
  checkUrl(what: string, text: string): void {
    const url = httpUrl(text);
    if (url === undefined) throw invalid(`${what} is not an http or https URL, expected one like https://example.com/`);
    if (!this.#guard.allows(url.hostname)) throw invalid(`${what}: ${url.hostname} ${PRIVATE_ADVICE}`);
  }

  /** Aborts the requests that are still running. */
  close(): Promise<void> {
    return this.#agent.destroy();
  }
}

/** One request, with its deadline. */
class Call {
  readonly #request: HttpRequest;
  readonly #context: CallContext;
  readonly #url: URL;
  readonly #aborter = new AbortController();
  readonly #timer: NodeJS.Timeout;
  /** A failure that is already safe to show. */
  #failure: unknown;
  #reject: (error: unknown) => void = ignore;

  constructor(request: HttpRequest, context: CallContext) {
    const { timeoutMs = TIMEOUT_MS } = request;
    const url = httpUrl(request.url);
    if (url === undefined) throw new Error("The request has no http or https URL. Check the account's settings");
    [this.#request, this.#context, this.#url] = [request, context, url];
    this.#timer = setTimeout(
      () => this.#abort(`did not respond within ${timeoutMs / 1000} s. Check that it is running`),
      timeoutMs,
    );
    if (context.signal?.aborted === true) this.#cancel();
    context.signal?.addEventListener("abort", this.#cancel);
  }

  async start(agent: Agent): Promise<Dispatcher.ResponseData> {
    const { method, json, form, headers: given = {} } = this.#request;
    const { origin, pathname, search, username, password } = this.#url;
    const headers: Record<string, string> = { "user-agent": USER_AGENT };
    if (username !== "" || password !== "")
      headers["authorization"] = `Basic ${Buffer.from(unescape(`${username}:${password}`)).toString("base64")}`;
    if (json !== undefined) headers["content-type"] = "application/json";
    for (const [name, value] of Object.entries(given)) headers[name.toLowerCase()] = value;
    if (this.#context.account?.origin === origin) Object.assign(headers, this.#context.account.headers);
    const text = json === undefined ? this.#request.body : JSON.stringify(json);
    const body = form === undefined ? (text ?? null) : await this.#multipart(form, headers);
    const { signal } = this.#aborter;
    signal.throwIfAborted();
    // Undici notices an abort only once it is connected.
    const response = await new Promise<Dispatcher.ResponseData>((resolve, reject) => {
      this.#reject = reject;
      agent.request({ origin, path: pathname + search, method, headers, body, signal }).then(resolve, reject);
    });
    if (!REDIRECTS.has(response.statusCode)) return response;
    response.body.on("error", ignore);
    throw this.#abort(`responded with ${response.statusCode}, but the hub follows no redirects. Use the final URL`);
  }

  /** Restarts the deadline after each chunk. */
  async *paced(chunks: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array> {
    try {
      for await (const chunk of chunks) {
        yield chunk;
        this.#timer.refresh();
      }
    } catch (error) {
      throw (this.#failure = this.explain(error));
    }
  }

  /** Drops the original error, because its message or properties can contain the path or a header. */
  explain(error: unknown): unknown {
    if (this.#failure !== undefined || ConcordError.is(error)) return this.#failure ?? error;
    const { host } = this.#url;
    if (error instanceof PrivateAddressError) return new Error(`${host} ${PRIVATE_ADVICE}`);
    const { code, name } = error as NodeJS.ErrnoException;
    const cause = code === "UND_ERR_SOCKET" ? "it closed the connection" : (code ?? name);
    return new Error(`The request to ${host} failed (${cause}). Check the URL, and that the server is running`);
  }

  end(): void {
    clearTimeout(this.#timer);
    this.#context.signal?.removeEventListener("abort", this.#cancel);
  }

  readonly #cancel = (): void => void this.#abort("had not responded when the request was canceled");

  #abort(problem: string): unknown {
    this.#aborter.abort((this.#failure ??= new Error(`${this.#url.host} ${problem}`)));
    this.#reject(this.#failure);
    return this.#failure;
  }

  /** Some servers reject a chunked upload, so this also sets its length in `headers`. */
  async #multipart(form: NonNullable<HttpRequest["form"]>, headers: Record<string, string>): Promise<Readable> {
    const boundary = randomUUID();
    const parts: (string | Download)[] = [];
    for (const [name, value] of Object.entries(form)) {
      const head = `--${boundary}\r\nContent-Disposition: form-data; name=${quoted(name)}`;
      if (typeof value === "string") parts.push(`${head}\r\n\r\n${value}\r\n`);
      else {
        const type = /^[ -~]+$/.test(value.type) ? value.type : "application/octet-stream";
        const file = await this.#openFile(value.fileId);
        parts.push(`${head}; filename=${quoted(value.name)}\r\nContent-Type: ${type}\r\n\r\n`, file, "\r\n");
      }
    }
    parts.push(`--${boundary}--\r\n`);
    const sizes = parts.map((part) => (typeof part === "string" ? Buffer.byteLength(part) : part.bytes));
    headers["content-type"] = `multipart/form-data; boundary=${boundary}`;
    headers["content-length"] = String(sizes.reduce((sum, size) => sum + size));
    async function* chunks(): AsyncGenerator<Uint8Array> {
      for (const part of parts) yield* typeof part === "string" ? [Buffer.from(part)] : part.content;
    }
    return Readable.from(this.paced(chunks()), { objectMode: false });
  }

  async #openFile(id: string): Promise<Download> {
    try {
      if (this.#context.openFile === undefined) throw new Error("A connector can attach a file only in send()");
      return await this.#context.openFile(id);
    } catch (error) {
      throw (this.#failure = error);
    }
  }
}

/** Escapes a name as browsers do. A backslash is escaped too, because some servers let it escape the closing quote. */
const quoted = (name: string): string => `"${name.replace(/["\\\p{Cc}]/gu, encodeURIComponent)}"`;

function httpUrl(text: string): URL | undefined {
  const url = URL.parse(text);
  return url?.protocol === "https:" || url?.protocol === "http:" ? url : undefined;
}

function joined(headers: Dispatcher.ResponseData["headers"]): HttpResponse["headers"] {
  for (const [name, value] of Object.entries(headers)) if (Array.isArray(value)) headers[name] = value.join(", ");
  return headers as HttpResponse["headers"];
}

/** Returns undefined if the body is not JSON. An integer beyond 2⁵³ becomes a string with its exact digits. */
export function parseJson(body: Uint8Array | string): unknown {
  const text = typeof body === "string" ? body : decoder.decode(body);
  try {
    // A reviver makes parsing several times slower, so it runs only if there may be such an integer.
    return text === "" ? undefined : JSON.parse(text, /(?:^|[-\s:,[])\d{16}/.test(text) ? exactInteger : undefined);
  } catch {
    return undefined;
  }
}

function exactInteger(_: string, value: unknown, { source = "" }: { source?: string } = {}): unknown {
  return typeof value === "number" && !Number.isSafeInteger(value) && /^-?\d+$/.test(source) ? source : value;
}
