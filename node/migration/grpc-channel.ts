import { type ClientHttp2Session, type ClientHttp2Stream, connect, type IncomingHttpHeaders } from "node:http2";
import type { MethodDefinition } from "../api/etcd/method-definition.ts";
import { frameMessage, MessageReader } from "../api/grpc/framing.ts";
import { CONTENT_TYPE } from "../api/grpc/headers.ts";
import { STATUS } from "../api/grpc/status.ts";
import { type ClientTls, clientMaterial } from "../client/client-tls.ts";
import { ConcordError, ERROR_TABLE, type ErrorCode } from "../contract/errors.ts";

export type Method = MethodDefinition;

export interface ChannelOptions {
  readonly tls: ClientTls;
  /** Longest time in which nothing comes, milliseconds. */
  readonly timeoutMs: number;
  /** Ends every call. */
  readonly signal: AbortSignal;
}

/** Of one answer. What asks for more gets fewer rows at a time. */
const MESSAGE_BYTES_MAX = 512 << 20;
/** As much may be under way before the server hears from us: an answer comes in one go. */
const WINDOW_BYTES = 16 << 20;

/** gRPC calls to one server of somebody else, over one connection. Nothing is retried here. */
export class GrpcChannel {
  readonly #url: string;
  readonly #options: ChannelOptions;
  readonly #session: ClientHttp2Session;

  /** @param url - `http(s)://host:port` */
  constructor(url: string, options: ChannelOptions) {
    this.#url = url;
    this.#options = options;
    this.#session = connect(url, {
      ...(url.startsWith("https:") ? clientMaterial(options.tls) : {}),
      settings: { enablePush: false, initialWindowSize: WINDOW_BYTES },
    });
    // Its calls fail then, and say why.
    this.#session.on("error", () => undefined);
    this.#session.once("connect", () => {
      if (!this.#session.destroyed) this.#session.setLocalWindowSize(WINDOW_BYTES);
    });
  }

  /** The only answer to a request. Rejects as `stream` does. */
  async unary<Response>(method: Method, request: object, token: string): Promise<Response> {
    for await (const response of this.stream<Response>(method, request, token)) return response;
    throw new ConcordError("CONCORD_UNREACHABLE", `${this.#url} sent no response to ${method.path}`);
  }

  /**
   * The responses to a request. The call ends when the consumer stops reading.
   *
   * @param token - of a user; empty for none
   * @throws ConcordError with the code that the server's text has in Concord; `CONCORD_UNREACHABLE`, `CONCORD_TIMEOUT`,
   * `CONCORD_CANCELLED`, `CONCORD_REQUEST_TOO_LARGE` for an answer that is
   */
  async *stream<Response>(method: Method, request: object, token: string): AsyncGenerator<Response> {
    const { signal, timeoutMs } = this.#options;
    if (signal.aborted) throw new ConcordError("CONCORD_CANCELLED");
    let stream: ClientHttp2Stream | undefined;
    const silent = new ConcordError("CONCORD_TIMEOUT", `${this.#url} did not respond within ${timeoutMs} ms`);
    // The timeout does not apply to a slow consumer.
    let isAwaited = true;
    const timer = setTimeout(() => {
      if (isAwaited) stream?.destroy(silent);
    }, timeoutMs);
    const cancel = (): void => void stream?.destroy(new ConcordError("CONCORD_CANCELLED"));
    signal.addEventListener("abort", cancel);
    try {
      stream = this.#session.request({
        ":method": "POST",
        ":path": method.path,
        "content-type": CONTENT_TYPE,
        te: "trailers",
        ...(token === "" ? {} : { token }),
      });
      const status = statusOf(stream);
      stream.write(frameMessage(method.requestSerialize(request)));
      // A watch lasts as long as its client may say more.
      if (!method.requestStream) stream.end();
      const reader = new MessageReader(MESSAGE_BYTES_MAX);
      for await (const chunk of stream as AsyncIterable<Buffer>) {
        timer.refresh();
        reader.push(chunk);
        for (let read = reader.next(); read !== undefined; read = reader.next()) {
          if (read.type === "refused") throw new ConcordError("CONCORD_REQUEST_TOO_LARGE", read.status.details);
          isAwaited = false;
          yield method.responseDeserialize(read.bytes) as Response;
          isAwaited = true;
          timer.refresh();
        }
      }
      rejectBad(await status);
    } catch (error) {
      if (ConcordError.is(error)) throw error;
      const cause = error instanceof Error ? error : new Error(String(error));
      throw new ConcordError("CONCORD_UNREACHABLE", `${this.#url} is not responding: ${cause.message}`, { cause });
    } finally {
      clearTimeout(timer);
      signal.removeEventListener("abort", cancel);
      stream?.destroy();
    }
  }

  close(): void {
    this.#session.destroy();
  }
}

/** The headers that end a call: behind the answers, or in place of them. */
function statusOf(stream: ClientHttp2Stream): Promise<IncomingHttpHeaders> {
  return new Promise((resolve) => {
    let last: IncomingHttpHeaders = {};
    const take = (headers: IncomingHttpHeaders): void => void (last = headers);
    stream.on("response", take);
    stream.on("trailers", take);
    stream.once("close", () => resolve(last));
  });
}

/** Codes of google.rpc.Code whose texts are free. */
const CODES: Readonly<Record<number, ErrorCode>> = {
  [STATUS.cancelled]: "CONCORD_CANCELLED",
  [STATUS.deadlineExceeded]: "CONCORD_TIMEOUT",
  7: "CONCORD_PERMISSION_DENIED",
  [STATUS.unimplemented]: "CONCORD_UNIMPLEMENTED",
  14: "CONCORD_UNREACHABLE",
  16: "CONCORD_UNAUTHENTICATED",
};
const PREFIX = "etcdserver: ";

function rejectBad(headers: IncomingHttpHeaders): void {
  const code = Number(headers["grpc-status"] ?? NaN);
  if (code === STATUS.ok) return;
  if (Number.isNaN(code))
    throw new ConcordError(
      "CONCORD_UNREACHABLE",
      `The endpoint is not a gRPC server (HTTP status ${String(headers[":status"])}). Check --endpoints`,
    );
  const text = String(headers["grpc-message"] ?? "").replace(/%(?![0-9a-f]{2})/gi, "%25");
  throw rejection(decodeURIComponent(text), code);
}

/**
 * What a text of etcd means: the error table has the same ones.
 *
 * @param code - google.rpc.Code, for texts that it does not have
 */
export function rejection(text: string, code: number): ConcordError {
  const own = text.startsWith(PREFIX) ? text.slice(PREFIX.length) : text;
  const known = (Object.keys(ERROR_TABLE) as ErrorCode[]).find((each) => ERROR_TABLE[each].message === own);
  return new ConcordError(
    known ?? CODES[code] ?? "CONCORD_INVALID_ARGUMENT",
    `The cluster rejected the request: ${own}`,
  );
}
