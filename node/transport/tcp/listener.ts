import { createServer as createPlainServer, type Server, type Socket } from "node:net";
import { createServer as createTlsServer, type Server as TlsServer, type TlsOptions, type TLSSocket } from "node:tls";
import { decodeHello, encodeHelloResponse, type Hello, type HelloResponse } from "../../codec/handshake.ts";
import { ConcordError } from "../../../common/errors.ts";
import { listenError } from "../../../common/listen-error.ts";
import { certificateFault, tlsFailure } from "../../../common/certificates/tls-failure.ts";
import type { TransportLogger } from "../logger.ts";
import { acceptedSocket } from "./accepted-socket.ts";
import { bindFailure, bindHost, formatPeerUrl, parsePeerUrl, type PeerAddress } from "./address.ts";
import { Connection } from "./connection.ts";
import { isSecret, type PeerCredentials, type PeerSecret, type PeerTrust } from "../credentials.ts";
import { PEER_PROTOCOL } from "./dial.ts";
import type { FrameKind } from "./frame.ts";
import type { TransportLimits } from "./limits.ts";
import { serverOptions, WRONG_SECRET } from "./pre-shared-key.ts";
import { removeStaleSocket } from "./socket-file.ts";

/** The first bytes of HTTP/1.1 and HTTP/2: a method and a space. */
const HTTP_REQUEST = /^(GET|HEAD|POST|PUT|DELETE|PATCH|OPTIONS|CONNECT|PRI) /;
const TLS_HANDSHAKE = 0x16;
/** Time for the client to read the response. */
const LINGER_MS = 1_000;

export interface ListenerContext {
  readonly limits: TransportLimits;
  readonly credentials: PeerTrust | undefined;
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
/** Further rejections within a minute are logged at the debug level, so that a flood cannot fill the log. */
const REJECTIONS_PER_MINUTE_MAX = 30;

/** The result of authenticating a connection. */
interface Caller {
  readonly isAuthenticated: boolean;
  /** The member named in its certificate, if any. */
  readonly certificateName?: string | undefined;
  /** The reason to refuse any hello from it. */
  readonly rejection?: string;
}

const ANONYMOUS: Caller = { isAuthenticated: false };

/** Accepts connections on one listen URL, authenticates them, and passes on those that become sessions. */
export class Listener {
  readonly #context: ListenerContext;
  readonly #events: ListenerEvents;
  readonly #address: PeerAddress;
  readonly #server: Server;
  /** Every open connection without a session, oldest first, with the timer that closes it. */
  readonly #pending = new Map<Socket, NodeJS.Timeout>();
  readonly #rejections = new Map<string, string>();
  #minute = { startMs: -Infinity, logged: 0 };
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
    if (!this.#address.secure || credentials === undefined) this.#server = this.#createPlain();
    else if (isSecret(credentials)) this.#server = this.#createWithSecret(credentials);
    else this.#server = this.#createWithCertificate(credentials);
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
      const message = `Cannot listen for peers on "${formatPeerUrl(this.#address)}": ${bindFailure(cause)}`;
      done(listenError(message, cause));
    };
    const bind = (): void => {
      if (this.#closed) {
        done(new ConcordError("CONCORD_STOPPED"));
        return;
      }
      this.#server.once("error", onError);
      const target = path === undefined ? { host: bindHost(host), port } : { path };
      // Workers of `node:cluster` would otherwise share one port, even if each asks for a free one.
      this.#server.listen({ ...target, exclusive: true }, () => {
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
      if (this.#admitPending(socket)) this.#unlessForeignProtocol(socket, () => this.#handshake(socket, ANONYMOUS));
    });
  }

