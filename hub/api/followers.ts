import { once } from "node:events";
import type { Writable } from "node:stream";
import type { Request } from "express";
import { type WebSocket, WebSocketServer } from "ws";
import { badRequest } from "../../node/api/http/exchange.ts";
import { ConcordError } from "../../node/contract/errors.ts";
import type { Following } from "../history/backend.ts";
import type { Access, Admission } from "./access/access.ts";
import type { Exchange } from "./exchange.ts";
import { type Problem, problemOf } from "./problem.ts";

/** One timer serves all followers. Counting its ticks instead of time keeps a pause of the process from ending them. */
const TICKS = { blocked: 10, heartbeat: 15, recheck: 60 } as const;
const CLOSE_CODES = { goingAway: 1001, unexpectedData: 1003, policy: 1008, failure: 1011 } as const;
const INCOMING_BYTES_MAX = 1024;

/** Server-Sent Events or a WebSocket. */
interface Transport {
  /** Shows whether the client keeps up. */
  readonly output: Writable;
  send(json: string, changed: number): void;
  heartbeat(): void;
  end(problem?: Problem): void;
}

interface Follower {
  readonly exchange: Exchange;
  readonly admission: Admission;
  readonly transport: Transport;
  ticks: number;
  blockedTicks: number;
}

/** Delivers events to the clients that follow a history. */
export class Followers {
  readonly #access: Access;
  readonly #all = new Set<Follower>();
  readonly #timer: NodeJS.Timeout;
  readonly #webSockets = new WebSocketServer({ noServer: true, clientTracking: false, maxPayload: INCOMING_BYTES_MAX });
  #stopped: ConcordError | undefined;

  constructor(access: Access, tickMs = 1000) {
    this.#access = access;
    this.#timer = setInterval(() => this.#all.forEach((follower) => this.#tick(follower)), tickMs).unref();
    // Both events are emitted within `handleUpgrade`.
    this.#webSockets.on("wsClientError", ({ message }) => {
      throw badRequest(`The WebSocket handshake is invalid: ${message}`);
    });
    this.#webSockets.on("headers", (headers, request) => {
      headers.push(`X-Request-Id: ${(request as Request).res?.get("X-Request-Id") ?? ""}`);
    });
  }

  /** Resolves when the stream has ended. `following` must end when the signal of the exchange aborts. */
  async serve(exchange: Exchange, admission: Admission, following: Following): Promise<void> {
    const { request, response, signal, tally } = exchange;
    const changed = await following.started;
    if (this.#stopped !== undefined) throw this.#stopped;
    const transport = isWebSocket(request) ? this.#upgrade(exchange) : eventStream(exchange, changed);
    if (transport === undefined) return;
    if (request.method === "HEAD") return transport.end();
    const follower = { exchange, admission, transport, ticks: 0, blockedTicks: 0 };
    this.#all.add(follower);
    try {
      for await (const event of following) {
        this.#checkExpiry(follower);
        signal.throwIfAborted();
        const json = JSON.stringify(event);
        transport.send(json, event.data.changed);
        tally.rows += 1;
        tally.bytes += Buffer.byteLength(json);
        if (transport.output.writableNeedDrain) await once(transport.output, "drain", { signal });
        follower.blockedTicks = 0;
      }
      signal.throwIfAborted();
      transport.end();
    } catch (caught) {
      const error: unknown = signal.aborted ? signal.reason : caught;
      if (error === this.#stopped || (ConcordError.is(error) && error.code === "CONCORD_CANCELLED"))
        return transport.end();
      if (!response.destroyed) transport.end(problemOf(error, exchange.requestId));
      throw error;
    } finally {
      this.#all.delete(follower);
    }
  }

  /** Ends every stream, so that its client reconnects. */
  close(reason: ConcordError): void {
    clearInterval(this.#timer);
    this.#stopped = reason;
    for (const { exchange, transport } of this.#all) {
      exchange.abort(reason);
      if (transport.output.writableNeedDrain) exchange.disconnect();
    }
  }

  #tick(follower: Follower): void {
    const { exchange, admission, transport } = follower;
    if (exchange.signal.aborted) return;
    follower.ticks += 1;
    this.#checkExpiry(follower);
    if (follower.ticks % TICKS.recheck === 0)
      this.#access.recheck(admission).catch((error: unknown) => exchange.abort(error));
    if (!transport.output.writableNeedDrain) {
      follower.blockedTicks = 0;
      if (follower.ticks % TICKS.heartbeat === 0) transport.heartbeat();
    } else if (++follower.blockedTicks > TICKS.blocked) {
      exchange.abort(new ConcordError("CONCORD_REQUEST_TOO_SLOW", "The follower stopped reading"));
      exchange.disconnect();
    }
  }

  #checkExpiry({ exchange, admission }: Follower): void {
    if (Date.now() >= (admission.caller.expiresAtMs ?? Infinity))
      exchange.abort(new ConcordError("CONCORD_TOKEN_INVALID", "The token has expired. Reconnect with a new one"));
  }

  /** Returns undefined if the client has already left. */
  #upgrade({ request, response }: Exchange): Transport | undefined {
    let transport: Transport | undefined;
    this.#webSockets.handleUpgrade(request, request.socket, Buffer.alloc(0), (socket) => {
      response.statusCode = 101;
      transport = new WebSocketTransport(socket, request.socket);
    });
    return transport;
  }
}

export const isWebSocket = ({ method, headers }: Pick<Request, "headers"> & { method?: string | undefined }): boolean =>
  method === "GET" && headers.upgrade?.toLowerCase() === "websocket" && /\bupgrade\b/i.test(headers.connection ?? "");

function eventStream({ response }: Exchange, changed: number): Transport {
  response.writeHead(200, {
    "Content-Type": "text/event-stream",
    "X-Accel-Buffering": "no",
    "Concord-Changed": changed,
  });
  // An id without data dispatches no event, but a client that reconnects before the first one resumes from it.
  response.write(`id: ${changed}\n\n`);
  return new EventStreamTransport(response);
}

class EventStreamTransport implements Transport {
  readonly output: Writable;

  constructor(output: Writable) {
    this.output = output;
  }

  send(json: string, changed: number): void {
    this.output.write(`id: ${changed}\ndata: ${json}\n\n`);
  }

  heartbeat(): void {
    this.output.write(":\n\n");
  }

  end(problem?: Problem): void {
    this.output.end(problem && `event: problem\ndata: ${JSON.stringify(problem)}\n\n`);
  }
}

class WebSocketTransport implements Transport {
  readonly output: Writable;
  readonly #socket: WebSocket;

  constructor(socket: WebSocket, output: Writable) {
    this.output = output;
    this.#socket = socket;
    // After a protocol error, ws closes the connection itself.
    socket.on("error", () => undefined);
    socket.on("message", () => socket.close(CLOSE_CODES.unexpectedData, "This stream accepts no messages"));
  }

  send(json: string): void {
    this.#socket.send(json);
  }

  heartbeat(): void {
    this.#socket.ping();
  }

  end(problem?: Problem): void {
    if (problem === undefined) this.#socket.close(CLOSE_CODES.goingAway);
    else this.#socket.close(problem.status < 500 ? CLOSE_CODES.policy : CLOSE_CODES.failure, problem.code);
  }
}
