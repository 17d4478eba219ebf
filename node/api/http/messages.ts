import type { IncomingMessage } from "node:http";
import type { Socket } from "node:net";
import type { Readable, Writable } from "node:stream";

/**
 * A request as the routes see it, over HTTP/1.1, HTTP/2 or a WebSocket. The headers have HTTP/1.1's form: `host` names
 * the server, and a body is announced by `content-length` or `transfer-encoding`.
 */
export interface HttpRequest
  extends Readable, Readonly<Pick<IncomingMessage, "method" | "url" | "headers" | "rawHeaders" | "complete">> {
  /** Other requests may share it. To abort this request, destroy its response. */
  readonly socket: Socket;
}

export type ResponseHeaders = Readonly<Record<string, string | number>>;

/** A response as the routes see it. It emits `close` when it is complete, or when the client is gone. */
export interface HttpResponse extends Writable {
  readonly statusCode: number;
  readonly headersSent: boolean;
  setHeader(name: string, value: string | number): unknown;
  appendHeader(name: string, value: string): unknown;
  writeHead(status: number, headers: ResponseHeaders): unknown;
  writeContinue(): void;
}

/** A response that is relayed to an HTTP/2 stream or a WebSocket. */
export interface RelayedResponse extends HttpResponse {
  /** Bytes that the client has read, and bytes still buffered. */
  readonly output: { readonly takenBytes: number; readonly waitingBytes: number };
}
