import { ConcordError } from "../../../common/errors.ts";
import { InFlight } from "../../../common/in-flight.ts";
import { connectionFailure } from "../client-tls.ts";
import { isRejection, problemError } from "../../../common/rejections.ts";
import type { ConnectionSettings } from "./connection-settings.ts";
import { type Call, collect, HttpConnection, neverSent } from "../http-connection.ts";
import { StallTolerantTimeout } from "../../../common/stall-tolerant-timeout.ts";
import type { StoreStatus } from "../../contract/rest.ts";
import { CLUSTER_ID_HEADER, jsonBytesMax, requestTooLarge } from "../../contract/rest-limits.ts";
import {
  type Bookmark,
  BOOKMARK_HEADER,
  bookmarkText,
  NO_BOOKMARK,
  parseBookmark,
} from "../../contract/wire/bookmark.ts";
import type {
  ErrorMessage,
  Lineage,
  RequestSettings,
  SessionRequest,
  WatchRequest,
} from "../../contract/wire/types.ts";
import type { WatchMode } from "../store/backend.ts";
import { eventMessages } from "./event-messages.ts";
import { type MemberConnection, type RequestOutcome, unreachable, type WatchListener } from "./member-connection.ts";
import { freshnessOf, replyOf, notFoundReply } from "./rest-response.ts";
import { blameOlderMember } from "./rest-older-member.ts";
import { callOf, watchCallOf } from "./rest-request.ts";

/** The maximum number of concurrent requests. Further ones wait. */
const REQUESTS_MAX = 16;
/** This allows for 64 MiB of keys and values in JSON, both as base64 and as text in which every byte is escaped. */
const RESPONSE_BYTES_MAX = 512 * 1024 * 1024;

/**
 * A connection to one member over REST: one HTTP request per session record, and an event stream per watch. Like a
 * session, it ends as soon as a response is lost; requests in flight are retried at the next member found.
 */
export class RestConnection implements MemberConnection {
  readonly url: string;
  readonly transport = "rest";
  readonly clusterId: string;
  readonly lineage: Lineage | undefined;
  bookmark: Bookmark | undefined;
  readonly #valueBytesMax: number;
  readonly #silenceMs: number;
  readonly #tls: ConnectionSettings["tls"];
  readonly #tokens: ConnectionSettings["tokens"];
  readonly #http: HttpConnection;
  /** Watches and waits for a lock or election run for a long time, so each gets its own socket. */
  #long: HttpConnection | undefined;
  readonly #running = new InFlight<number, AbortController>();
  readonly #listeners = new Map<number, WatchListener>();
  /** Watches that are still starting. Later requests wait for them, so that they do not overtake them. */
  readonly #startingWatches = new Set<Promise<void>>();
  /** The wall time at which the last response began. */
  #heardAt = Date.now();
  #nextId = 0;
  #reason: ConcordError | undefined;

  private constructor(url: string, status: StoreStatus, http: HttpConnection, settings: ConnectionSettings) {
    this.url = url;
    this.clusterId = status.clusterId;
    this.lineage = status.retiredIds && { retiredIds: status.retiredIds, compactRevision: status.compactRevision };
    this.#valueBytesMax = status.valueBytesMax;
    this.#silenceMs = settings.silenceMs;
    this.#http = http;
    this.#tls = settings.tls;
    this.#tokens = settings.tokens;
  }

  /**
   * @param url - the member's client URL, `http(s)://host:port`
   * @throws ConcordError `CONCORD_UNREACHABLE`, or the error with which the member rejects the client.
   */
  static async open(url: string, settings: ConnectionSettings): Promise<RestConnection> {
    const http = new HttpConnection(url, { tls: settings.tls, connectionsMax: REQUESTS_MAX }, settings.tokens);
    const late = new AbortController();
    const timeout = new StallTolerantTimeout(() => late.abort(), settings.connectTimeoutMs);
    if (settings.signal?.aborted === true) late.abort();
    else settings.signal?.addEventListener("abort", () => late.abort(), { once: true });
    try {
      const response = await http.send({ method: "GET", path: "/api/v1/status" }, late.signal);
      const body = (await collect(response.body)).toString("utf8");
      const status = response.statusCode;
      if (status >= 400)
        throw (
          problemError(status, body, url) ??
          new Error(`HTTP status ${status} from a proxy or server that is not Concord`)
        );
      return new RestConnection(url, JSON.parse(body) as StoreStatus, http, settings);
    } catch (error) {
      await http.close();
      throw ConcordError.is(error) ? error : unreachable(url, error, connectionFailure(error));
    } finally {
      timeout.clear();
    }
  }

