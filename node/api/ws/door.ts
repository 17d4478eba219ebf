import { WebSocketServer, type WebSocket } from "ws";
import { ConcordError } from "../../contract/errors.ts";
import { SESSION_PATH, SUBPROTOCOL } from "../../contract/wire/requests.ts";
import type { Configuration } from "../../config/configuration.ts";
import type { Exchange } from "../http/exchange.ts";
import { requestFacts } from "../http/own-page.ts";
import { presentedToken } from "../presented-token.ts";
import { until } from "../until.ts";
import { checkHandshake, type Upgrade } from "./handshake.ts";
import { Session, SESSION_LIMITS, type SessionLimit, type SessionOptions } from "./session.ts";

export interface SessionDoorOptions extends Omit<
  SessionOptions,
  "connection" | "onLimit" | "limits" | "progressIntervalMs"
> {
  /** A session keeps the limits that it began with, for it was told of them. */
  readonly configuration: Pick<
    Configuration,
    | "maxSessions"
    | "maxSessionFrameBytes"
    | "maxSessionRequests"
    | "maxSessionWatches"
    | "maxSessionBufferBytes"
    | "watchProgressNotifyIntervalMs"
  >;
}

/** The numbers of all sessions together. */
export interface SessionNumbers {
  readonly sessions: number;
  readonly requests: number;
  readonly watches: number;
  readonly bufferedBytes: number;
  /** How often a session came up against a limit since the start, by the limit's name. */
  readonly limitHits: Readonly<Record<SessionLimit, number>>;
}

/** Idle watches are told of progress at least so often. */
const PROGRESS_MAX_MS = 15_000;

export function isSessionPath(path: string): boolean {
  return path === SESSION_PATH;
}

/** The native protocol over WebSocket, described in PROTOCOL.md; on connections that began as HTTP/1.1. */
export class SessionDoor {
  readonly #server: WebSocketServer;
  readonly #options: SessionDoorOptions;
  readonly #sessions = new Set<Session>();
  #draining = false;
  readonly #limitHits = Object.fromEntries(SESSION_LIMITS.map((limit) => [limit, 0])) as Record<SessionLimit, number>;

  constructor(options: SessionDoorOptions) {
    this.#options = options;
    this.#server = new WebSocketServer({
      noServer: true,
      clientTracking: false,
      // What is small when compressed may be anything.
      perMessageDeflate: false,
      autoPong: false,
      handleProtocols: () => SUBPROTOCOL,
    });
  }

  /** @throws ConcordError when the request cannot become a session; nothing was written to the connection then. */
  open(exchange: Exchange, upgrade: Upgrade): void {
    const offered = checkHandshake(exchange);
    exchange.query();
    if (!offered.includes(SUBPROTOCOL))
      throw new ConcordError("CONCORD_INVALID_ARGUMENT", `Expected Sec-WebSocket-Protocol ${SUBPROTOCOL}`);
    const { maxSessions, maxSessionFrameBytes } = this.#options.configuration;
    if (this.#sessions.size >= maxSessions) {
      this.#limitHits.sessions += 1;
      throw new ConcordError("CONCORD_TOO_MANY_REQUESTS", `There are ${maxSessions} sessions already`);
    }
    const token = presentedToken(exchange.request.headers);
    this.#server.options.maxPayload = maxSessionFrameBytes;
    upgrade(this.#server, (webSocket) => this.#begin(exchange, webSocket, token));
  }

  numbers(): SessionNumbers {
    const sum = (value: (session: Session) => number): number =>
      [...this.#sessions].reduce((total, session) => total + value(session), 0);
    return {
      sessions: this.#sessions.size,
      requests: sum((session) => session.requestCount),
      watches: sum((session) => session.watchCount),
      bufferedBytes: sum((session) => session.bufferedBytes),
      limitHits: { ...this.#limitHits },
    };
  }

  /** Asks all clients to go to another member, and those that come too. */
  drain(): void {
    this.#draining = true;
    for (const session of this.#sessions) session.drain();
  }

  /** Takes no further requests, answers those under way for at most `graceMs`, then ends all sessions. */
  async close(graceMs: number): Promise<void> {
    for (const session of this.#sessions) session.end();
    await until(() => this.numbers().requests === 0, graceMs);
    for (const session of this.#sessions) session.close();
  }

  #begin({ request, services }: Exchange, socket: WebSocket, ofHandshake: string | undefined): void {
    const facts = requestFacts(request, "session");
    const sinceMs = Date.now();
    const principal = (token = ofHandshake): ReturnType<typeof services.principalOf> =>
      services.principalOf(facts, { token, sinceMs });
    const onLimit = (limit: SessionLimit): void => void (this.#limitHits[limit] += 1);
    const { configuration, ...options } = this.#options;
    const session = new Session(socket, services, principal, {
      ...options,
      connection: request.socket,
      limits: {
        frameBytesMax: configuration.maxSessionFrameBytes,
        requestsMax: configuration.maxSessionRequests,
        watchesMax: configuration.maxSessionWatches,
        bufferBytesMax: configuration.maxSessionBufferBytes,
      },
      progressIntervalMs: Math.min(configuration.watchProgressNotifyIntervalMs, PROGRESS_MAX_MS),
      onLimit,
    });
    this.#sessions.add(session);
    socket.once("close", () => this.#sessions.delete(session));
    if (this.#draining) session.drain();
  }
}
