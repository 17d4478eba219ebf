import { type AddressInfo, createServer as createPlainServer, type Server, type Socket } from "node:net";
import { createServer as createTlsServer, type Server as TlsServer, type TLSSocket } from "node:tls";
import { ConcordError } from "../../common/errors.ts";
import { listenError } from "../../common/listen-error.ts";
import { tlsFailure } from "../../common/certificates/tls-failure.ts";
import type { ListenAddress } from "../config/values.ts";
import type { Logger } from "../../common/observability/log.ts";
import type { TlsSource } from "../security/tls.ts";
import { bindFailure, bindHost } from "../transport/tcp/address.ts";
import { cameThroughFile, connectionInfo, inspectConnection } from "./connection.ts";
import { connectionStateOf, OpenConnections } from "./open-connections.ts";
import { RejectionLog, rejectConnection } from "./rejected-connections.ts";
import { removeStaleSocket } from "../transport/tcp/socket-file.ts";
import { until } from "./until.ts";

export interface PortOptions {
  readonly address: ListenAddress;
  /** Also accepts plaintext on a TLS address. @default false */
  readonly plainToo?: boolean;
  /** Required when the address is secure. */
  readonly tls: TlsSource | undefined;
  /** Whether clients must, or may, present a certificate from the trusted CA. */
  readonly certificates: "required" | "optional" | "none";
  /** Whether the certificate requirement is currently waived. @default never */
  readonly waivesCertificates?: () => boolean;
  readonly maxConnections: number;
  /** Determines which connections are evicted at `maxConnections`. */
  readonly isAuthOn: () => boolean;
  readonly logger: Logger;
  /** Handles HTTP/2 connections. */
  readonly http2: (socket: Socket) => void;
  /** Handles HTTP/1.1 connections. */
  readonly http1: (socket: Socket) => void;
}

/** Longer than the wait for the first bytes, because Node.js also counts a pause of the machine. */
const TLS_TIMEOUT_MS = 15_000;
/** Time limit for a connection's first bytes. */
const HANDSHAKE_TIMEOUT_MS = 10_000;
const HANDSHAKE_STEP_MS = 1_000;
/** Start of the HTTP/2 preface (RFC 9113, section 3.4). Three bytes distinguish it from the HTTP/1.1 methods. */
const PREFACE = Buffer.from("PRI");
/** First byte of every TLS connection: the handshake record type (RFC 8446, section 5.1). */
const TLS_HANDSHAKE = 0x16;

/**
 * One listener for all client protocols. With TLS the protocol comes from ALPN, without TLS from the first bytes. `h2`
 * is preferred, because proxies offer both protocols and then send gRPC.
 */
export class Port {
  readonly #options: PortOptions;
  readonly #server: Server;
  readonly #connections = new OpenConnections();
  /** Accepted connections whose protocol is not known yet. */
  readonly #undecided = new Set<Socket>();
  /** This server never listens. It gets its connections from `#server`. */
  readonly #secure: TlsServer | undefined;
  readonly #rejections: RejectionLog;
  readonly #detach: () => void = () => undefined;
  #maxConnections: number;

