import { ignore } from "../../../common/concurrency.ts";
import { ConcordError, invalidArgument, isErrorCode } from "../../../common/errors.ts";
import { CLIENT_LIMITS } from "../model/client-limits.ts";
import { type Attempt, checkedChunk, chunksIn, type Content, type Transport } from "./remote-attempt.ts";
import { type ConnectOptions, hubUrl, RemoteConnection, TIMEOUT_MS } from "./remote-connection.ts";
import { checkedToken } from "./remote-tokens.ts";

// The transport of browsers: `fetch`, and WebSockets for streams.

/** With this subprotocol, the hub's heartbeats are empty messages. A page cannot see pings. */
const HEARTBEAT_PROTOCOL = "concord.heartbeat";
const HANDSHAKE_MS = 10_000;
/** `fetch` reports no progress of an upload, so the timeout allows for a connection as slow as this. */
const UPLOAD_BYTES_PER_MS = 10;

/** A view of unshared memory, which the DOM types require. */
type Bytes = Uint8Array<ArrayBuffer>;

export function fetchConnection(options: ConnectOptions): RemoteConnection {
  const { url = "", token, timeoutMs = TIMEOUT_MS, ...others } = { ...options } as Partial<ConnectOptions>;
  const [unknown] = Object.entries(others).find(([, value]) => value !== undefined) ?? [];
  if (unknown !== undefined)
    throw invalidArgument(`connect does not accept "${unknown}" in a browser, expected url, token or timeoutMs`);
  if (!(Number.isSafeInteger(timeoutMs) && timeoutMs > 0)) throw invalidArgument("timeoutMs is not a positive integer");
  const page = (globalThis as { location?: { origin: string } }).location?.origin;
  const parsed = hubUrl(url, page);
  const fixed = token === undefined || typeof token === "function" ? undefined : checkedToken("token", token);
  const tokens = typeof token === "function" ? token : { token: () => fixed, rejected: ignore };
  return new RemoteConnection(parsed, fetchTransport(parsed.origin, page), tokens, timeoutMs);
}

function fetchTransport(origin: string, page: string | undefined): Transport {
  // A browser tells a page nothing about a request that CORS has stopped.
  const advice = page === undefined || page === origin ? "" : `, and that --allow-origins has ${page}`;
  return {
    async send({ method, target, headers, body, content, isReadOnly }, attempt) {
      const controller = new AbortController();
      attempt.cancel = () => controller.abort();
      const blob = content && (await blobOf(content, attempt));
      // `fetch` does not report whether a failed request was sent, so assume that a write was.
      attempt.wasSent = !isReadOnly;
      const { signal } = controller;
      // With a cache, a browser would also make identical requests of several tabs wait for each other.
      const settings = { method, headers, signal, cache: "no-store", redirect: "manual" } as const;
      const response = await fetch(origin + target, {
        ...settings,
        body: blob ?? (body as Bytes | string | undefined) ?? null,
      });
      const header = (name: string): string | undefined => response.headers.get(name) ?? undefined;
      return { status: response.status, header, body: chunksIn(response.body) };
    },
    explain: (cause) => `${cause instanceof Error ? cause.message : String(cause)}. Check the URL${advice}`,
    openSocket,
  };
}

/** Collects the content, because most browsers cannot stream a request. A `File` stays on its disk. */
async function blobOf(content: Content, attempt: Attempt): Promise<Blob> {
  const parts = content.whole === undefined ? [] : [content.whole as Bytes | Blob];
  attempt.isSpent = content.whole === undefined;
  attempt.rest();
  try {
    if (attempt.isSpent)
      for await (const chunk of content) {
        if (attempt.failure !== undefined) break;
        // A source may reuse its buffer.
        const bytes = checkedChunk(chunk) as Bytes;
        parts.push(new Blob([bytes]));
      }
  } catch (error) {
    attempt.abort(error);
  }
  if (attempt.failure !== undefined) throw attempt.failure.error;
  const blob = new Blob(parts);
  attempt.watch(blob.size / UPLOAD_BYTES_PER_MS);
  return blob;
}

async function openSocket(url: URL, attempt: Attempt): Promise<AsyncIterable<string> | undefined> {
  const socket = new WebSocket(url, HEARTBEAT_PROTOCOL);
  const state = { queue: [] as string[], queuedLength: 0, isOpen: false, closeReason: undefined as string | undefined };
  let wake = ignore;
  const changed = (): Promise<void> => new Promise((resolve) => (wake = resolve));
  // The closing handshake never ends on a dead connection, so nothing waits for it.
  const close = (reason = ""): void => {
    state.closeReason ??= reason;
    socket.close();
    wake();
  };
  attempt.cancel = close;
  attempt.watch(0, HANDSHAKE_MS);
  socket.onopen = () => {
    state.isOpen = true;
    wake();
  };
  socket.onerror = () => state.closeReason ?? close();
  socket.onclose = ({ reason }) => close(reason);
  socket.onmessage = ({ data }: { data: string }) => {
    if (state.closeReason !== undefined) return;
    state.queue.push(data);
    state.queuedLength += data.length + 1;
    // A WebSocket has no backpressure, so close it. A slow reader drains the queue and then reconnects.
    if (state.queuedLength > CLIENT_LIMITS.pageBytes) close();
    wake();
  };
  await changed();
  attempt.rest();
  if (!state.isOpen) return undefined;

  async function* messages(): AsyncGenerator<string> {
    try {
      while (state.queue.length > 0 || state.closeReason === undefined) {
        if (state.queue.length === 0) await changed();
        state.queuedLength = 0;
        yield* state.queue.splice(0);
      }
      // Use status 200, as for a stream of Server-Sent Events that ends with the same error.
      const code = state.closeReason;
      if (isErrorCode(code)) throw new ConcordError(code, undefined, { details: { status: 200 } });
    } finally {
      close();
    }
  }
  return messages();
}
