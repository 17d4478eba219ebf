import http from "node:http";
import type { AddressInfo } from "node:net";
import type { Duplex } from "node:stream";
import { text as readText } from "node:stream/consumers";
import { isObject, omit, type JsonObject, type StoredObject } from "./json.ts";
import { forwardPort } from "./port-forward.ts";
import type { Role } from "./role.ts";
import { type Address, Rejection, Storage, type StorageEvent } from "./storage.ts";

/** One request as the fault plan sees it. */
export interface SeenRequest {
  /** Counts from 1. */
  readonly number: number;
  readonly method: string;
  readonly path: string;
  readonly write: boolean;
  readonly watch: boolean;
}

/** A fault to inject into a request. */
export type Fault =
  | {
      readonly type: "answer";
      readonly status: number;
      readonly message?: string;
      readonly retryAfterSeconds?: number;
    }
  /** The connection breaks before or after the request takes effect. */
  | { readonly type: "reset"; readonly when: "before" | "after" }
  /** The server never responds. */
  | { readonly type: "silence" };

/** Kubernetes lets every ServiceAccount read these. */
const ISSUER_DISCOVERY = ["/.well-known/openid-configuration", "/openid/v1/jwks"];

interface Watcher {
  readonly response: http.ServerResponse;
  readonly matches: (event: StorageEvent) => boolean;
  silent: boolean;
}

/**
 * An HTTP server that implements the parts of the Kubernetes API that the operator uses. Tests can read and change its
 * objects through `storage`.
 */
export class FakeApiServer {
  readonly storage = new Storage();
  readonly requests: SeenRequest[] = [];
  faults: (request: SeenRequest, body: string) => Fault | undefined = () => undefined;
  /** Called after a request that changed something. Returning true breaks the connection before the response. */
  breakAfterEffect: (request: SeenRequest) => boolean = () => false;
  readonly #server: http.Server;
  readonly #watchers = new Set<Watcher>();
  #awaitingWatch: (() => void)[] = [];
  /** Roles by bearer token. A request without a known token has every permission. */
  readonly roles = new Map<string, Role>();
  /** Static responses by path: logs, versions, and proxied responses of pods. */
  readonly texts = new Map<string, string>();
  /** The API groups that discovery reports. */
  readonly groups: string[] = ["apps"];
  /** Maximum page size, regardless of the client's limit. */
  pageSizeMax = 500;
  /** The pod port that port-forwards connect to, regardless of the requested one. */
  podPort = 0;
  readonly #forwards = new Set<Duplex>();
  #connections = 0;

