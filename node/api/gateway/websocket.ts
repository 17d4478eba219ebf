import type { IncomingHttpHeaders } from "node:http";
import type { Socket } from "node:net";
import { Writable } from "node:stream";
import { type WebSocket, WebSocketServer } from "ws";
import { clientOf } from "../client-connection.ts";
import type { Exchange } from "../http/exchange.ts";
import type { HttpRequest, HttpResponse, RelayedResponse } from "../http/messages.ts";
import { RelayedRequest } from "../http/relayed-request.ts";
import { outputOf } from "../socket-internals.ts";
import { closeReason } from "../ws/close-reason.ts";
import { checkHandshake, type Upgrade } from "../ws/handshake.ts";
import { countPartialMessages } from "../ws/partial-messages.ts";
import { gatewayRoute } from "./routes.ts";

/** The POST request that a WebSocket emulates. */
export interface SocketCall {
  readonly request: HttpRequest;
  readonly response: HttpResponse;
}

/** Browsers cannot set headers on a WebSocket, so etcd takes a token as the subprotocols `Bearer, <token>`. */
const BEARER = "Bearer";
const TOKEN_COOKIE = /(?:^|;\s*)token="?([^\s";]+)/;
/** JSON is larger than the same message in gRPC. The gateway enforces the exact limit. */
const JSON_EXPANSION_MAX = 3;
/** While this much is unsent, writers wait and pings are ignored. */
const BUFFERED_BYTES_MAX = 64 * 1024;
const NEWLINE = 0x0a;
/** WebSocket close codes. */
const NORMAL_CLOSURE = 1000;
const TRY_AGAIN_LATER = 1013;

/**
 * The JSON gateway over WebSocket, as in etcd. A socket is one POST request to its path: the client's messages are the
 * body, and each line of the response is one text message. The gateway's decoding and limits apply unchanged.
 */
export class GatewaySockets {
  readonly #messageBytesMax: () => number;
  readonly #server = new WebSocketServer({
    noServer: true,
    clientTracking: false,
    // A small compressed message could expand to any size.
    perMessageDeflate: false,
    autoPong: false,
    handleProtocols: (offered) => offered.has(BEARER) && BEARER,
  });

  /** @param messageBytesMax - the largest request in its gRPC form */
  constructor(messageBytesMax: () => number) {
    this.#messageBytesMax = messageBytesMax;
  }

  /**
   * The caller has checked the origin of the handshake.
   *
   * @throws ConcordError if the handshake is invalid; nothing was written to the connection then.
   */
  open(exchange: Exchange, upgrade: Upgrade, serve: (call: SocketCall) => void): void {
    const headers = callHeaders(exchange.request.headers, checkHandshake(exchange));
    this.#server.options.maxPayload = JSON_EXPANSION_MAX * this.#messageBytesMax();
    upgrade(this.#server, (webSocket) => serve(relay(exchange, headers, webSocket)));
  }
}

function callHeaders(handshake: IncomingHttpHeaders, protocols: readonly string[]): IncomingHttpHeaders {
  const headers: IncomingHttpHeaders = { ...handshake, "transfer-encoding": "chunked" };
  // The gateway rejects every POST with an origin, but many WebSocket libraries send the server's own.
  delete headers.origin;
  delete headers["content-length"];
  const token = TOKEN_COOKIE.exec(handshake.cookie ?? "")?.[1] ?? (protocols[0] === BEARER ? protocols[1] : undefined);
  if (token !== undefined) headers.authorization = `${BEARER} ${token}`;
  return headers;
}

function relay(exchange: Exchange, headers: IncomingHttpHeaders, webSocket: WebSocket): SocketCall {
  const { url, rawHeaders, socket } = exchange.request;
  const request = new RelayedRequest({ method: "POST", url, headers, rawHeaders, socket }, webSocket);
  const response = new SocketResponse(webSocket, socket);
  const takesOne = gatewayRoute(exchange.path)?.requestStream !== true;
  const abort = (): void => {
    request.abort();
    response.destroy();
  };
  countPartialMessages(webSocket, socket, exchange.services.load.begin(clientOf(socket)), (error) => {
    webSocket.close(TRY_AGAIN_LATER, closeReason(error));
    // Waiting for the client's close frame would keep the incomplete message in memory.
    webSocket.terminate();
  });
  webSocket.on("message", (data: Buffer) => {
    request.receive(data);
    // A WebSocket cannot be half closed, so the only request of a method ends the body.
    if (takesOne) request.endBody();
  });
  webSocket.on("ping", (data) => {
    if (webSocket.bufferedAmount < BUFFERED_BYTES_MAX) webSocket.pong(data);
  });
  // After an error, the library closes the socket with the matching code.
  webSocket.on("error", abort).once("close", abort);
  response.once("close", abort);
  return { request, response };
}

/** Sends each line as a message. A WebSocket has no status or headers, so errors are messages too. */
class SocketResponse extends Writable implements RelayedResponse {
  statusCode = 200;
  headersSent = false;
  readonly #webSocket: WebSocket;
  readonly #socket: Socket;
  #line: Buffer[] = [];

  constructor(webSocket: WebSocket, socket: Socket) {
    super();
    this.#webSocket = webSocket;
    this.#socket = socket;
  }

  get output(): RelayedResponse["output"] {
    return outputOf(this.#socket);
  }

  setHeader(): void {
    // The headers were sent with the handshake.
  }

  appendHeader(): void {
    // The headers were sent with the handshake.
  }

  writeHead(status: number): void {
    this.statusCode = status;
    this.headersSent = true;
  }

  writeContinue(): void {
    // The handshake has already told the client to continue.
  }

  override _write(chunk: Buffer, _encoding: BufferEncoding, done: () => void): void {
    // The gateway never continues a write past the end of a line.
    const endsLine = chunk.at(-1) === NEWLINE;
    this.#line.push(endsLine ? chunk.subarray(0, -1) : chunk);
    if (endsLine) this.#sendLine(done);
    else done();
  }

  override _final(done: () => void): void {
    const close = (): void => {
      this.#webSocket.close(NORMAL_CLOSURE);
      done();
    };
    if (this.#line.length > 0) this.#sendLine(close);
    else close();
  }

  override _destroy(error: Error | null, done: (error: Error | null) => void): void {
    if (this.#webSocket.readyState === this.#webSocket.OPEN) this.#webSocket.terminate();
    done(error);
  }

  #sendLine(done: () => void): void {
    const message = Buffer.concat(this.#line);
    this.#line = [];
    const mustWait = this.#webSocket.bufferedAmount + message.length >= BUFFERED_BYTES_MAX;
    // A write that fails closes the socket, which ends the call.
    this.#webSocket.send(message, { binary: false }, mustWait ? () => done() : undefined);
    if (!mustWait) done();
  }
}