  get open(): boolean {
    return this.#reason === undefined;
  }

  get #unlimited(): HttpConnection {
    return (this.#long ??= new HttpConnection(this.url, { tls: this.#tls, connectionsMax: Infinity }, this.#tokens));
  }

  request(
    request: SessionRequest,
    settings: () => RequestSettings | undefined,
  ): { readonly id: number; readonly outcome: Promise<RequestOutcome> } {
    const [id, signal] = this.#begin();
    const outcome = this.#dispatch(id, request, settings, signal).finally(() => this.#running.delete(id));
    return { id, outcome };
  }

  watch(watch: WatchRequest, listener: WatchListener, mode?: WatchMode): number {
    const [id, signal] = this.#begin();
    this.#listeners.set(id, listener);
    let onBegun = (): void => undefined;
    const begun = new Promise<void>((resolve) => (onBegun = resolve));
    this.#startingWatches.add(begun);
    void begun.then(() => this.#startingWatches.delete(begun));
    this.#follow(id, { ...watchCallOf(watch), ...mode }, signal, onBegun)
      .catch((error: unknown) => {
        if (ConcordError.is(error) && isRejection(error.code)) this.#reportEnd(id, rejection(id, error));
        else if (!signal.aborted) this.#end(unreachable(this.url, error));
      })
      .finally(() => {
        onBegun();
        this.#running.delete(id);
        this.#reportEnd(id);
      });
    return id;
  }

  /** A request has a socket to itself, unless all are in use. */
  isSilentSince(timeMs: number): boolean {
    return this.#heardAt < timeMs && this.#running.size - this.#listeners.size <= REQUESTS_MAX;
  }

  cancel(id: number): void {
    this.#listeners.delete(id);
    this.#running.get(id)?.abort();
  }

  close(reason: ConcordError): void {
    this.#end(reason);
  }

  #begin(): readonly [id: number, signal: AbortSignal] {
    const id = (this.#nextId += 1);
    const controller = new AbortController();
    if (this.open) this.#running.set(id, controller);
    else controller.abort();
    return [id, controller.signal];
  }

  async #dispatch(
    id: number,
    request: SessionRequest,
    settings: () => RequestSettings | undefined,
    signal: AbortSignal,
  ): Promise<RequestOutcome> {
    while (this.#startingWatches.size > 0) await Promise.all(this.#startingWatches);
    const current = signal.aborted ? undefined : settings();
    if (current === undefined) return undefined;
    const call = this.#pinned(callOf(request, current));
    if (this.#isTooLarge(call)) return rejection(id, requestTooLarge("The request", this.#valueBytesMax));
    const waits = request.type === "lock" || request.type === "campaign";
    let status: number;
    let headers: Parameters<typeof freshnessOf>[0];
    let body: string;
    try {
      const response = await (waits ? this.#unlimited : this.#http).send(call, signal);
      this.#heardAt = Date.now();
      ({ statusCode: status, headers } = response);
      body = (await collect(response.body, RESPONSE_BYTES_MAX)).toString("utf8");
    } catch (error) {
      return this.#lost(id, signal, error);
    }
    if (status < 400) {
      const parsed = jsonOf(body);
      if (parsed === undefined) return this.#proxyResponse(id, 502);
      // A status request is not rejected after a rollback, so its bookmark may be in another log.
      if (request.type !== "status" || request.bookmark !== undefined)
        this.#keep(parseBookmark(headers[BOOKMARK_HEADER]));
      const replayed = headers["concord-replayed"] === "true";
      const reply = replyOf(request, parsed);
      return { type: "answer", id, revision: parsed.revision ?? 0, reply, replayed, freshness: freshnessOf(headers) };
    }
    const error = problemError(status, body, this.url);
    if (error === undefined) return this.#proxyResponse(id, status);
    // The request was not executed. The next connection shows whether the client can follow this cluster.
    if (error.code === "CONCORD_CLUSTER_MISMATCH") return rejection(id, unreachable(this.url, error));
    const reply = notFoundReply(request, error.code);
    if (reply === undefined) return rejection(id, blameOlderMember(error, this.url));
    return { type: "answer", id, revision: 0, reply, replayed: false, freshness: undefined };
  }

  /** Each request may open a new socket, and the cluster may have been replaced or rolled back since the last one. */
  #pinned(call: Call): Call {
    if (this.clusterId === "") return call;
    const pins = { [CLUSTER_ID_HEADER]: this.clusterId, [BOOKMARK_HEADER]: bookmarkText(this.bookmark ?? NO_BOOKMARK) };
    return { ...call, headers: { ...pins, ...call.headers } };
  }

  /** Responses arrive in any order. */
  #keep(bookmark: Bookmark | undefined): void {
    if (bookmark !== undefined && bookmark.revision > (this.bookmark?.revision ?? 0)) this.bookmark = bookmark;
  }

  /** The member would close the connection during the upload, and its error response could be lost. */
  #isTooLarge({ body }: Call): boolean {
    if (typeof body === "string") return body.length > jsonBytesMax(this.#valueBytesMax);
    return body instanceof Uint8Array && body.length > this.#valueBytesMax;
  }

  #lost(id: number, signal: AbortSignal, error: unknown): RequestOutcome {
    if (signal.aborted) return undefined;
    if (ConcordError.is(error)) return rejection(id, error);
    const reason = unreachable(this.url, error);
    // A request that was never sent was not applied. The caller tries another member.
    if (error instanceof Error && neverSent(error)) return rejection(id, reason);
    this.#end(reason);
    return undefined;
  }