  constructor() {
    this.#server = http.createServer((request, response) => void this.#handle(request, response));
    this.#server.on("upgrade", (request, socket) => this.#forward(request, socket));
    this.#server.on("connection", () => {
      this.#connections += 1;
    });
    this.storage.onEvent((event) => {
      for (const watcher of this.#watchers) {
        if (!watcher.silent && watcher.matches(event)) send(watcher.response, event.type, event.object);
      }
    });
  }

  async open(): Promise<void> {
    await new Promise<void>((resolve) => this.#server.listen(0, "127.0.0.1", resolve));
  }

  get url(): string {
    return `http://127.0.0.1:${(this.#server.address() as AddressInfo).port}`;
  }

  /** TCP connections accepted so far. */
  get connections(): number {
    return this.#connections;
  }

  /** Stops listening and closes all connections. The returned function listens on the same address again. */
  async stop(): Promise<() => Promise<void>> {
    const { port } = this.#server.address() as AddressInfo;
    await this.close();
    return () => new Promise((resolve) => this.#server.listen(port, "127.0.0.1", resolve));
  }

  /** Resolves as soon as a watch is open. */
  async watched(): Promise<void> {
    if (this.#watchers.size === 0) await new Promise<void>((resolve) => this.#awaitingWatch.push(resolve));
  }

  /** Closes all watches cleanly, as a restarting API server does. */
  endWatches(): void {
    for (const watcher of this.#watchers) watcher.response.end();
    this.#watchers.clear();
  }

  /** Keeps the current watches open but stops sending events to them. */
  silenceWatches(): void {
    for (const watcher of this.#watchers) watcher.silent = true;
  }

  sendBookmarks(): void {
    const object = { metadata: { resourceVersion: String(this.storage.version) } };
    for (const watcher of this.#watchers) if (!watcher.silent) send(watcher.response, "BOOKMARK", object);
  }

  async close(): Promise<void> {
    const closed = new Promise((resolve) => this.#server.close(resolve));
    this.#server.closeAllConnections();
    for (const socket of this.#forwards) socket.destroy();
    await closed;
  }

  #forward(request: http.IncomingMessage, socket: Duplex): void {
    this.#forwards.add(socket.on("error", () => undefined));
    const url = new URL(request.url ?? "", "http://fake");
    try {
      this.#authorize(request, url, false);
      const { address, subresource } = parsePath(url.pathname);
      const status = this.storage.get(address)?.["status"];
      const host = isObject(status) ? status["podIP"] : undefined;
      if (subresource !== "portforward" || typeof host !== "string")
        throw new Rejection(404, "NotFound", "no such pod");
      forwardPort(request, socket, { host, port: this.podPort });
    } catch (error) {
      if (!(error instanceof Rejection)) throw error;
      const body = JSON.stringify({ kind: "Status", reason: error.reason, message: error.message });
      socket.end(`HTTP/1.1 ${error.status} Rejected\r\nContent-Length: ${body.length}\r\n\r\n${body}`);
    }
  }

  async #handle(request: http.IncomingMessage, response: http.ServerResponse): Promise<void> {
    const text = request.method === "GET" ? "" : await readText(request);
    const url = new URL(request.url ?? "", "http://fake");
    const method = request.method ?? "GET";
    const watch = url.searchParams.get("watch") === "true";
    const seen = { number: this.requests.length + 1, method, path: url.pathname, write: method !== "GET", watch };
    this.requests.push(seen);
    const fault = this.faults(seen, text);
    if (fault?.type === "silence") return;
    if (fault?.type === "reset" && fault.when === "before") {
      request.socket.destroy();
      return;
    }
    if (fault?.type === "answer") {
      const headers = fault.retryAfterSeconds === undefined ? {} : { "retry-after": String(fault.retryAfterSeconds) };
      respondWithStatus(response, fault.status, "", fault.message ?? "fault of the test", headers);
      return;
    }
    if (url.pathname === "/apis") {
      const groups = this.groups.map((name) => ({ name }));
      response.writeHead(200, { "content-type": "application/json" }).end(JSON.stringify({ groups }));
      return;
    }
    try {
      this.#authorize(request, url, watch);
      if (watch) {
        this.#watch(url, response);
        return;
      }
      const plain = this.texts.get(url.pathname + url.search) ?? this.texts.get(url.pathname);
      if (plain !== undefined) {
        response.writeHead(200, { "content-type": "text/plain" }).end(plain);
        return;
      }
      const body = text === "" ? {} : (JSON.parse(text) as JsonObject);
      const version = this.storage.version;
      const reply = this.#route(method, url, body, request.headers["content-type"] ?? "");
      const broken = this.storage.version !== version && this.breakAfterEffect(seen);
      if (fault?.type === "reset" || broken) {
        request.socket.destroy();
        return;
      }
      response.writeHead(200, { "content-type": "application/json" }).end(JSON.stringify(reply));
    } catch (error) {
      if (error instanceof Rejection) respondWithStatus(response, error.status, error.reason, error.message);
      else respondWithStatus(response, 500, "InternalError", String(error));
    }
  }

  #authorize({ method = "GET", headers }: http.IncomingMessage, url: URL, watch: boolean): void {
    const role = this.roles.get(headers.authorization?.replace("Bearer ", "") ?? "");
    if (role === undefined || ISSUER_DISCOVERY.includes(url.pathname)) return;
    const { address, subresource } = parsePath(url.pathname);
    const creates =
      headers["content-type"] === "application/apply-patch+yaml" &&
      subresource === "" &&
      this.storage.get(address) === undefined;
    role.demand({ method, address, subresource, watch, creates });
  }

  #route(method: string, url: URL, body: JsonObject, contentType: string): JsonObject {
    const { address, subresource } = parsePath(url.pathname);
    const manager = url.searchParams.get("fieldManager") ?? "unknown";
    const options = { status: subresource === "status" };
    switch (method) {
      case "GET": {
        if (address.name === "") return this.#list(address, url);
        const object = this.storage.get(address);
        if (object === undefined)
          throw new Rejection(404, "NotFound", `${address.resource} "${address.name}" not found`);
        return object;
      }
      case "POST": {
        const metadata = isObject(body["metadata"]) ? body["metadata"] : {};
        return this.storage.create({ ...address, name: metadata["name"] as string }, body, manager);
      }
      case "PUT":
        return this.storage.replace(address, body, manager);
      case "PATCH":
        if (contentType === "application/apply-patch+yaml") return this.storage.apply(address, body, manager, options);
        if (contentType === "application/merge-patch+json") return this.storage.patch(address, body, options);
        throw new Rejection(415, "UnsupportedMediaType", contentType);
      case "DELETE": {
        const preconditions = isObject(body["preconditions"]) ? body["preconditions"] : {};
        return this.storage.delete(address, preconditions);
      }
      default:
        throw new Rejection(405, "MethodNotAllowed", method);
    }
  }

  #list(address: Address, url: URL): JsonObject {
    const matches = labelMatcher(url.searchParams.get("labelSelector"));
    const all = this.storage.list(address.resource, address.namespace).filter(matches);
    const limit = Math.min(Number(url.searchParams.get("limit") ?? this.pageSizeMax), this.pageSizeMax);
    const from = Number(url.searchParams.get("continue") ?? 0);
    const page = all.slice(from, from + limit).map((object) => omit(object, "apiVersion", "kind"));
    const more = from + limit < all.length;
    return {
      kind: "List",
      metadata: {
        resourceVersion: String(this.storage.version),
        ...(more ? { continue: String(from + limit) } : {}),
      },
      items: page,
    };
  }

  #watch(url: URL, response: http.ServerResponse): void {
    const { address } = parsePath(url.pathname);
    const matchesLabels = labelMatcher(url.searchParams.get("labelSelector"));
    const matches = (event: StorageEvent) =>
      event.resource === address.resource &&
      (address.namespace === "" || event.object.metadata["namespace"] === address.namespace) &&
      matchesLabels(event.object);
    const missed = this.storage.since(Number(url.searchParams.get("resourceVersion") ?? 0)).filter(matches);
    response.writeHead(200, { "content-type": "application/json" });
    response.flushHeaders();
    for (const event of missed) send(response, event.type, event.object);
    const watcher = { response, matches, silent: false };
    this.#watchers.add(watcher);
    for (const resolve of this.#awaitingWatch.splice(0)) resolve();
    const timer = setTimeout(
      () => {
        this.#watchers.delete(watcher);
        response.end();
      },
      Number(url.searchParams.get("timeoutSeconds") ?? 300) * 1000,
    );
    response.on("close", () => {
      clearTimeout(timer);
      this.#watchers.delete(watcher);
    });
  }
}

function send(response: http.ServerResponse, type: string, object: JsonObject | StoredObject): void {
  response.write(`${JSON.stringify({ type, object })}\n`);
}

function respondWithStatus(
  response: http.ServerResponse,
  code: number,
  reason: string,
  message: string,
  headers: Record<string, string> = {},
): void {
  const body = { kind: "Status", apiVersion: "v1", status: "Failure", reason, message, code };
  response.writeHead(code, { "content-type": "application/json", ...headers }).end(JSON.stringify(body));
}

/** Parses `/api/v1/...` and `/apis/<group>/<version>/...`. */
function parsePath(path: string): { readonly address: Address; readonly subresource: string } {
  const parts = path
    .split("/")
    .filter((part) => part !== "")
    .map(decodeURIComponent);
  const group = parts[0] === "api" ? "" : (parts[1] ?? "");
  let rest = parts.slice(parts[0] === "api" ? 2 : 3);
  let namespace = "";
  if (rest[0] === "namespaces" && rest.length > 2) {
    namespace = rest[1] ?? "";
    rest = rest.slice(2);
  }
  const [plural = "", name = "", subresource = ""] = rest;
  return { address: { resource: `${group}/${plural}`, namespace, name }, subresource };
}

function labelMatcher(selector: string | null): (object: StoredObject) => boolean {
  const expected = (selector ?? "")
    .split(",")
    .filter((part) => part !== "")
    .map((part) => part.split("="));
  return (object) => {
    const labels = isObject(object.metadata["labels"]) ? object.metadata["labels"] : {};
    return expected.every(([key = "", value]) => labels[key] === value);
  };
}
