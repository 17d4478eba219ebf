import type { Socket } from "node:net";
import { ignore } from "../../../common/concurrency.ts";
import { type Fields, ProtocolError, type ResponseListener, ResponseParser } from "./response-parser.ts";

// Keeps HTTP/1.1 connections between requests: see adr/0033. A request is never repeated here, because the server may
// have acted on it.

/** How long an idle connection is kept. The margin is subtracted from the timeout that a server announces. */
const IDLE_MS = { unannounced: 4000, margin: 2000, max: 600_000 } as const;
const SWEEP_MS = 1000;

/** A body that is streamed. Its content must have exactly this size. */
export interface Upload {
  readonly bytes: number;
  readonly content: AsyncIterable<Uint8Array>;
}

export type Body = string | Uint8Array | Upload;

/** Gets one response, which ends with either `onEnd` or `onError`. */
export interface Receiver extends ResponseListener {
  onEnd(): void;
  /** @param cause - undefined if the connection was closed */
  onError(cause: unknown): void;
}

export class Pool {
  readonly #open: (origin: URL) => Promise<Socket>;
  readonly #sockets = new Set<Socket>();
  /** The idle connections of each origin. The newest one is used first, so that spare ones expire. */
  readonly #idle = new Map<string, Connection[]>();
  #sweep: NodeJS.Timeout | undefined;
  #isClosed = false;

  constructor(open: (origin: URL) => Promise<Socket>) {
    this.#open = open;
  }

  /** Takes an idle connection, if there is one. */
  take(origin: string): Connection | undefined {
    const idle = this.#idle.get(origin);
    for (;;) {
      const connection = idle?.pop();
      if (connection === undefined || connection.checkUsable()) return connection;
    }
  }

  async connect(origin: string): Promise<Connection> {
    const socket = await this.#open(new URL(origin));
    this.#sockets.add(socket.once("close", () => this.#sockets.delete(socket)));
    // A running call keeps the process alive with its timer, and an idle connection must not.
    socket.unref();
    if (this.#isClosed) socket.destroy();
    const connection = new Connection(socket, () => this.#keep(origin, connection));
    return connection;
  }

  /** Closes all connections, which fails their requests. */
  close(): void {
    this.#isClosed = true;
    clearTimeout(this.#sweep);
    for (const socket of this.#sockets) socket.destroy();
  }

  #keep(origin: string, connection: Connection): void {
    const idle = this.#idle.get(origin);
    if (idle === undefined) this.#idle.set(origin, [connection]);
    else idle.push(connection);
    this.#sweep ??= setTimeout(() => this.#closeExpired(), SWEEP_MS).unref();
  }

  #closeExpired(): void {
    for (const [origin, idle] of this.#idle) {
      const usable = idle.filter((connection) => connection.checkUsable());
      if (usable.length > 0) this.#idle.set(origin, usable);
      else this.#idle.delete(origin);
    }
    this.#sweep = this.#idle.size > 0 ? this.#sweep?.refresh() : undefined;
  }
}

/** A connection that carries one request at a time. It returns to its pool after a complete exchange. */
export class Connection {
  readonly socket: Socket;
  readonly #onIdle: () => void;
  #running: { readonly receiver: Receiver; readonly parser: ResponseParser; readonly asksToKeep: boolean } | undefined;
  #unsentBytes = 0;
  #expiresMs = 0;
  #resumeUpload: () => void = ignore;

  constructor(socket: Socket, onIdle: () => void) {
    this.socket = socket;
    this.#onIdle = onIdle;
    socket
      .on("data", (bytes: Buffer) => this.#onData(bytes))
      .on("drain", () => this.#resumeUpload())
      .on("end", () => this.#onServerClosed())
      .on("error", (error: NodeJS.ErrnoException) =>
        error.code === "ECONNRESET" ? this.#onServerClosed(error) : this.close(error),
      )
      .on("close", () => this.close());
  }

  /** Returns whether an idle connection can take a request, and closes it if it has expired. */
  checkUsable(): boolean {
    if (performance.now() >= this.#expiresMs) this.close();
    return !this.socket.destroyed;
  }

  send(head: string, body: Body, receiver: Receiver): void {
    const parser = new ResponseParser(receiver, head.startsWith("HEAD "));
    this.#running = { receiver, parser, asksToKeep: head.includes("\nconnection: keep-alive\r") };
    if (this.socket.destroyed) this.close();
    else if (typeof body !== "string" && "content" in body)
      this.#upload(head, body).catch((error: unknown) => this.close(error));
    // A head in ASCII can be encoded together with the body.
    else if (typeof body === "string" && Buffer.byteLength(head) === head.length) this.socket.write(head + body);
    else this.socket.write(Buffer.concat([Buffer.from(head, "latin1"), Buffer.from(body)]));
  }

  close(cause?: unknown): void {
    this.socket.destroy();
    this.#resumeUpload();
    this.#detach()?.onError(cause);
  }

  async #upload(head: string, { bytes, content }: Upload): Promise<void> {
    const { socket } = this;
    let left = (this.#unsentBytes = bytes);
    socket.write(head, "latin1");
    for await (const chunk of content) {
      if (socket.destroyed || (left -= chunk.length) < 0) break;
      this.#unsentBytes = left;
      if (!socket.write(chunk)) await new Promise<void>((resume) => (this.#resumeUpload = resume));
    }
    if (left !== 0) this.close();
  }

  #onData(bytes: Buffer): void {
    const parser = this.#running?.parser;
    try {
      // Bytes that no request has asked for must not become the response to the next one.
      if (parser === undefined) this.close();
      else parser.push(bytes);
    } catch (error) {
      if (!(error instanceof ProtocolError)) throw error;
      this.close(error);
    }
    if (parser?.isComplete !== true) return;
    const isPersistent = parser.isPersistent && this.#running?.asksToKeep === true;
    this.#detach()?.onEnd();
    // A server that has responded early may not read the rest of the request.
    if (!isPersistent || this.#unsentBytes + this.socket.writableLength > 0) this.close();
    else {
      this.#expiresMs = performance.now() + idleMsOf(parser.headers);
      this.socket.resume();
      this.#onIdle();
    }
  }

  #onServerClosed(cause?: Error): void {
    // A reset discards the bytes that a paused socket still holds.
    if (this.#running?.parser.endsAtClose === true && this.socket.readableLength === 0) this.#detach()?.onEnd();
    this.close(cause);
  }

  #detach(): Receiver | undefined {
    const receiver = this.#running?.receiver;
    this.#running = undefined;
    return receiver;
  }
}

function idleMsOf({ "keep-alive": announced }: Fields): number {
  const seconds = announced === undefined ? undefined : /timeout=(\d+)/i.exec(announced)?.[1];
  return seconds === undefined ? IDLE_MS.unannounced : Math.min(IDLE_MS.max, 1000 * Number(seconds) - IDLE_MS.margin);
}
