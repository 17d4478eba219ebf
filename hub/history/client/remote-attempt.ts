import { ignore } from "../../../common/concurrency.ts";
import { ConcordError, invalidArgument } from "../../../common/errors.ts";
import { StallTolerantTimeout } from "../../../common/stall-tolerant-timeout.ts";
import { TIMER_MS_MAX } from "../../../common/timing.ts";

// The interface between the retry loop and a transport.

/** The content of an upload. A transport that cannot stream a request uses `whole` if it is there. */
export interface Content extends AsyncIterable<Uint8Array> {
  readonly whole?: Blob | Uint8Array;
}

export interface TransportRequest {
  readonly method: "GET" | "POST" | "PUT" | "PATCH" | "DELETE";
  /** The path from the origin on, with its query. */
  readonly target: string;
  readonly headers: Readonly<Record<string, string>>;
  readonly body: string | Uint8Array | undefined;
  readonly content: Content | undefined;
  readonly isReadOnly: boolean;
}

export interface TransportResponse {
  readonly status: number;
  /** Returns the value of a header. The name must be in lower case. */
  header(name: string): string | undefined;
  readonly body: AsyncIterable<Uint8Array>;
  /** Returns the body if all of it has arrived, which saves a small response the cost of a stream and its timers. */
  takeWhole?(): Uint8Array | undefined;
}

/** Sends one request to one origin. It never retries. */
export interface Transport {
  /** Sends the request. It must set `attempt.cancel`, and keep `wasSent` and `isSpent` up to date. */
  send(request: TransportRequest, attempt: Attempt): Promise<TransportResponse>;
  /** Says why a connection has failed. */
  explain(cause: unknown): string;
  /** Opens a WebSocket, and yields its messages. It resolves with undefined if the socket does not open. */
  openSocket?(url: URL, attempt: Attempt): Promise<AsyncIterable<string> | undefined>;
  close?(): void;
}

const LISTENERS = new WeakMap<AbortSignal, Set<() => void>>();

/**
 * Calls `listener` when the signal aborts, and returns the function that removes it. Thousands of calls can share a
 * signal, whose own list of listeners would make each of them slower.
 */
export function onAbort(signal: AbortSignal | undefined, listener: () => void): () => void {
  if (signal === undefined) return ignore;
  const listeners = LISTENERS.get(signal) ?? new Set();
  if (!LISTENERS.has(signal)) {
    LISTENERS.set(signal, listeners);
    signal.addEventListener("abort", () => listeners.forEach((each) => each()));
  }
  if (signal.aborted) listener();
  else listeners.add(listener);
  return () => void listeners.delete(listener);
}

export const aborted = (): ConcordError => new ConcordError("CONCORD_CANCELLED", "The call was aborted");

/** One request, from its start to the end of its response. */
export class Attempt {
  /** The hub may have received the whole request. */
  wasSent = false;
  /** An upload has begun to consume its content, which cannot be read again. */
  isSpent = false;
  /** Makes the request, or the body of its response, fail. */
  cancel: (() => void) | undefined;
  /** Why the attempt was aborted. */
  failure: { readonly error: unknown } | undefined;
  readonly #origin: string;
  readonly #timeoutMs: number;
  readonly #removals: (() => void)[] = [];
  #timeout: StallTolerantTimeout | undefined;

  constructor(origin: string, timeoutMs: number, closed: AbortSignal, signal: AbortSignal | undefined) {
    this.#origin = origin;
    this.#timeoutMs = timeoutMs;
    this.#removals.push(onAbort(closed, () => this.abort(closed.reason)));
    this.#removals.push(onAbort(signal, () => this.abort(aborted())));
  }

  /** Starts or restarts the timeout. The attempt is aborted unless `rest` or `watch` is called before it expires. */
  watch(extraMs = 0, ms = this.#timeoutMs): void {
    this.rest();
    const timedOut = (): void =>
      this.abort(new ConcordError("CONCORD_TIMEOUT", `The hub at ${this.#origin} did not respond in time`));
    this.#timeout = new StallTolerantTimeout(timedOut, Math.min(ms + extraMs, TIMER_MS_MAX));
  }

  rest(): void {
    this.#timeout?.clear();
  }

  abort(error: unknown): void {
    this.failure ??= { error };
    this.end();
    this.cancel?.();
  }

  /** Releases the timer and the listeners. */
  end(): void {
    this.rest();
    for (const remove of this.#removals) remove();
  }
}

export function checkedChunk(chunk: unknown): Uint8Array {
  if (chunk instanceof Uint8Array) return chunk;
  throw invalidArgument("The content has a chunk that is not a Uint8Array");
}

/** Yields the chunks of a web stream, which Safari cannot iterate. */
export async function* chunksIn(stream: ReadableStream<Uint8Array> | null): AsyncGenerator<Uint8Array> {
  if (stream === null) return;
  const reader = stream.getReader();
  try {
    for (let next = await reader.read(); !next.done; next = await reader.read()) yield next.value;
  } finally {
    reader.cancel().catch(ignore);
  }
}