  /** Handles a response that came from a proxy instead of the member. */
  #proxyResponse(id: number, status: number): RequestOutcome {
    const message = `HTTP status ${status} from a proxy or server that is not Concord`;
    if (status === 429) return rejection(id, new ConcordError("CONCORD_TOO_MANY_REQUESTS", message));
    if (status < 500) return rejection(id, new ConcordError("CONCORD_INVALID_ARGUMENT", message));
    // A 5xx from a proxy does not show whether the member applied the request.
    this.#end(unreachable(this.url, new Error(message)));
    return undefined;
  }

  async #follow(id: number, call: Call, signal: AbortSignal, onBegun: () => void): Promise<void> {
    const report: WatchListener = (message) => this.#listeners.get(id)?.(message);
    const silence = setTimeout(
      () => this.#end(unreachable(this.url, new Error("a watch stream has been idle for too long"))),
      this.#silenceMs,
    ).unref();
    try {
      const response = await this.#unlimited.send(this.#pinned(call), signal);
      if (response.statusCode >= 400) {
        const body = (await collect(response.body)).toString("utf8");
        const error = problemError(response.statusCode, body, this.url);
        if (error === undefined) throw new Error(`HTTP status ${response.statusCode} instead of a watch stream`);
        if (error.code === "CONCORD_CLUSTER_MISMATCH") throw error;
        this.#reportEnd(id, rejection(id, blameOlderMember(error, this.url)));
        return;
      }
      async function* heard(): AsyncGenerator<Uint8Array> {
        for await (const chunk of response.body as AsyncIterable<Uint8Array>) {
          silence.refresh();
          yield chunk;
        }
      }
      let hasBegun = false;
      for await (const message of eventMessages(heard(), (bookmark) => this.#keep(bookmark))) {
        if (message.type === "compacted") {
          report({ type: "ended", id, reason: "compacted", nextRevision: message.compactRevision });
          this.#listeners.delete(id);
        } else if (message.type === "changes") report({ ...message, id, fragment: false });
        else if (hasBegun) report({ ...message, id });
        else {
          hasBegun = true;
          report({ type: "watching", id, revision: message.revision });
          onBegun();
        }
      }
    } finally {
      clearTimeout(silence);
    }
  }

  #reportEnd(id: number, error?: ErrorMessage): void {
    const listener = this.#listeners.get(id);
    this.#listeners.delete(id);
    listener?.(error);
  }

  #end(reason: ConcordError): void {
    if (this.#reason !== undefined) return;
    this.#reason = reason;
    for (const controller of this.#running.values()) controller.abort();
    for (const id of [...this.#listeners.keys()]) this.#reportEnd(id);
    for (const http of [this.#http, this.#long]) http?.close().catch(() => undefined);
  }
}

function jsonOf(text: string): { readonly revision?: number } | undefined {
  try {
    return JSON.parse(text) as { readonly revision?: number };
  } catch {
    return undefined;
  }
}

function rejection(id: number, { code, message, details }: ConcordError): ErrorMessage {
  const { compactRevision } = details;
  const known = typeof compactRevision === "number" ? compactRevision : 0;
  return { type: "error", id, code, message, revision: 0, compactRevision: known };
}
