import type { Socket } from "node:net";
import type { Client } from "../service/load/load.ts";
import type { ConnectionInfo } from "../service/principal.ts";
import { clientOf } from "./client-connection.ts";
import { connectionInfo } from "./connection.ts";
import { isGrpc } from "./grpc/headers.ts";
import { Connection } from "./http2/connection.ts";
import type { HeaderText } from "./http2/headers.ts";
import type { Stream } from "./http2/stream.ts";
import { WORK } from "./loop-share.ts";
import { connectionStateOf } from "./open-connections.ts";
import { UnreadBudget } from "./unread-output.ts";
import { until } from "./until.ts";

export interface Http2Handlers {
  /** Handles gRPC calls. Without it they go to `http`, which has no route for them. */
  readonly grpc?: { begin(stream: Stream, headers: HeaderText, connection: ConnectionInfo, client: Client): void };
  /** Handles all other requests. */
  readonly http: { begin(stream: Stream, headers: HeaderText, socket: Socket): void };
}

const WATCH_PATH = "/etcdserverpb.Watch/Watch";
const STREAMS_PER_CONNECTION_MAX = 10_000;
/** This leaves room for the limits of gRPC and HTTP, which reject a request with an explanation. */
const HEADER_BYTES_MAX = 64 * 1024;
/** Flow-control windows for each stream and for the whole connection. */
const STREAM_WINDOW_BYTES = 256 * 1024;
const CONNECTION_WINDOW_BYTES = 1024 * 1024;
/** How often connections are checked. An idle one that has not responded to a ping by the next check is closed. */
export const KEEPALIVE_INTERVAL_MS = 30_000;
/** An HTTP connection is closed after this many checks without a request, which is no sooner than over HTTP/1.1. */
const IDLE_CHECKS_MAX = 4;

/** The kinds of requests that a connection has carried. */
interface Usage {
  hasGrpc: boolean;
  hasHttp: boolean;
  idleChecks: number;
}

/** Owns the HTTP/2 connections of some ports, and routes each request to gRPC or to the HTTP routes. */
export class Http2Server {
  readonly #handlers: Http2Handlers;
  readonly #connections = new Map<Connection, Usage>();
  readonly #unread = new UnreadBudget();
  readonly #keepalive: NodeJS.Timeout;
  #draining = false;

  constructor(handlers: Http2Handlers) {
    this.#handlers = handlers;
    this.#keepalive = setInterval(() => {
      for (const [connection, usage] of this.#connections) check(connection, usage);
    }, KEEPALIVE_INTERVAL_MS).unref();
  }

  /** Takes over a connection that speaks HTTP/2 from its first byte on, after any TLS handshake. */
  accept(socket: Socket): void {
    // A client that has closed its side cannot send window updates or acknowledgements, so it is gone.
    socket.allowHalfOpen = false;
    socket.setKeepAlive(true, KEEPALIVE_INTERVAL_MS);
    const { grpc, http } = this.#handlers;
    const info: ConnectionInfo = { ...connectionInfo(socket), door: "etcd" };
    const client = clientOf(socket);
    const state = connectionStateOf(socket);
    const usage: Usage = { hasGrpc: false, hasHttp: false, idleChecks: 0 };
    const connection: Connection = new Connection(socket, {
      streamsMax: STREAMS_PER_CONNECTION_MAX,
      headerBytesMax: HEADER_BYTES_MAX,
      streamWindowBytes: STREAM_WINDOW_BYTES,
      windowBytes: CONNECTION_WINDOW_BYTES,
      begin: (stream, headers) => {
        state.hasSentRequest = true;
        if (grpc !== undefined && isGrpc(headers) && headers[":method"] === "POST") {
          usage.hasGrpc = true;
          if (headers[":path"] === WATCH_PATH) connection.limitUnread(this.#unread);
          connection.share.spend(WORK.call);
          grpc.begin(stream, headers, info, client);
        } else {
          usage.hasHttp = true;
          usage.idleChecks = 0;
          connection.share.spend(WORK.httpRequest);
          http.begin(stream, headers, socket);
        }
      },
      ended: () => this.#connections.delete(connection),
    });
    this.#connections.set(connection, usage);
    if (this.#draining) connection.announceClose();
  }

  /** Requests in flight. */
  get streamCount(): number {
    let count = 0;
    for (const connection of this.#connections.keys()) count += connection.streamCount;
    return count;
  }

  /**
   * Tells clients to disconnect. Requests in flight continue. gRPC clients retry a call that crosses the GOAWAY at
   * another member. HTTP clients and proxies often cannot, so their requests are accepted for one more round trip.
   */
  drain(): void {
    this.#draining = true;
    for (const [connection, { hasGrpc, hasHttp }] of this.#connections) {
      if (hasGrpc && !hasHttp) connection.close();
      else connection.announceClose();
    }
  }

  /** Accepts no more requests, and gives those in flight `graceMs` to finish. */
  async close(graceMs: number): Promise<void> {
    clearInterval(this.#keepalive);
    this.#draining = true;
    for (const connection of this.#connections.keys()) connection.close();
    await until(() => this.#connections.size === 0, graceMs);
    for (const connection of this.#connections.keys()) connection.destroy();
  }
}

/**
 * Clients such as curl respond to a ping only while they read, and may pause a download for as long as they like. So
 * connections without gRPC rely on TCP keepalive and an idle timeout, as over HTTP/1.1.
 */
function check(connection: Connection, usage: Usage): void {
  if (usage.hasGrpc || !usage.hasHttp) {
    connection.ping();
    return;
  }
  usage.idleChecks = connection.streamCount > 0 ? 0 : usage.idleChecks + 1;
  if (usage.idleChecks >= IDLE_CHECKS_MAX) connection.close();
}
