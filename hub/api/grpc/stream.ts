import { Metadata, type ServerInterceptingCallInterface, status } from "@grpc/grpc-js";
import type { Method, Type } from "protobufjs";
import { ConcordError, ERROR_TABLE } from "../../../common/errors.ts";
import { problemHeaders, problemOf } from "../problem.ts";
import { decode, encode, type Json } from "./codec.ts";

/** A writer waits while more than this has not been handed to the connection. */
const UNSENT_BYTES_MAX = 64 * 1024;
/** Clients accept 8 KiB of trailers, and a character can take 9 bytes there. */
const DETAIL_LENGTH_MAX = 700;
/** The error table follows etcd for these. UNAVAILABLE would invite a retry of a write whose outcome is unknown. */
export const CODES: Readonly<Record<number, status>> = { 401: status.UNAUTHENTICATED, 504: status.DEADLINE_EXCEEDED };

/** One gRPC call as a stream of JSON in each direction. Nothing is read from the client before it is needed. */
export class Stream {
  readonly method: Method;
  /** The request's metadata. */
  headers: Readonly<Record<string, string | undefined>> = {};
  /** The response's metadata. It is sent with the first message or with the status. */
  readonly metadata = new Metadata();
  /** How long the client may keep a read or a write waiting. */
  stalledMs: number;
  readonly #call: ServerInterceptingCallInterface;
  readonly #controller = new AbortController();
  /** An undefined element marks the end of the requests. */
  readonly #received: (Buffer | undefined)[] = [];
  #unsentBytes = 0;
  #hasResponded = false;
  #wake: (() => void) | undefined;

  constructor(method: Method, call: ServerInterceptingCallInterface, stalledMs: number) {
    this.method = method;
    this.stalledMs = stalledMs;
    this.#call = call;
    const receive = (message?: Buffer): void => {
      this.#received.push(message);
      this.#wake?.();
    };
    call.start({
      onReceiveMetadata: (metadata) => (this.headers = metadata.getMap() as Record<string, string>),
      onReceiveMessage: receive,
      onReceiveHalfClose: receive,
      onCancel: () => this.abort(CANCELLED),
    });
  }

  /** Aborts when the client cancels, the deadline passes, or `abort` is called. */
  get signal(): AbortSignal {
    return this.#controller.signal;
  }

  get remoteAddress(): string | undefined {
    return this.#call.getConnectionInfo().remoteAddress;
  }

  /** Makes reads and writes throw this reason. */
  abort(reason: unknown): void {
    this.#controller.abort(reason);
    this.#wake?.();
  }

  /** Returns undefined after the last request. `count` can reject a message by its size before it is decoded. */
  async read(count?: (bytes: number) => void): Promise<Json | undefined> {
    this.#call.startRead();
    await this.#until(() => this.#received.length > 0);
    const message = this.#received.shift();
    if (message === undefined) return undefined;
    count?.(message.length);
    return decode(this.method.resolvedRequestType as Type, message);
  }

  respond(): void {
    if (!this.#hasResponded) this.#call.sendMetadata(this.metadata);
    this.#hasResponded = true;
  }

  /** Resolves with the size of the message, once the client is ready for another. */
  async write(json: unknown): Promise<number> {
    this.signal.throwIfAborted();
    const message = encode(this.method.resolvedResponseType as Type, json);
    const { length } = message;
    this.respond();
    this.#unsentBytes += length;
    this.#call.sendMessage(message, () => {
      this.#unsentBytes -= length;
      this.#wake?.();
    });
    if (this.method.responseStream === true) await this.#until(() => this.#unsentBytes <= UNSENT_BYTES_MAX);
    return length;
  }

  end(): void {
    this.#call.sendStatus({ code: status.OK, details: "" });
  }

  fail(error: unknown): void {
    const problem = problemOf(error, "");
    const metadata = this.metadata.clone();
    const trailers = { "concord-code": problem.code, "concord-outcome": problem.outcome, ...problemHeaders(error) };
    for (const [name, value] of Object.entries(trailers)) metadata.set(name, value);
    const code: status = CODES[problem.status] ?? ERROR_TABLE[problem.code].grpc;
    // The library throws on half a surrogate pair.
    const details = problem.detail.slice(0, DETAIL_LENGTH_MAX).replace(/\p{Cs}/gu, "");
    this.#call.sendStatus({ code, details, metadata });
  }

  async #until(isReady: () => boolean): Promise<void> {
    const stalled = (): void =>
      this.abort(new ConcordError("CONCORD_REQUEST_TOO_SLOW", "The client stopped sending or reading. Retry the call"));
    using _timer = isReady() ? undefined : setTimeout(stalled, this.stalledMs);
    while (!this.signal.aborted && !isReady()) await new Promise<void>((resolve) => (this.#wake = resolve));
    this.signal.throwIfAborted();
  }
}

/** Every call ends with this reason, so creating one for each would be wasteful. */
export const CANCELLED = new ConcordError("CONCORD_CANCELLED", "The client cancelled the call, or its deadline passed");
