import type { IncomingHttpHeaders } from "node:http";
import type { Socket } from "node:net";
import { Readable } from "node:stream";
import type { HttpRequest } from "./messages.ts";

export type RequestHead = Pick<HttpRequest, "method" | "url" | "headers" | "rawHeaders" | "socket">;

/** The source of a body. Pausing it applies backpressure to the client. */
interface BodySource {
  pause(): void;
  resume(): void;
}

/** A request whose body is relayed from an HTTP/2 stream or a WebSocket. */
export class RelayedRequest extends Readable implements HttpRequest {
  readonly method: string | undefined;
  readonly url: string | undefined;
  readonly headers: IncomingHttpHeaders;
  readonly rawHeaders: string[];
  readonly socket: Socket;
  readonly #source: BodySource;
  #complete = false;

  constructor(head: RequestHead, source: BodySource) {
    super();
    this.method = head.method;
    this.url = head.url;
    this.headers = head.headers;
    this.rawHeaders = head.rawHeaders;
    this.socket = head.socket;
    this.#source = source;
    // A client may leave while nobody reads its body.
    this.on("error", () => undefined);
  }

  get complete(): boolean {
    return this.#complete;
  }

  /** Adds to the body. Bytes that nobody will read are dropped. */
  receive(bytes: Buffer): void {
    if (!this.destroyed && !this.#complete && !this.push(bytes)) this.#source.pause();
  }

  endBody(): void {
    if (this.#complete) return;
    this.#complete = true;
    this.push(null);
  }

  /** Fails any reader of the body, so that a truncated body never looks complete. */
  abort(): void {
    if (!this.destroyed) this.destroy(ABORTED);
  }

  override _read(): void {
    this.#source.resume();
  }

  override _destroy(error: Error | null, done: (error: Error | null) => void): void {
    this.#source.resume();
    done(error);
  }
}

/** One error serves all requests: most end with their body unread, and a stack trace would cost more than they do. */
const ABORTED = new Error("The request ended before its body was read");
