import type { KeyObject } from "node:crypto";
import { once } from "node:events";
import { type IncomingMessage, request as httpRequest } from "node:http";
import { request as httpsRequest } from "node:https";
import type { Socket } from "node:net";
import { connect, createServer, type Server } from "node:tls";
import { ConcordError } from "../../common/errors.ts";
import type { Logger } from "../../common/observability/log.ts";
import { Caller } from "./caller.ts";
import { Responder, type Serve } from "./responder.ts";

/** A hub upgrades a request for this path on the API's port, and then starts a TLS handshake with the shared key. */
const PEERS_PATH = "/v1/peers";
const PEERS_PROTOCOL = "concord-hub/1";
const CONNECT_MS = 3000;
/** Requests that wait for an unreachable hub share one attempt to connect in this time. */
const RECONNECT_MS = 200;
/** The TLS settings between hubs. The cipher uses SHA-256, because OpenSSL ties a pre-shared key to it. */
const TLS = { minVersion: "TLSv1.3", ciphers: "TLS_AES_128_GCM_SHA256" } as const;

export const isPeerRequest = ({ url, headers }: IncomingMessage): boolean =>
  url === PEERS_PATH && headers.upgrade === PEERS_PROTOCOL;

/** Checks for an error that guarantees that no work has reached the other hub. */
export const isUnreachable = (error: unknown): boolean =>
  ConcordError.is(error) && error.details["isUnreachable"] === true;

interface Peer {
  readonly connected: Promise<Caller>;
  caller?: Caller;
  failedMs?: number;
}

/** The connections to and from other hubs. They are authenticated and encrypted with a key that all hubs derive. */
export class Peers {
  /** The URLs to which the last attempt to connect has failed. */
  readonly unreachable = new Set<string>();
  readonly #psk: Buffer;
  readonly #logger: Logger | undefined;
  readonly #server: Server;
  readonly #peers = new Map<string, Peer>();
  readonly #responders = new Set<Responder>();
  #isAccepting = true;

  constructor(key: KeyObject, serve: Serve, logger: Logger | undefined) {
    this.#psk = key.export();
    this.#logger = logger;
    this.#server = createServer({ ...TLS, pskCallback: () => this.#psk, handshakeTimeout: CONNECT_MS }, (socket) => {
      if (!this.#isAccepting) return void socket.destroy();
      const responder = new Responder(socket, serve);
      this.#responders.add(responder);
      void responder.closed.then(() => this.#responders.delete(responder));
    }).on("tlsClientError", (_, socket) => socket.destroy());
  }

  /** Takes over the connection of a request that `isPeerRequest` recognizes. */
  accept(socket: Socket): void {
    const response = `HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: ${PEERS_PROTOCOL}\r\n\r\n`;
    socket.setTimeout(0).setNoDelay().write(response);
    this.#server.emit("connection", socket);
  }

  callerFor(url: string): Promise<Caller> {
    const known = this.#peers.get(url);
    const isOver = known?.caller?.isOpen === false || performance.now() > (known?.failedMs ?? Infinity) + RECONNECT_MS;
    if (known !== undefined && !isOver) return known.connected;
    const connected = this.#connect(url).then(
      (caller) => {
        this.unreachable.delete(url);
        return (peer.caller = caller);
      },
      (cause: unknown) => {
        peer.failedMs = performance.now();
        const detail = (cause as Error).message;
        if (!this.unreachable.has(url))
          this.#logger?.warn("Another hub is unreachable", { event: "hub.peer_unreachable", url, detail });
        this.unreachable.add(url);
        const message = `The hub at ${url} is unreachable (${detail}). Try again, or check its --advertise-url`;
        throw new ConcordError("CONCORD_UNHEALTHY", message, { cause, details: { isUnreachable: true } });
      },
    );
    const peer: Peer = { connected };
    this.#peers.set(url, peer);
    return connected;
  }

  /** Forgets the hubs that are gone. An open connection stays until its calls have their responses. */
  retain(urls: ReadonlySet<string | undefined>): void {
    for (const [url, { caller, failedMs }] of this.#peers) {
      if (urls.has(url) || (caller?.isOpen ?? failedMs === undefined)) continue;
      this.#peers.delete(url);
      this.unreachable.delete(url);
    }
  }

  async stopAccepting(): Promise<void> {
    this.#isAccepting = false;
    await Promise.all([...this.#responders].map((responder) => responder.close()));
  }

  async close(): Promise<void> {
    await this.stopAccepting();
    await Promise.allSettled([...this.#peers.values()].map(async ({ connected }) => (await connected).close()));
  }

  async #connect(url: string): Promise<Caller> {
    const signal = AbortSignal.timeout(CONNECT_MS);
    // The API's certificate has the public name, not this address. The inner handshake authenticates both sides.
    const options = { agent: false, rejectUnauthorized: false };
    const headers = { connection: "Upgrade", upgrade: PEERS_PROTOCOL };
    const request = (url.startsWith("https:") ? httpsRequest : httpRequest)(url + PEERS_PATH, { ...options, headers });
    request.on("response", ({ statusCode }) => request.destroy(new Error(`it responded with status ${statusCode}`)));
    request.on("error", () => undefined).end();
    let socket: Socket | undefined;
    try {
      [, socket] = (await once(request, "upgrade", { signal })) as [unknown, Socket];
      const pskCallback = () => ({ psk: this.#psk, identity: "hub" });
      socket.setNoDelay().on("error", () => undefined);
      // Without any CA, a server that presents a certificate instead of the shared key is rejected.
      const secure = connect({ ...TLS, socket, pskCallback, ca: [], rejectUnauthorized: true, checkServerIdentity });
      await once(
        secure.on("error", () => undefined),
        "secureConnect",
        { signal },
      );
      return new Caller(secure);
    } catch (error) {
      request.destroy();
      socket?.destroy();
      throw signal.aborted ? new Error(`no response within ${CONNECT_MS / 1000} s`) : error;
    }
  }
}

/** A handshake with a pre-shared key has no certificate whose name could be checked. */
const checkServerIdentity = (): undefined => undefined;
