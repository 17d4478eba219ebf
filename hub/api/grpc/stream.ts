import { constants, type Http2Session, type ServerHttp2Stream } from "node:http2";
import { Metadata, type ServerInterceptingCallInterface, status } from "@grpc/grpc-js";
import type { Method, Type } from "protobufjs";
import { ignore } from "../../../common/concurrency.ts";
import { ConcordError, ERROR_TABLE } from "../../../common/errors.ts";
import { inSlices, stepSlice } from "../../load/time-slices.ts";
import { problemHeaders, problemOf } from "../problem.ts";
import { type Shares, SMALL_BYTES, Usage } from "../shares.ts";
import { decode, encode, type Json } from "./codec.ts";
import { Input } from "./input.ts";

/** A writer waits while more than this has not been handed to the connection. */
const UNSENT_BYTES_MAX = 64 * 1024;
/** Clients accept 8 KiB of trailers, and a character can take 9 bytes there. */
const DETAIL_LENGTH_MAX = 700;
/** The error table follows etcd for these. UNAVAILABLE would invite a retry of a write whose outcome is unknown. */
export const CODES: Readonly<Record<number, status>> = { 401: status.UNAUTHENTICATED, 504: status.DEADLINE_EXCEEDED };

/** The last ping of each connection. They take turns, because Node.js fails all beyond ten, including keepalives. */
const PINGS = new WeakMap<Http2Session, Promise<void>>();

/** Resolves when the client has responded to a new ping, or the connection has closed. */
function roundTrip(session: Http2Session): Promise<void> {
  const ping = (): Promise<void> => new Promise<void>((resolve) => session.ping(() => resolve())).catch(ignore);
  const next = PINGS.get(session)?.then(ping) ?? ping();
  PINGS.set(session, next);
  return next;
}

/** The fields of the library's call that are not in its interface. */
interface LibraryCall {
  readonly stream: ServerHttp2Stream;
  readonly incomingEncoding: string;
}

/** One gRPC call as a stream of JSON in each direction. Nothing is read from the client before it is needed. */
export class Stream {
  readonly method: Method;
  /** The request's metadata. */
  headers: Readonly<Record<string, string | undefined>> = {};
  /** The response's metadata. It is sent with the first message or with the status. */
  readonly metadata = new Metadata();
  /** How long the client may keep a read or a write waiting. */
  stalledMs: number;
  /** A follower can resume, so it is disconnected when its caller is too far behind. */
  isFollower = false;
  readonly usage: Usage;
  readonly #call: ServerInterceptingCallInterface;
  readonly #controller = new AbortController();
  readonly #input: Input;
  #onClosed: () => void = ignore;
  /** Resolves when the status has been sent, or the client has left. */
  readonly closed = new Promise<void>((resolve) => (this.#onClosed = resolve));
  #unsentBytes = 0;
  #hasResponded = false;
  #wake: (() => void) | undefined;

  constructor(method: Method, call: ServerInterceptingCallInterface, stalledMs: number, shares: Shares) {
    this.method = method;
    this.stalledMs = stalledMs;
    this.#call = call;
    const { stream, incomingEncoding } = call as unknown as LibraryCall;
    this.#input = new Input(
      stream,
      incomingEncoding,
      () => this.#wake?.(),
      (isReady) => this.#until(isReady),
    );
    this.usage = new Usage(shares, (reason) => {
      // Reset the stream, because a status would queue behind unsent data, and could misreport a write in progress.
      if (this.#unsentBytes > 0 || this.usage.isHandling) stream.close(constants.NGHTTP2_ENHANCE_YOUR_CALM);
      if (this.#unsentBytes > 0) stream.destroy();
      this.abort(reason);
    });
    call.start({
      onReceiveMetadata: (metadata) => (this.headers = metadata.getMap() as Record<string, string>),
      onReceiveMessage: ignore,
      onReceiveHalfClose: ignore,
      onCancel: () => {
        this.#input.discard();
        this.abort(CANCELLED);
        this.#onClosed();
      },
    });
    // The library reports nothing about a call that was cancelled before it began.
    if (stream.closed || stream.destroyed) this.abort(CANCELLED);
    if (this.signal.aborted) this.#onClosed();
  }

  /** Aborts when the client cancels, the deadline passes, or `abort` is called. */
  get signal(): AbortSignal {
    return this.#controller.signal;
  }

  get connection(): ReturnType<ServerInterceptingCallInterface["getConnectionInfo"]> {
    return this.#call.getConnectionInfo();
  }

  /** Makes reads and writes throw this reason. */
  abort(reason: unknown): void {
    this.#controller.abort(reason);
    this.#wake?.();
  }

  /**
   * Returns the next request's bytes, or undefined after the last. Its size plus `keptBytes` counts as the body size.
   */
  receive(bytesMax: number, keptBytes = 0): Promise<Buffer | undefined> {
    const { usage } = this;
    return this.#input.read(
      bytesMax,
      (bytes) => usage.receive(keptBytes + bytes),
      () => stepSlice(usage.caller),
    );
  }

  decode(message: Buffer): Promise<Json> {
    return inSlices(this.usage.caller, decode(this.method.resolvedRequestType as Type, message));
  }

  /** Returns undefined after the last request. The default suits the methods that need no token. */
  async read(bytesMax = SMALL_BYTES): Promise<Json | undefined> {
    const message = await this.receive(bytesMax);
    return message && this.decode(message);
  }

  /**
   * Rejects if the client has ended its requests only because it has cancelled the call. Node.js 22 sends the end and
   * then the reset, so the reset arrives before the response to a ping that follows the end.
   */
  async confirmEnd(): Promise<void> {
    const { stream } = this.#call as unknown as LibraryCall;
    let hasReturned = false;
    if (stream.session !== undefined)
      void roundTrip(stream.session).then(() => {
        hasReturned = true;
        this.#wake?.();
      });
    await this.#until(() => hasReturned || stream.closed);
    if (stream.closed) throw CANCELLED;
  }

  respond(): void {
    if (!this.#hasResponded) this.#call.sendMetadata(this.metadata);
    this.#hasResponded = true;
  }

  /**
   * Sends a message, and resolves with its size once the client is ready for another.
   *
   * @param onEncoded - frees the message after encoding. Passing it means that the message has already had a time slice
   */
  async write(json: unknown, onEncoded?: () => void): Promise<number> {
    const { usage } = this;
    if (this.method.responseStream === true && onEncoded === undefined) await stepSlice(usage.caller);
    const message = await inSlices(usage.caller, encode(this.method.resolvedResponseType as Type, json));
    onEncoded?.();
    this.signal.throwIfAborted();
    const { length } = message;
    this.respond();
    if (this.isFollower) usage.bufferEvent(this.#unsentBytes + length);
    else usage.buffer(this.#unsentBytes + length);
    this.#unsentBytes += length;
    this.#call.sendMessage(message, () => {
      usage.buffer((this.#unsentBytes -= length));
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
