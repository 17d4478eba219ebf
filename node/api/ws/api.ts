import { WebSocketServer, type WebSocket } from "ws";
import { ConcordError } from "../../../common/errors.ts";
import { SESSION_PATH, SUBPROTOCOL } from "../../contract/wire/requests.ts";
import type { Configuration } from "../../config/configuration.ts";
import type { Exchange } from "../http/exchange.ts";
import { requestInfo } from "../http/own-page.ts";
import { presentedToken } from "../presented-token.ts";
import { UnreadBudget } from "../unread-output.ts";
import { until } from "../until.ts";
import { checkHandshake, type Upgrade } from "./handshake.ts";
import { Session, SESSION_LIMITS, type SessionLimit, type SessionOptions } from "./session.ts";

export interface SessionApiOptions extends Omit<
  SessionOptions,
  "connection" | "onLimit" | "limits" | "progressIntervalMs" | "unreadBudget"
> {
  /** A session keeps its initial limits, because they were announced to its client. */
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

/** Totals over all sessions. */
export interface SessionNumbers {
  readonly sessions: number;
  readonly requests: number;
  readonly watches: number;
  readonly bufferedBytes: number;
  /** How often each limit was hit since startup. */
  readonly limitHits: Readonly<Record<SessionLimit, number>>;
}

/** Maximum interval between progress messages for idle watches. */
const PROGRESS_MAX_MS = 15_000;

export function isSessionPath(path: string): boolean {
  return path === SESSION_PATH;
}

/** Serves the native protocol (PROTOCOL.md) over WebSockets upgraded from HTTP/1.1. */
export class SessionApi {
  readonly #server: WebSocketServer;
  readonly #options: SessionApiOptions;
  readonly #sessions = new Set<Session>();
  readonly #unreadBudget = new UnreadBudget();
  #draining = false;
  readonly #limitHits = Object.fromEntries(SESSION_LIMITS.map((limit) => [limit, 0])) as Record<SessionLimit, number>;

  constructor(options: SessionApiOptions) {
    this.#options = options;
    this.#server = new WebSocketServer({
      noServer: true,
      clientTracking: false,
      // A small compressed message could expand to any size.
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
      throw new ConcordError(
        "CONCORD_TOO_MANY_REQUESTS",
        `The member has reached its limit of ${maxSessions} sessions; retry later, or use another member`,
      );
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

  /** Asks current and future clients to move to another member. */
  drain(): void {
    this.#draining = true;
    for (const session of this.#sessions) session.drain();
  }

  /** Stops accepting requests, gives those in flight up to `graceMs` to finish, then closes all sessions. */
  async close(graceMs: number): Promise<void> {
    for (const session of this.#sessions) session.end();
    await until(() => this.numbers().requests === 0, graceMs);
    for (const session of this.#sessions) session.close();
  }

  #begin({ request, services }: Exchange, socket: WebSocket, ofHandshake: string | undefined): void {
    const info = requestInfo(request, "session");
    const sinceMs = Date.now();
    const principal = (token = ofHandshake): ReturnType<typeof services.principalOf> =>
      services.principalOf(info, { token, sinceMs });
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
      unreadBudget: this.#unreadBudget,
      onLimit,
    });
    this.#sessions.add(session);
    socket.once("close", () => this.#sessions.delete(session));
    if (this.#draining) session.drain();
  }
}