  #createWithCertificate(credentials: PeerCredentials): TlsServer {
    const material = credentials.material();
    this.#material = material;
    const server = this.#createTls(
      // `checkCertificate` verifies the certificate instead, so that a rejected peer learns the reason.
      { ...material, requestCert: true, rejectUnauthorized: false },
      (socket) => checkCertificate(socket, credentials),
      (_socket, reason) => reason,
    );
    server.prependListener("connection", () => {
      const present = credentials.material();
      if (present === this.#material) return;
      this.#material = present;
      server.setSecureContext(present);
    });
    return server;
  }

  #createWithSecret(secret: PeerSecret): TlsServer {
    const { options, offerOf } = serverOptions(secret);
    const NO_SECRET = "it did not present a cluster secret";
    return this.#createTls(
      options,
      // OpenSSL reports a handshake with a pre-shared key as a resumed session.
      (socket) =>
        offerOf(socket) === "known" && socket.isSessionReused() ? { isAuthenticated: true } : refuse(NO_SECRET),
      (socket, reason) => {
        const offer = offerOf(socket);
        if (offer === undefined) return `${NO_SECRET} (${reason})`;
        return offer === "next" ? undefined : WRONG_SECRET;
      },
    );
  }

  /** @param explain Returns the reason to log for a failed handshake, or undefined if the failure is expected. */
  #createTls(
    options: TlsOptions,
    authenticate: (socket: TLSSocket) => Caller,
    explain: (socket: TLSSocket, reason: string) => string | undefined,
  ): TlsServer {
    const server = createTlsServer({
      ...options,
      // An HTTP client may complete the handshake, so that it can be told that it has the wrong address.
      ALPNCallback: ({ protocols }) => [PEER_PROTOCOL, "http/1.1"].find((each) => protocols.includes(each)),
      handshakeTimeout: this.#context.limits.handshakeTimeoutMs,
    });
    server.prependListener("connection", (socket: Socket) => this.#admitPending(socket));
    server.on("tlsClientError", (error: Error & { readonly code?: string }, socket) => {
      const reason = tlsFailure(error, "the peer's certificate") ?? error.message;
      const rejection = error.code === "ECONNRESET" ? undefined : explain(socket, reason);
      if (rejection === undefined)
        this.#context.logger.debug("Peer TLS handshake failed", { event: "peer.handshake_failed", reason });
      else this.#logRejection("", remoteOf(socket), rejection);
      socket.destroy();
    });
    server.on("secureConnection", (socket) => {
      const proceed = (): void => this.#handshake(socket, authenticate(socket));
      // Members negotiate the peer protocol; clients negotiate another one or none.
      if (socket.alpnProtocol === PEER_PROTOCOL) proceed();
      else this.#unlessForeignProtocol(socket, proceed);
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

  #handshake(socket: Socket, caller: Caller): void {
    const accepted = acceptedSocket(socket);
    const connection: Connection = new Connection(socket, this.#context.groupId, this.#context.limits, {
      onFrame: (kind, payload) => {
        const { hello, answer } = this.#respond(kind, payload, caller);
        connection.send("answer", [encodeHelloResponse(answer)]);
        if (answer.type === "accepted" && hello !== undefined && this.#settlePending(accepted)) {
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
    { isAuthenticated, certificateName, rejection }: Caller,
  ): { readonly hello: Hello | undefined; readonly answer: HelloResponse } {
    if (rejection !== undefined) return { hello: undefined, answer: { type: "refused", reason: rejection } };
    if (kind !== "hello")
      return { hello: undefined, answer: { type: "refused", reason: `received a ${kind} instead of a hello` } };
    try {
      const hello = decodeHello(payload);
      if (hello.kind === "meeting" && !isAuthenticated)
        return {
          hello,
          answer: { type: "refused", reason: "it does not authenticate its peers, so it takes no card" },
        };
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
    const now = performance.now();
    if (now - this.#minute.startMs >= 60_000) this.#minute = { startMs: now, logged: 0 };
    const isLogged = !known && this.#minute.logged < REJECTIONS_PER_MINUTE_MAX;
    if (isLogged) {
      this.#minute.logged += 1;
      this.#rejections.set(peer, reason);
    }
    this.#context.logger[isLogged ? "info" : "debug"]("Rejected a peer", {
      event: "peer.rejected",
      from,
      remote,
      reason,
    });
  }
}

const remoteOf = (socket: Socket): string => `${socket.remoteAddress ?? "?"}:${socket.remotePort ?? 0}`;

const refuse = (rejection: string): Caller => ({ isAuthenticated: false, rejection });

function checkCertificate(socket: TLSSocket, credentials: PeerCredentials): Caller {
  if (credentials.acceptsAnyone) return ANONYMOUS;
  const certificate = socket.getPeerX509Certificate();
  if (certificate === undefined) return refuse("a client certificate is required");
  if (!socket.authorized) {
    // Despite its declared type, this is an error code string and not an Error.
    const code = String(socket.authorizationError);
    const fault = certificateFault(code, "it") ?? "OpenSSL rejected it";
    return refuse(`the certificate was not accepted: ${fault} (${code})`);
  }
  credentials.closeWhenRevoked?.(socket, certificate);
  const decision = credentials.checkPeer(certificate, "client", "");
  return decision.ok ? { isAuthenticated: true, certificateName: decision.memberName } : refuse(decision.reason);
}

/** Detects an HTTP or TLS client from a connection's first bytes. */
function foreignProtocolOf(first: Buffer): "http" | "tls" | undefined {
  if (first[0] === TLS_HANDSHAKE) return "tls";
  return HTTP_REQUEST.test(first.subarray(0, 16).toString("latin1")) ? "http" : undefined;
}

/** Tells a client that it has the wrong address. Simply closing the connection would hide the cause from its user. */
function respondToForeignClient(socket: Socket, detail: string): void {
  const body = JSON.stringify({ title: "connection refused", status: 421, code: "CONCORD_INVALID_ARGUMENT", detail });
  socket.end(
    "HTTP/1.1 421 Misdirected Request\r\nContent-Type: application/problem+json\r\n" +
      `Content-Length: ${Buffer.byteLength(body)}\r\nConnection: close\r\n\r\n${body}`,
  );
  socket.resume();
  const timer = setTimeout(() => socket.destroy(), LINGER_MS);
  socket.once("close", () => clearTimeout(timer));
}
