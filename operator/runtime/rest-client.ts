import { setTimeout as sleep } from "node:timers/promises";
import { type ApiError, apiErrorFrom, isNotFound } from "./api-error.ts";
import type { Connection } from "./connection.ts";
import { type HttpResponse, type Exchange, openExchange, readResponse, StaleSocketError } from "./http-exchange.ts";
import {
  apiVersionOf,
  type KubernetesList,
  type KubernetesObject,
  type ResourceType,
  resourceTypeOf,
} from "./kubernetes-object.ts";
import { FIELD_MANAGER, STATUS_FIELD_MANAGER } from "../resources/labels.ts";
import { TokenBucket } from "../../common/token-bucket.ts";
import { readWatchEvents, type WatchEvent, type WatchTimeouts } from "./watch-stream.ts";

export interface RestClientOptions {
  /** Requests per second. @default 20 */
  readonly queriesPerSecond?: number;
  /** @default 30 */
  readonly burst?: number;
  /** Timeout of one request, in milliseconds. @default 30000 */
  readonly timeoutMs?: number;
  /** Called immediately before every write. It throws if this process is no longer allowed to write. */
  readonly fence?: () => void;
  /** Called after every request. `code` is `<error>` if there was no response. */
  readonly onRequest?: (method: string, code: string) => void;
}

export interface CallOptions {
  readonly signal?: AbortSignal | undefined;
}

export interface ListOptions extends CallOptions {
  readonly labelSelector?: string | undefined;
  readonly fieldSelector?: string | undefined;
  /** Page size. @default 500 */
  readonly limit?: number | undefined;
  /** `"0"` is served from the API server's cache. If omitted, the latest state is returned. */
  readonly resourceVersion?: string | undefined;
}

export interface WatchOptions extends CallOptions {
  readonly labelSelector?: string | undefined;
  readonly fieldSelector?: string | undefined;
  readonly resourceVersion: string;
  readonly timeoutSeconds: number;
  readonly timeouts: WatchTimeouts;
}

export interface DeleteOptions extends CallOptions {
  readonly uid?: string | undefined;
  readonly resourceVersion?: string | undefined;
  readonly propagationPolicy?: "Background" | "Foreground" | "Orphan" | undefined;
  readonly gracePeriodSeconds?: number | undefined;
}

export interface ApplyOptions extends CallOptions {
  readonly subresource?: "status" | undefined;
  /** @default FIELD_MANAGER, for the status STATUS_FIELD_MANAGER */
  readonly fieldManager?: string | undefined;
}

export interface PatchOptions extends CallOptions {
  readonly subresource?: "status" | undefined;
  readonly fieldManager?: string | undefined;
}

const PAGE_SIZE = 500;
/** Maximum attempts when the server sends Retry-After (429 or 5xx) or closes an idle connection. */
const ATTEMPTS_MAX = 6;
const RETRY_AFTER_MS_MAX = 30_000;

/**
 * A JSON client for the Kubernetes API. Objects are never mapped to a model, so fields from a newer API server survive.
 * Every method throws ApiError for an unsuccessful response.
 */
export class RestClient {
  readonly #connection: Connection;
  readonly #limiter: TokenBucket;
  readonly #options: RestClientOptions;
  readonly #timeoutMs: number;

  constructor(connection: Connection, options: RestClientOptions = {}) {
    this.#connection = connection;
    this.#options = options;
    this.#timeoutMs = options.timeoutMs ?? 30_000;
    this.#limiter = new TokenBucket({ perSecond: options.queriesPerSecond ?? 20, burst: options.burst ?? 30 });
  }

  /** @returns undefined when the object does not exist */
  async get<T extends KubernetesObject>(
    type: ResourceType,
    namespace: string | undefined,
    name: string,
    options: CallOptions = {},
  ): Promise<T | undefined> {
    try {
      return await this.#json<T>("GET", pathOf(type, namespace, name), options);
    } catch (error) {
      if (isNotFound(error)) return undefined;
      throw error;
    }
  }

