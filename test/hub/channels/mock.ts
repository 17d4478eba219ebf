import { once } from "node:events";
import { createServer, type IncomingHttpHeaders, type IncomingMessage, type ServerResponse } from "node:http";
import type { AddressInfo } from "node:net";

export interface MockFile {
  readonly name: string;
  readonly type: string;
  readonly content: Buffer;
}

export interface MockRequest {
  readonly method: string;
  readonly path: string;
  readonly query: URLSearchParams;
  readonly headers: IncomingHttpHeaders;
  readonly body: Buffer;
  /** The JSON body, or the text fields of a form. */
  readonly fields: Record<string, unknown>;
  /** The files of a form, by field. */
  readonly files: Record<string, MockFile>;
  /** Aborts when the connection closes. */
  readonly signal: AbortSignal;
}

export interface MockResponse {
  /** @default 200 */
  readonly status?: number;
  readonly headers?: Record<string, string>;
  readonly json?: unknown;
  readonly body?: string | Uint8Array;
}

/** Something that appeared on a person's screen. */
export interface Seen {
  readonly channelId: string;
  readonly text?: string | undefined;
  readonly request: MockRequest;
}

/**
 * The channel does not act on the request with `fail` (status 500), `hang` (no response), `rate-limit` or `respond`.
 * It does act with `drop`, which then closes the connection, and with `hold`, which responds once its promise resolves.
 */
export type Fault =
  | "fail"
  | "hang"
  | "drop"
  | "rate-limit"
  | { readonly retryAfterSeconds: number }
  | { readonly respond: MockResponse }
  | { readonly hold: Promise<unknown> };

export interface FaultOptions {
  /** @default 1 */
  readonly times?: number;
  /** Only messages to this person are affected. */
  readonly address?: string;
  /** Selects the requests. By default, these are all that send a message. */
  readonly when?: (request: MockRequest) => boolean;
}

/** The default reason would capture a stack for every request. */
const CLOSED = new Error("The connection has closed");

/** The base of the mock channels: a server on loopback that records what people saw, and that fails on demand. */
export abstract class MockChannel implements AsyncDisposable {
  /** Every request in the order of arrival, including those that met a fault. */
  readonly requests: MockRequest[] = [];
  /** Chooses the fault of each message for which `fault` has none, for example at random. */
  chooseFault: (address: string, request: MockRequest) => Fault | undefined = () => undefined;
  readonly #seen = new Map<string, Seen[]>();
  readonly #faults = new Set<FaultOptions & { readonly fault: Fault; left: number }>();
  readonly #server = createServer((request, response) => void this.#serve(request, response));

  /** Simulates the channel. It calls `show` for each message that reaches a person. */
  protected abstract handle(request: MockRequest): MockResponse | Promise<MockResponse>;
  /** Returns the address if the request sends a message. */
  protected abstract recipientOf(request: MockRequest): string | undefined;
  protected abstract rateLimited(seconds: number): MockResponse;

  get url(): string {
    return `http://127.0.0.1:${(this.#server.address() as AddressInfo).port}`;
  }

  async start(port = 0): Promise<this> {
    await once(this.#server.listen(port, "127.0.0.1"), "listening");
    return this;
  }

  /** Lists what a person saw, in order. A message that was sent twice is listed twice. */
  seen(address: string): readonly Seen[] {
    return this.#seen.get(address) ?? [];
  }

  texts(address: string): (string | undefined)[] {
    return this.seen(address).map(({ text }) => text);
  }

  /** Applies a fault to the next matching requests. The returned function ends it early. */
  fault(fault: Fault, options: FaultOptions = {}): () => void {
    const entry = { ...options, fault, left: options.times ?? 1 };
    this.#faults.add(entry);
    return () => void this.#faults.delete(entry);
  }

  /** Acts on the next matching request, but delays its response until the returned function is called. */
  hold(options?: FaultOptions): () => void {
    let release = (): void => undefined;
    this.fault({ hold: new Promise<void>((resolve) => (release = resolve)) }, options);
    return release;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    const closed = once(this.#server.close(), "close");
    this.#server.closeAllConnections();
    await closed;
  }

  protected show(address: string, seen: Seen): void {
    if (!this.#seen.has(address)) this.#seen.set(address, []);
    this.#seen.get(address)?.push(seen);
  }

  async #serve(incoming: IncomingMessage, response: ServerResponse): Promise<void> {
    const closed = new AbortController();
    response.on("close", () => closed.abort(CLOSED));
    const request = await read(incoming, closed.signal).catch(() => undefined);
    if (request === undefined) return void response.destroy();
    this.requests.push(request);
    const fault = this.#faultOf(request);
    if (fault === "hang") return;
    const { status = 200, headers, json, body } = await this.#respond(request, fault);
    if (fault === "drop") return void response.destroy();
    if (typeof fault === "object" && "hold" in fault) await fault.hold;
    response.writeHead(status, { ...(json === undefined ? {} : { "content-type": "application/json" }), ...headers });
    response.end(json === undefined ? body : JSON.stringify(json));
  }

  #respond(request: MockRequest, fault: Fault | undefined): MockResponse | Promise<MockResponse> {
    if (fault === "fail") return { status: 500, body: "Internal Server Error" };
    if (fault === "rate-limit") return this.rateLimited(1);
    if (typeof fault === "object" && "retryAfterSeconds" in fault) return this.rateLimited(fault.retryAfterSeconds);
    return typeof fault === "object" && "respond" in fault ? fault.respond : this.handle(request);
  }

  #faultOf(request: MockRequest): Fault | undefined {
    const address = this.recipientOf(request);
    for (const entry of this.#faults) {
      if (!(entry.when?.(request) ?? (address !== undefined && address === (entry.address ?? address)))) continue;
      if (--entry.left === 0) this.#faults.delete(entry);
      return entry.fault;
    }
    return address === undefined ? undefined : this.chooseFault(address, request);
  }
}

async function read(incoming: IncomingMessage, signal: AbortSignal): Promise<MockRequest> {
  const { method = "", headers } = incoming;
  const { pathname: path, searchParams: query } = new URL(incoming.url ?? "", "http://127.0.0.1");
  const body = Buffer.concat(await incoming.toArray());
  const type = headers["content-type"] ?? "";
  const fields = (type.includes("json") && body.length > 0 ? JSON.parse(body.toString()) : {}) as MockRequest["fields"];
  const files: MockRequest["files"] = {};
  if (type.includes("form")) {
    // oxlint-disable-next-line typescript/no-deprecated -- It holds the body in memory, which suits a mock.
    for (const [field, value] of await new Response(body, { headers: { "content-type": type } }).formData()) {
      if (typeof value === "string") fields[field] = value;
      else files[field] = { name: value.name, type: value.type, content: Buffer.from(await value.arrayBuffer()) };
    }
  }
  return { method, path, query, headers, body, fields, files, signal };
}
