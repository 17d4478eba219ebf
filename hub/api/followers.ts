import { once } from "node:events";
import type { Socket } from "node:net";
import { type WebSocket, WebSocketServer } from "ws";
import { invalidArgument, ConcordError } from "../../common/errors.ts";
import { ignore } from "../../common/concurrency.ts";
import type { HistoryEvent } from "../history/model/schema.ts";
import { stepSlice } from "../load/time-slices.ts";
import type { Access, Admission } from "./access/access.ts";
import type { Exchange } from "./exchange.ts";
import type { Observation } from "./observability/events.ts";
import { problemOf } from "./problem.ts";
import type { Usage } from "./shares.ts";

// Streams the events of a history over Server-Sent Events and WebSockets.

/** One timer serves all followers. Counting its ticks instead of time keeps a pause of the process from ending them. */
export const TICKS = { blocked: 10, heartbeat: 15, recheck: 60 } as const;
const CLOSE_CODES = { goingAway: 1001, unexpectedData: 1003, policy: 1008, failure: 1011 } as const;
/** A page cannot see pings, so with this subprotocol a heartbeat is an empty message. */
const HEARTBEAT_PROTOCOL = "concord.heartbeat";
const INCOMING_BYTES_MAX = 1024;

/** The events of a subscription, and the change after which they start. The stream of all people has no such number. */
export type Events = AsyncIterable<HistoryEvent> & { readonly started?: Promise<number | undefined> };

/** Delivers events to the clients that follow a history. */
export class Followers {
  readonly #access: Access;
  readonly #all = new Set<Follower>();
  readonly #timer: NodeJS.Timeout;
  readonly #webSockets = new WebSocketServer({ noServer: true, clientTracking: false, maxPayload: INCOMING_BYTES_MAX });
  #stopped: ConcordError | undefined;