  /** Lists one page. `continueToken` comes from the previous page. An empty namespace lists all namespaces. */
  async listPage(
    type: ResourceType,
    namespace: string | undefined,
    options: ListOptions = {},
    continueToken = "",
  ): Promise<KubernetesList<KubernetesObject>> {
    const query = new URLSearchParams({ limit: String(options.limit ?? PAGE_SIZE) });
    if (options.labelSelector !== undefined) query.set("labelSelector", options.labelSelector);
    if (options.fieldSelector !== undefined) query.set("fieldSelector", options.fieldSelector);
    if (continueToken !== "") query.set("continue", continueToken);
    else if (options.resourceVersion !== undefined) query.set("resourceVersion", options.resourceVersion);
    return this.#json<KubernetesList<KubernetesObject>>(
      "GET",
      `${pathOf(type, namespace)}?${query.toString()}`,
      options,
    );
  }

  /**
   * Lists all pages.
   *
   * @returns the objects and the resource version to watch from
   */
  async list(
    type: ResourceType,
    namespace: string | undefined,
    options: ListOptions = {},
  ): Promise<{ readonly items: readonly KubernetesObject[]; readonly resourceVersion: string }> {
    const items: KubernetesObject[] = [];
    let continueToken = "";
    for (;;) {
      const page = await this.listPage(type, namespace, options, continueToken);
      // List items lack these two fields, which would make them differ from the same object in a get or a watch.
      const identity = { apiVersion: apiVersionOf(type), kind: type.kind };
      for (const item of page.items ?? []) items.push({ ...identity, ...item });
      continueToken = page.metadata.continue ?? "";
      if (continueToken === "") return { items, resourceVersion: page.metadata.resourceVersion ?? "" };
    }
  }

  /**
   * Gets a response that is not an object, such as a log, the version, or a proxied pod endpoint.
   *
   * @param path - the absolute API path, including the query
   */
  async text(path: string, options: CallOptions = {}): Promise<string> {
    return (await this.#respond("GET", path, options, undefined, { accept: "*/*" })).body;
  }

  /** Opens a watch; the promise resolves when the server has accepted it. */
  async watch(
    type: ResourceType,
    namespace: string | undefined,
    options: WatchOptions,
  ): Promise<AsyncGenerator<WatchEvent, void, undefined>> {
    const query = new URLSearchParams({
      watch: "true",
      allowWatchBookmarks: "true",
      resourceVersion: options.resourceVersion,
      timeoutSeconds: String(options.timeoutSeconds),
    });
    if (options.labelSelector !== undefined) query.set("labelSelector", options.labelSelector);
    if (options.fieldSelector !== undefined) query.set("fieldSelector", options.fieldSelector);
    await this.#limiter.acquire(options.signal);
    // A watch outlives the request timeout, so the timeout covers only the response headers.
    const opening = new AbortController();
    const timer = setTimeout(() => opening.abort(new Error("Timed out opening the watch")), this.#timeoutMs);
    try {
      const signals = [opening.signal, ...(options.signal === undefined ? [] : [options.signal])];
      const response = await openExchange(await this.#connection.credentials(), {
        method: "GET",
        path: `${pathOf(type, namespace)}?${query.toString()}`,
        headers: { accept: "application/json" },
        signal: AbortSignal.any(signals),
      });
      this.#options.onRequest?.("WATCH", String(response.statusCode));
      if (response.statusCode !== 200) throw this.#failure(response.statusCode ?? 0, await readResponse(response));
      return readWatchEvents(response, options.timeouts);
    } finally {
      clearTimeout(timer);
    }
  }

  create<T extends KubernetesObject>(object: T, options: CallOptions = {}): Promise<T> {
    const path = `${pathOf(resourceTypeOf(object), object.metadata.namespace)}?fieldManager=${FIELD_MANAGER}`;
    return this.#json<T>("POST", path, options, object);
  }

  /** PUT: fails with a conflict unless `metadata.resourceVersion` is the current one. */
  replace<T extends KubernetesObject>(object: T, options: CallOptions = {}): Promise<T> {
    const { name, namespace } = object.metadata;
    const path = `${pathOf(resourceTypeOf(object), namespace, name)}?fieldManager=${FIELD_MANAGER}`;
    return this.#json<T>("PUT", path, options, object);
  }

  /**
   * Server-side apply with force. Afterwards, the object has exactly the given fields and those of other managers. A
   * `metadata.resourceVersion` or `metadata.uid` in the object is a precondition.
   */
  apply<T extends KubernetesObject>(object: T, options: ApplyOptions = {}): Promise<T> {
    const { name, namespace } = object.metadata;
    const manager = options.fieldManager ?? (options.subresource === "status" ? STATUS_FIELD_MANAGER : FIELD_MANAGER);
    const query = new URLSearchParams({ fieldManager: manager, force: "true" });
    const path = `${pathOf(resourceTypeOf(object), namespace, name, options.subresource)}?${query.toString()}`;
    return this.#json<T>("PATCH", path, options, object, "application/apply-patch+yaml");
  }

  /** Sends a JSON merge patch (RFC 7386). */
  patchMerge<T extends KubernetesObject>(
    type: ResourceType,
    namespace: string | undefined,
    name: string,
    patch: object,
    options: PatchOptions = {},
  ): Promise<T> {
    const path = `${pathOf(type, namespace, name, options.subresource)}?fieldManager=${options.fieldManager ?? FIELD_MANAGER}`;
    return this.#json<T>("PATCH", path, options, patch, "application/merge-patch+json");
  }

  /**
   * Deletes an object.
   *
   * @returns false if the object did not exist
   * @throws ApiError with status 409 if the UID or resourceVersion precondition fails
   */
  async delete(
    type: ResourceType,
    namespace: string | undefined,
    name: string,
    options: DeleteOptions = {},
  ): Promise<boolean> {
    const preconditions = {
      ...(options.uid === undefined ? {} : { uid: options.uid }),
      ...(options.resourceVersion === undefined ? {} : { resourceVersion: options.resourceVersion }),
    };
    const body = {
      apiVersion: "v1",
      kind: "DeleteOptions",
      preconditions,
      propagationPolicy: options.propagationPolicy ?? "Background",
      ...(options.gracePeriodSeconds === undefined ? {} : { gracePeriodSeconds: options.gracePeriodSeconds }),
    };
    try {
      await this.#json("DELETE", pathOf(type, namespace, name), options, body);
      return true;
    } catch (error) {
      if (isNotFound(error)) return false;
      throw error;
    }
  }

  async #json<T>(
    method: string,
    path: string,
    options: CallOptions,
    body?: unknown,
    contentType = "application/json",
  ): Promise<T> {
    const text = body === undefined ? undefined : JSON.stringify(body);
    const headers = { accept: "application/json", ...(text === undefined ? {} : { "content-type": contentType }) };
    return JSON.parse((await this.#respond(method, path, options, text, headers)).body) as T;
  }

  /**
   * Returns a successful response.
   *
   * @throws ApiError for any other response
   */
  async #respond(
    method: string,
    path: string,
    options: CallOptions,
    body: string | undefined,
    headers: Readonly<Record<string, string>>,
  ): Promise<HttpResponse> {
    for (let attempt = 1; ; attempt += 1) {
      await this.#limiter.acquire(options.signal);
      const response = await this.#attempt({ method, path, headers, body }, options.signal);
      if (response === undefined) {
        if (attempt < ATTEMPTS_MAX) continue;
        throw new Error(`Cannot reach the API server for ${method} ${path}: every connection was closed`);
      }
      if (response.status >= 200 && response.status < 300) return response;
      const error = this.#failure(response.status, response);
      const mayRetry = error.status === 429 || error.status >= 500;
      if (!mayRetry || error.retryAfterMs === 0 || attempt === ATTEMPTS_MAX) throw error;
      const waitMs = Math.min(error.retryAfterMs, RETRY_AFTER_MS_MAX);
      await sleep(waitMs, undefined, options.signal === undefined ? {} : { signal: options.signal });
    }
  }

  /** @returns undefined when an idle connection turned out to be closed, and the request may be repeated */
  async #attempt(exchange: Exchange, outer: AbortSignal | undefined): Promise<HttpResponse | undefined> {
    const { method, path } = exchange;
    const timeout = AbortSignal.timeout(this.#timeoutMs);
    const signal = outer === undefined ? timeout : AbortSignal.any([timeout, outer]);
    const credentials = await this.#connection.credentials();
    if (method !== "GET") this.#options.fence?.();
    try {
      const response = await readResponse(await openExchange(credentials, { ...exchange, signal }));
      this.#options.onRequest?.(method, String(response.status));
      return response;
    } catch (error) {
      this.#options.onRequest?.(method, "<error>");
      // A create may have succeeded before the connection closed. All other requests are idempotent.
      if (error instanceof StaleSocketError && method !== "POST") return undefined;
      if (timeout.aborted && outer?.aborted !== true) {
        throw new Error(`The API server did not respond to ${method} ${path} within ${this.#timeoutMs} ms`, {
          cause: error,
        });
      }
      throw error;
    }
  }

  #failure(status: number, response: HttpResponse): ApiError {
    if (status === 401) this.#connection.invalidate();
    return apiErrorFrom(status, response.body, response.headers["retry-after"]);
  }
}

function pathOf(type: ResourceType, namespace: string | undefined, name?: string, subresource?: string): string {
  const root = type.group === "" ? `/api/${type.version}` : `/apis/${type.group}/${type.version}`;
  const scope = namespace === undefined || namespace === "" ? "" : `/namespaces/${encodeURIComponent(namespace)}`;
  const object = name === undefined ? "" : `/${encodeURIComponent(name)}`;
  return `${root}${scope}/${type.plural}${object}${subresource === undefined ? "" : `/${subresource}`}`;
}
