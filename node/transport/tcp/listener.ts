import { createServer as createPlainServer, type Server, type Socket } from "node:net";
import { createServer as createTlsServer, type Server as TlsServer, type TLSSocket } from "node:tls";
import { decodeHello, encodeHelloResponse, type Hello, type HelloResponse } from "../../codec/handshake.ts";
import { ConcordError } from "../../../common/errors.ts";
import { certificateFault, tlsFailure } from "../../../common/certificates/tls-failure.ts";
import type { TransportLogger } from "../logger.ts";
import { acceptedSocket } from "./accepted-socket.ts";
import { bindHost, formatPeerUrl, parsePeerUrl, type PeerAddress } from "./address.ts";
import { Connection } from "./connection.ts";
import type { PeerCredentials } from "../credentials.ts";
import { PEER_PROTOCOL } from "./dial.ts";
import type { FrameKind } from "./frame.ts";
import type { TransportLimits } from "./limits.ts";
import { respondToForeignClient, foreignProtocolOf } from "./misdirected.ts";
import { removeStaleSocket } from "./socket-file.ts";

export interface ListenerContext {
  readonly limits: TransportLimits;
  readonly credentials: PeerCredentials | undefined;
  readonly logger: TransportLogger;
  readonly groupId: number;
}

export interface ListenerEvents {
  /** Responds to a hello. `certificateName` is the member named in the peer's certificate, if any. */
  onHello(hello: Hello, certificateName: string | undefined): HelloResponse;
  /** Called when a hello was accepted and the response queued. It must call `becomeSession` synchronously. */
  onSession(hello: Hello, connection: Connection): void;
}

/** Number of peers whose last rejection is remembered, so that it is logged once instead of on every attempt. */
const REJECTIONS_REMEMBERED_MAX = 256;

/** Accepts connections on one listen URL, authenticates them, and passes on those that become sessions. */
export class Listener {
  readonly #context: ListenerContext;
  readonly #events: ListenerEvents;
  readonly #address: PeerAddress;
  readonly #server: Server;
  /** Every open connection without a session, oldest first, with the timer that closes it. */
  readonly #pending = new Map<Socket, NodeJS.Timeout>();
  readonly #rejections = new Map<string, string>();
  #closed = false;
  #material: unknown;

  /** @throws ConcordError `CONCORD_CONFIGURATION_INVALID` for a malformed URL, or `https` without a certificate. */
  constructor(context: ListenerContext, url: string, events: ListenerEvents) {
    this.#context = context;
    this.#events = events;
    this.#address = parsePeerUrl(url);
    const { credentials } = context;
    if (this.#address.secure && credentials === undefined)
      throw new ConcordError(
        "CONCORD_CONFIGURATION_INVALID",
        `Cannot listen on "${url}": TLS requires a peer certificate, but none is configured`,
      );
    this.#server =
      this.#address.secure && credentials !== undefined ? this.#createTls(credentials) : this.#createPlain();
    // Later errors (out of file descriptors) concern single connections; the server keeps running.
    this.#server.on("error", (error) =>
      this.#context.logger.warn("Peer listener failed", { event: "peer.listener_failed", url, error: error.message }),
    );
  }

  /** The URL with the port that was bound. */
  get url(): string {
    const bound = this.#server.address();
    return formatPeerUrl({
      ...this.#address,
      port: bound !== null && typeof bound === "object" ? bound.port : this.#address.port,
    });
  }

