import type { Socket } from "node:net";
import type { ConnectionFacts } from "../../service/principal.ts";
import { connectionFacts } from "../connection.ts";
import { Connection } from "../http2/connection.ts";
import { encodeHeaders } from "../http2/header-block.ts";
import type { HeaderText } from "../http2/headers.ts";
import type { Stream } from "../http2/stream.ts";
import { placeOf } from "../places.ts";
import { StreamCall, UnaryCall, type CallOptions } from "./call.ts";
import { isGrpc, parseTimeout, statusHeaders } from "./headers.ts";
import type { Method } from "./method.ts";
import { STATUS, type GrpcStatus } from "./status.ts";
import { Traffic } from "./traffic.ts";

const STREAMS_PER_CONNECTION_MAX = 10_000;
const HEADER_BYTES_MAX = 16 * 1024;
/** What a client may have under way before it hears from us: on one stream, and on all of a connection. */
const STREAM_WINDOW_BYTES = 256 * 1024;
const CONNECTION_WINDOW_BYTES = 1024 * 1024;
/** How often connections are asked whether the other side is still there. One that does not answer until the next time ends. */
const KEEPALIVE_INTERVAL_MS = 30_000;
const PATH_CHARACTERS_MAX = 128;

const NO_GRPC = encodeHeaders({ ":status": "415", "content-type": "text/plain" });
const NO_GRPC_TEXT = Buffer.from("HTTP/2 is for gRPC here. Everything else is answered over HTTP/1.1.\n");
const NO_TRAILERS = encodeHeaders({});
const NO_POST = encodeHeaders({ ":status": "405", allow: "POST" });

/** A gRPC server over HTTP/2, on connections that somebody else accepted. */
export class GrpcServer {
  /** Of every method that there is. */
  readonly traffic: readonly Traffic[];
  /** By path: `/package.Service/Method`. */
  readonly #methods: ReadonlyMap<string, { readonly method: Method; readonly traffic: Traffic }>;
  readonly #options: CallOptions;
  readonly #connections = new Set<Connection>();
  readonly #keepalive: NodeJS.Timeout;
  #closing = false;
  /** The last connection has ended. */
  #gone: () => void = () => undefined;

  constructor(methods: ReadonlyMap<string, Method>, options: CallOptions) {
    this.#methods = new Map([...methods].map(([path, method]) => [path, { method, traffic: new Traffic(method) }]));
    this.traffic = [...this.#methods.values()].map(({ traffic }) => traffic);
    this.#options = options;
    this.#keepalive = setInterval(() => {
      for (const connection of this.#connections) connection.ask();
    }, KEEPALIVE_INTERVAL_MS);
    this.#keepalive.unref();
  }

  /** Takes over a connection that speaks HTTP/2 from its first byte on. TLS is behind it already. */
  accept(socket: Socket): void {
    // A client that ended its side sends no more frames, those included that keep the connection going: it is gone.
    socket.allowHalfOpen = false;
    const facts: ConnectionFacts = { ...connectionFacts(socket), door: "etcd" };
    const place = placeOf(socket);
    const connection = new Connection(socket, {
      streamsMax: STREAMS_PER_CONNECTION_MAX,
      headerBytesMax: HEADER_BYTES_MAX,
      streamWindowBytes: STREAM_WINDOW_BYTES,
      windowBytes: CONNECTION_WINDOW_BYTES,
      begin: (stream, headers) => {
        place.hasAsked = true;
        this.#begin(stream, headers, facts);
      },
      ended: () => {
        this.#connections.delete(connection);
        if (this.#connections.size === 0) this.#gone();
      },
    });
    this.#connections.add(connection);
    if (this.#closing) connection.close();
  }

  /** Connections with calls, once clients were told to go. */
  get connectionCount(): number {
    return this.#connections.size;
  }

  /** Tells clients to disconnect. Calls in flight continue; clients send new ones elsewhere automatically. */
  drain(): void {
    this.#closing = true;
    for (const connection of this.#connections) connection.close();
  }

  /** The same, and gives the calls under way `graceMs` to finish. */
  async close(graceMs: number): Promise<void> {
    clearInterval(this.#keepalive);
    const gone = new Promise<void>((resolve) => (this.#gone = resolve));
    this.drain();
    if (this.#connections.size === 0) return;
    let timer: NodeJS.Timeout | undefined;
    const late = new Promise<void>((resolve) => (timer = setTimeout(resolve, graceMs)));
    await Promise.race([gone, late]);
    clearTimeout(timer);
    for (const connection of this.#connections) connection.destroy();
  }

  #begin(stream: Stream, headers: HeaderText, connection: ConnectionFacts): void {
    if (!isGrpc(headers)) {
      stream.respond(NO_GRPC);
      stream.write(NO_GRPC_TEXT);
      stream.end(NO_TRAILERS);
      return;
    }
    if (headers[":method"] !== "POST") {
      stream.respond(NO_POST, true);
      return;
    }
    const path = headers[":path"] ?? "";
    const known = this.#methods.get(path);
    if (known === undefined) {
      const details = `The server does not implement the method ${path.slice(0, PATH_CHARACTERS_MAX)}`;
      this.#refuse(stream, headers, undefined, { code: STATUS.unimplemented, details });
      return;
    }
    const { method, traffic } = known;
    const timeoutMs = parseTimeout(headers["grpc-timeout"]);
    if (timeoutMs === undefined) {
      const details = `Invalid grpc-timeout value "${headers["grpc-timeout"]}"`;
      this.#refuse(stream, headers, method, { code: STATUS.internal, details });
      return;
    }
    const incoming = { stream, headers, connection, timeoutMs, traffic };
    if (method.type === "unary") new UnaryCall(method, incoming, this.#options);
    else new StreamCall(method, incoming, this.#options);
  }

  #refuse(stream: Stream, headers: HeaderText, method: Method | undefined, status: GrpcStatus): void {
    const request = this.#options.begin(method, headers);
    stream.respond(statusHeaders(status), true);
    request.end(status.code);
  }
}