  constructor(access: Access, tickMs = 1000) {
    this.#access = access;
    this.#timer = setInterval(() => this.#all.forEach((follower) => follower.tick(this.#access)), tickMs).unref();
    // This event is emitted within `handleUpgrade`.
    this.#webSockets.on("wsClientError", ({ message }) => {
      throw invalidArgument(`The WebSocket handshake is invalid: ${message}`);
    });
  }

  /** Responds once the subscription has started, and takes over the connection. */
  async serve(exchange: Exchange, admission: Admission, following: Events): Promise<void> {
    const { request, response, observation } = exchange;
    const events = following[Symbol.asyncIterator]();
    try {
      const changed = await following.started;
      if (this.#stopped !== undefined) throw this.#stopped;
      response.setHeader("Content-Type", "text/event-stream");
      if (changed !== undefined) response.setHeader("Concord-Changed", changed);
      response.setHeader("X-Accel-Buffering", "no").removeHeader("Transfer-Encoding");
      if (request.method === "HEAD") return;
      let webSocket: WebSocket | undefined;
      if (request.headers.upgrade?.toLowerCase() === "websocket") webSocket = this.#upgrade(exchange);
      // An id without data dispatches no event, but a client that reconnects before the first one resumes from it.
      else response.write(changed === undefined ? ":\n\n" : `id: ${changed}\n\n`);
      if (!request.socket.destroyed)
        new Follower(exchange.detach(), webSocket, observation, admission, events, exchange.usage).start(this.#all);
    } finally {
      if (!exchange.isDetached) await events.return?.();
    }
  }

  /** Returns undefined if the client has left. */
  #upgrade({ request, observation }: Exchange): WebSocket | undefined {
    let webSocket: WebSocket | undefined;
    this.#webSockets
      .removeAllListeners("headers")
      .once("headers", (headers) => headers.push(`X-Request-Id: ${observation.requestId}`))
      .handleUpgrade(request, request.socket, Buffer.alloc(0), (opened) => (webSocket = opened));
    return webSocket;
  }

  /** Ends every stream, so that its client reconnects. Resolves when their connections have closed. */
  async close(reason: ConcordError): Promise<void> {
    clearInterval(this.#timer);
    this.#stopped = reason;
    const closed = [...this.#all].map(({ socket }) => once(socket, "close"));
    for (const follower of this.#all) follower.end();
    await Promise.allSettled(closed);
  }
}

/** A stream of Server-Sent Events, or a WebSocket. It keeps nothing of its request, because a hub has 50,000. */
class Follower {
  readonly socket: Socket;
  readonly #webSocket: WebSocket | undefined;
  readonly #observation: Observation;
  readonly #admission: Admission;
  readonly #events: AsyncIterator<HistoryEvent>;
  readonly #usage: Usage;
  #ticks = 0;
  #blockedTicks = 0;
  #hasEnded = false;

  constructor(
    socket: Socket,
    webSocket: WebSocket | undefined,
    observation: Observation,
    admission: Admission,
    events: AsyncIterator<HistoryEvent>,
    usage: Usage,
  ) {
    this.#usage = usage;
    this.socket = socket;
    this.#webSocket = webSocket;
    this.#observation = observation;
    this.#admission = admission;
    this.#events = events;
  }

  start(all: Set<Follower>): void {
    const { socket } = this;
    all.add(this);
    this.#usage.handOver((reason) => this.end(reason));
    socket.setTimeout(0).on("close", () => {
      all.delete(this);
      this.#usage.close();
      this.end();
    });
    if (this.#webSocket === undefined) socket.on("end", () => socket.destroy()).resume();
    // After a protocol error, ws closes the connection itself.
    this.#webSocket?.on("error", ignore).on("message", () => {
      this.#webSocket?.close(CLOSE_CODES.unexpectedData, "This stream accepts no messages");
    });
    void this.#deliver();
  }

  tick(access: Access): void {
    this.#ticks += 1;
    if (!this.#hasEnded && this.#ticks % TICKS.recheck === 0)
      access.recheck(this.#admission).catch((error: unknown) => this.end(error));
    if (this.#mayGoOn() && !this.socket.writableNeedDrain) {
      if (this.#ticks % TICKS.heartbeat !== 0) return;
      if (this.#webSocket === undefined) this.socket.write(":\n\n");
      else if (this.#webSocket.protocol === HEARTBEAT_PROTOCOL) this.#webSocket.send("");
      else this.#webSocket.ping();
    } else if (++this.#blockedTicks > TICKS.blocked) {
      this.end(new ConcordError("CONCORD_REQUEST_TOO_SLOW", "The follower stopped reading"));
      this.socket.destroy();
    }
  }

  end(error?: unknown): void {
    if (this.#hasEnded) return;
    this.#hasEnded = true;
    this.#events.return?.().catch(ignore);
    const problem = error === undefined ? undefined : problemOf(error, this.#observation.requestId);
    this.#observation.end(problem?.status ?? (this.#webSocket === undefined ? 200 : 101), error);
    if (this.socket.writableNeedDrain) this.socket.destroy();
    else if (this.#webSocket === undefined)
      this.socket
        .end(problem === undefined ? "" : `event: problem\ndata: ${JSON.stringify(problem)}\n\n`)
        .destroySoon();
    else if (problem === undefined) this.#webSocket.close(CLOSE_CODES.goingAway);
    else this.#webSocket.close(problem.status < 500 ? CLOSE_CODES.policy : CLOSE_CODES.failure, problem.code);
  }

  async #deliver(): Promise<void> {
    try {
      // No variable holds the last event, which could be large, while the follower waits for the next.
      while (await this.#sendNext()) {
        if (this.socket.writableNeedDrain) {
          this.#usage.bufferEvent(this.socket.writableLength);
          await new Promise((resolve) => this.socket.once("drain", resolve));
          this.#usage.buffer(0);
        }
        this.#blockedTicks = 0;
      }
      this.end();
    } catch (error) {
      this.end(error);
    }
  }

  async #sendNext(): Promise<boolean> {
    const next = await this.#events.next();
    // A single person's events have already waited for a time slice. Waiting again would hold each follower's copy.
    if (this.#admission.person === undefined) await stepSlice(this.#usage.caller);
    if (next.done === true || !this.#mayGoOn()) return false;
    const json = JSON.stringify(next.value);
    // Only the stream of one person can be resumed.
    const id = this.#admission.person === undefined ? "" : `id: ${next.value.data.changed}\n`;
    if (this.#admission.person !== undefined) dropData(next.value);
    if (this.#webSocket === undefined) this.socket.write(`${id}data: ${json}\n\n`);
    else this.#webSocket.send(json);
    this.#observation.rows += 1;
    this.#observation.bytes += Buffer.byteLength(json);
    return true;
  }

  #mayGoOn(): boolean {
    const expired = expiryOf(this.#admission);
    if (expired !== undefined) this.end(expired);
    return !this.#hasEnded;
  }
}

/** Frees the message of a sent event. The paused generator would otherwise retain it until the next event. */
export function dropData(event: HistoryEvent): void {
  Reflect.set(event, "data", undefined);
}

/** Returns the error that ends a stream once its token has expired. */
export function expiryOf({ caller }: Admission): ConcordError | undefined {
  if (Date.now() < (caller.expiresAtMs ?? Infinity)) return undefined;
  return new ConcordError("CONCORD_TOKEN_INVALID", "The token has expired. Reconnect with a new one");
}