  listen(done: (error: Error | undefined) => void): void {
    const { host, port, path } = this.#address;
    const onError = (cause: Error): void => {
      const message = `Cannot listen for peers on "${formatPeerUrl(this.#address)}": ${cause.message}`;
      done(new ConcordError("CONCORD_CONFIGURATION_INVALID", message, { cause }));
    };
    const bind = (): void => {
      if (this.#closed) {
        done(new ConcordError("CONCORD_STOPPED"));
        return;
      }
      this.#server.once("error", onError);
      this.#server.listen(path === undefined ? { host: bindHost(host), port } : { path }, () => {
        this.#server.off("error", onError);
        done(undefined);
      });
    };
    if (path === undefined) bind();
    else removeStaleSocket(path).then(bind, onError);
  }

  /** Stops accepting, and closes connections that have not become sessions. */
  close(done: () => void): void {
    this.#closed = true;
    if (this.#server.listening) this.#server.close(() => done());
    else process.nextTick(done);
    for (const socket of this.#pending.keys()) socket.destroy();
  }

  #createPlain(): Server {
    return createPlainServer((socket) => {
      if (this.#admitPending(socket))
        this.#unlessForeignProtocol(socket, () => this.#handshake(socket, undefined, undefined));
    });
  }

  #createTls(credentials: PeerCredentials): TlsServer {
    const material = credentials.material();
    this.#material = material;
    const server = createTlsServer({
      ...material,
      requestCert: true,
      // `#judge` verifies the certificate instead, so that a rejected peer learns the reason.
      rejectUnauthorized: false,
      // An HTTP client may complete the handshake, so that it can be told that it has the wrong address.
      ALPNCallback: ({ protocols }) => [PEER_PROTOCOL, "http/1.1"].find((each) => protocols.includes(each)),
      handshakeTimeout: this.#context.limits.handshakeTimeoutMs,
    });
    server.prependListener("connection", (socket: Socket) => {
      if (!this.#admitPending(socket)) return;
      const present = credentials.material();
      if (present === this.#material) return;
      this.#material = present;
      server.setSecureContext(present);
    });
    server.on("tlsClientError", (error: Error & { readonly code?: string }, socket) => {
      const reason = tlsFailure(error, "the peer's certificate") ?? error.message;
      if (error.code === "ECONNRESET")
        this.#context.logger.debug("Peer TLS handshake failed", { event: "peer.handshake_failed", reason });
      else this.#logRejection("", remoteOf(socket), reason);
      socket.destroy();
    });
    server.on("secureConnection", (socket) => {
      // Members negotiate the peer protocol; clients negotiate another one or none.
      if (socket.alpnProtocol === PEER_PROTOCOL) this.#check(socket, credentials);
      else this.#unlessForeignProtocol(socket, () => this.#check(socket, credentials));
    });
    return server;
  }

  /** Bounds pending handshakes in number and time. The oldest is evicted, since a legitimate one takes milliseconds. */
  #admitPending(socket: Socket): boolean {
    socket.on("error", () => undefined);
    if (this.#closed) {
      socket.destroy();
      return false;
    }
    const timer = setTimeout(() => socket.destroy(), this.#context.limits.handshakeTimeoutMs);
    this.#pending.set(socket, timer);
    socket.once("close", () => this.#settlePending(socket));
    if (this.#pending.size > this.#context.limits.pendingHandshakesMax) {
      const [oldest = socket] = this.#pending.keys();
      oldest.destroy();
      this.#settlePending(oldest);
    }
    return true;
  }

  #settlePending(accepted: Socket): boolean {
    clearTimeout(this.#pending.get(accepted));
    return this.#pending.delete(accepted);
  }

  /** Proceeds with a connection once its first bytes show that it is not a client dialling the peer address. */
  #unlessForeignProtocol(socket: Socket, proceed: () => void): void {
    socket.once("data", (first: Buffer) => {
      const foreign = foreignProtocolOf(first);
      if (foreign === "tls") {
        this.#logRejection("", remoteOf(socket), "it started TLS on a plain-text address");
        socket.destroy();
      } else if (foreign === "http") {
        this.#logRejection("", remoteOf(socket), "it sent HTTP: clients must connect to --listen-client-urls");
        respondToForeignClient(
          socket,
          `${this.url} is for members only; clients use another address, usually port 2379`,
        );
      } else {
        socket.pause();
        socket.unshift(first);
        proceed();
        socket.resume();
      }
    });
  }

  #check(socket: TLSSocket, credentials: PeerCredentials): void {
    if (credentials.acceptsAnyone) {
      this.#handshake(socket, undefined, undefined);
      return;
    }
    const certificate = socket.getPeerX509Certificate();
    if (certificate === undefined) {
      this.#handshake(socket, undefined, "a client certificate is required");
      return;
    }
    if (!socket.authorized) {
      // Despite its declared type, this is an error code string and not an Error.
      const code = String(socket.authorizationError);
      const fault = certificateFault(code, "it") ?? "OpenSSL rejected it";
      this.#handshake(socket, undefined, `the certificate was not accepted: ${fault} (${code})`);
      return;
    }
    const decision = credentials.checkPeer(certificate, "client", "");
    if (decision.ok) this.#handshake(socket, decision.memberName, undefined);
    else this.#handshake(socket, undefined, decision.reason);
  }

  #handshake(socket: Socket, certificateName: string | undefined, rejection: string | undefined): void {
    const accepted = acceptedSocket(socket);
    const connection: Connection = new Connection(socket, this.#context.groupId, this.#context.limits, {
      onFrame: (kind, payload) => {
        const { hello, answer } = this.#respond(kind, payload, certificateName, rejection);
        connection.send("answer", [encodeHelloResponse(answer)]);
        if (answer.type === "accepted" && hello !== undefined && this.#settlePending(accepted)) {
          connection.protocolVersion = answer.protocolVersion;
          this.#events.onSession(hello, connection);
          return;
        }
        this.#reject(connection, hello, answer);
      },
      onEnd: () => undefined,
    });
    if (socket.destroyed) connection.destroy("the peer disconnected");
  }

  #respond(
    kind: FrameKind,
    payload: Uint8Array,
    certificateName: string | undefined,
    rejection: string | undefined,
  ): { readonly hello: Hello | undefined; readonly answer: HelloResponse } {
    if (rejection !== undefined) return { hello: undefined, answer: { type: "refused", reason: rejection } };
    if (kind !== "hello")
      return { hello: undefined, answer: { type: "refused", reason: `received a ${kind} instead of a hello` } };
    try {
      const hello = decodeHello(payload);
      return { hello, answer: this.#events.onHello(hello, certificateName) };
    } catch (error) {
      if (!(error instanceof Error) || error.name !== "CodecError") throw error;
      return { hello: undefined, answer: { type: "refused", reason: error.message } };
    }
  }

  /** The pending entry stays until the socket has closed, so that lingering connections count. */
  #reject(connection: Connection, hello: Hello | undefined, response: HelloResponse): void {
    if (response.type === "refused") this.#logRejection(hello?.from.name ?? "", connection.remote, response.reason);
    connection.finish("answered");
  }

  #logRejection(from: string, remote: string, reason: string): void {
    const peer = `${from} ${remote.slice(0, remote.lastIndexOf(":"))}`;
    const known = this.#rejections.get(peer) === reason;
    if (!known && this.#rejections.size >= REJECTIONS_REMEMBERED_MAX) this.#rejections.clear();
    this.#rejections.set(peer, reason);
    this.#context.logger[known ? "debug" : "info"]("Rejected a peer", { event: "peer.rejected", from, remote, reason });
  }
}

const remoteOf = (socket: Socket): string => `${socket.remoteAddress ?? "?"}:${socket.remotePort ?? 0}`;