  constructor(options: PortOptions) {
    this.#options = options;
    const { address, logger } = options;
    this.#rejections = new RejectionLog(logger, urlOf(address, address.port));
    // A client that half-closes early still expects its response.
    this.#server = createPlainServer({ allowHalfOpen: true, noDelay: true }, (socket) => this.#admit(socket));
    if (address.secure) {
      const tls = requireTls(options.tls);
      this.#secure = createTlsServer({
        ...tls.material(),
        ALPNProtocols: ["h2", "http/1.1"],
        requestCert: options.certificates !== "none",
        // `#acceptSecure` verifies the certificate instead, so that it can tell a rejected client why.
        rejectUnauthorized: false,
        handshakeTimeout: TLS_TIMEOUT_MS,
      });
      this.#detach = tls.attach(this.#secure);
      this.#secure.on("secureConnection", (socket) => this.#acceptSecure(socket, tls));
      this.#secure.on("tlsClientError", (error: Error & { readonly code?: string }, socket) => {
        // Clients that do not trust this member simply disconnect, as do load balancer probes.
        const reason = tlsFailure(error, "the client certificate") ?? error.message;
        if (error.code === "ECONNRESET")
          logger.debug("TLS handshake failed", { event: "connection.handshake_failed", reason });
        else this.#rejections.record(socket, reason);
        socket.destroy();
      });
    }
    this.#maxConnections = options.maxConnections;
  }

  /** @returns The listening URL, with the assigned port in place of port 0. */
  async listen(): Promise<string> {
    const { address } = this.#options;
    const { path } = address;
    if (path !== undefined) await removeStaleSocket(path);
    await new Promise<void>((resolve, reject) => {
      const fail = (cause: Error): void => {
        reject(
          listenError(`Cannot listen on ${path ?? `${address.host}:${address.port}`}: ${bindFailure(cause)}`, cause),
        );
      };
      this.#server.once("error", fail);
      this.#server.listen(path === undefined ? { host: bindHost(address.host), port: address.port } : { path }, () => {
        this.#server.off("error", fail);
        this.#server.on("error", (error) => {
          this.#options.logger.error("Listener failed", { event: "connection.listener_failed", reason: error.message });
        });
        resolve();
      });
    });
    return urlOf(address, path === undefined ? (this.#server.address() as AddressInfo).port : 0);
  }

  /** Applies to new connections only. */
  set maxConnections(count: number) {
    this.#maxConnections = count;
  }

  get connectionCount(): number {
    return this.#connections.size;
  }

  /** Stops accepting connections. Open ones remain until `destroyConnections`. */
  stopListening(): void {
    this.#detach();
    if (this.#server.listening) this.#server.close();
  }

  /**
   * Resolves when all accepted connections have been handed to their protocol's server, or after `maxMs`. A connection
   * handed over after that server has closed would never be notified.
   */
  async decided(maxMs: number): Promise<void> {
    await until(() => this.#undecided.size === 0, maxMs);
  }

  /**
   * Destroys the remaining connections after giving clients `lingerMs` to close them. Destroying a connection with
   * unread data resets it, which leaves the client with an unknown outcome.
   */
  async destroyConnections(lingerMs: number): Promise<void> {
    await until(() => this.#connections.size === 0, lingerMs);
    this.#connections.closeAll();
  }

  #admit(socket: Socket): void {
    // The connection's next owner adds its own handlers; a reset must not crash the process before or after that.
    socket.on("error", () => undefined);
    if (this.#connections.size >= this.#maxConnections && !this.#makeSpace()) {
      this.#rejections.record(socket, "too many connections");
      socket.destroy();
      return;
    }
    if (this.#options.address.path !== undefined) cameThroughFile(socket);
    this.#connections.add(socket);
    this.#accept(socket);
  }

  /** @returns Whether a connection was evicted. */
  #makeSpace(): boolean {
    const unauthenticated = this.#connections.oldestUnauthenticated(this.#options.isAuthOn());
    if (unauthenticated === undefined) return false;
    this.#rejections.record(
      unauthenticated,
      "too many connections: this unauthenticated connection was closed to admit a new one",
    );
    this.#connections.destroy(unauthenticated);
    return true;
  }

  #acceptSecure(socket: TLSSocket, tls: TlsSource): void {
    socket.on("error", () => undefined);
    socket.setNoDelay(true);
    const { certificates, waivesCertificates } = this.#options;
    const { rejectionReason, ignored } = inspectConnection(
      socket,
      certificates,
      (certificate) => {
        tls.closeWhenRevoked(socket, certificate);
        return tls.checkClient(certificate);
      },
      waivesCertificates?.(),
    );
    const reason = rejectionReason ?? ignored;
    if (reason !== undefined) this.#rejections.record(socket, reason);
    connectionStateOf(socket).isVerified = connectionInfo(socket).certificate !== undefined;
    if (rejectionReason !== undefined)
      rejectConnection(socket, new ConcordError("CONCORD_UNAUTHENTICATED", rejectionReason));
    else if (socket.alpnProtocol === "h2") this.#options.http2(socket);
    else this.#options.http1(socket);
  }

  /** Detects a connection's protocol from its first bytes. */
  #accept(socket: Socket): void {
    this.#undecided.add(socket);
    // Counted in steps, so that a pause of the machine uses up only one.
    let leftMs = HANDSHAKE_TIMEOUT_MS;
    const giveUp = setInterval(() => {
      leftMs -= HANDSHAKE_STEP_MS;
      if (leftMs <= 0) socket.destroy();
    }, HANDSHAKE_STEP_MS);
    giveUp.unref();
    let head = Buffer.alloc(0);
    const inspect = (): void => {
      const chunk = socket.read(socket.readableLength) as Buffer | null;
      if (chunk === null) return;
      head = Buffer.concat([head, chunk]);
      const length = Math.min(head.length, PREFACE.length);
      const mayBePreface = head.subarray(0, length).equals(PREFACE.subarray(0, length));
      if (mayBePreface && length < PREFACE.length) return;
      stop();
      socket.unshift(head);
      this.#handOver(socket, head[0] === TLS_HANDSHAKE, mayBePreface);
    };
    const abandon = (): void => {
      stop();
      socket.destroy();
    };
    const stop = (): void => {
      this.#undecided.delete(socket);
      clearInterval(giveUp);
      socket.off("readable", inspect).off("end", abandon).off("close", stop);
    };
    socket.on("readable", inspect).once("end", abandon).once("close", stop);
  }

  #handOver(socket: Socket, speaksTls: boolean, isPreface: boolean): void {
    const { http1, http2 } = this.#options;
    if (this.#secure !== undefined) {
      if (speaksTls) {
        socket.allowHalfOpen = false;
        this.#secure.emit("connection", socket);
        return;
      }
      if (this.#options.plainToo === true) {
        (isPreface ? http2 : http1)(socket);
        return;
      }
      const reason = "the client sent plain text to a TLS address: use https";
      this.#rejections.record(socket, reason);
      rejectConnection(socket, new ConcordError("CONCORD_INVALID_ARGUMENT", reason));
      return;
    }
    if (speaksTls) this.#rejections.record(socket, "the client started TLS on a plain-text address: use http");
    (isPreface ? http2 : http1)(socket);
  }
}

function urlOf({ secure, host, path }: ListenAddress, port: number): string {
  if (path !== undefined) return `${secure ? "unixs" : "unix"}://${path}`;
  return `${secure ? "https" : "http"}://${host.includes(":") ? `[${host}]` : host}:${port}`;
}

function requireTls(tls: TlsSource | undefined): TlsSource {
  if (tls !== undefined) return tls;
  throw new ConcordError(
    "CONCORD_CONFIGURATION_INVALID",
    "An https address requires a certificate; set --cert-file and --key-file",
  );
}
