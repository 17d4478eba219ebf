import type { Socket } from "node:net";
import { type CallResult, type Credentials, openSocket } from "./grpc-connection.ts";

const HEAD_END = "\r\n\r\n";
const CONTENT_LENGTH = /\r\ncontent-length: *(\d+)/i;
const LAST_CHUNK = /\r\n0\r\n(?:.+\r\n)*\r\n$/;

/** An HTTP/1.1 connection with one request at a time. Node's client would use more CPU time than the servers. */
export class HttpConnection {
  readonly #socket: Socket;
  readonly #headers: string;
  #received = "";
  #done: ((result: CallResult) => void) | undefined;

  private constructor(socket: Socket, headers: string) {
    this.#socket = socket;
    this.#headers = headers;
    socket.on("data", (chunk: Buffer) => this.#receive(chunk.toString("latin1")));
    socket.on("error", () => undefined);
    socket.on("close", () => this.#finish({ ok: false, bytes: 0 }));
  }

  static async open(host: string, credentials: Credentials = {}): Promise<HttpConnection> {
    return new HttpConnection(await openSocket(host, credentials, "http/1.1"), ` HTTP/1.1\r\nHost: ${host}\r\n`);
  }

  /** @param line - the method and the path, such as `GET /health`. */
  call(line: string, body: string | undefined, done: (result: CallResult) => void): void {
    if (this.#done !== undefined) throw new Error("HTTP/1.1 needs one connection for each request in flight");
    this.#done = done;
    const rest = body === undefined ? "\r\n" : `Content-Length: ${body.length}\r\n\r\n${body}`;
    if (this.#socket.destroyed) this.#finish({ ok: false, bytes: 0 });
    else this.#socket.write(line + this.#headers + rest, "latin1");
  }

  close(): void {
    this.#socket.destroy();
  }

  #receive(text: string): void {
    const response = (this.#received += text);
    const headEnd = response.indexOf(HEAD_END);
    if (headEnd < 0) return;
    const bytes = response.length - headEnd - HEAD_END.length;
    const length = CONTENT_LENGTH.exec(response.slice(0, headEnd))?.[1];
    if (length === undefined ? LAST_CHUNK.test(response) : bytes >= Number(length))
      this.#finish({ ok: response.startsWith("HTTP/1.1 2"), bytes });
  }

  #finish(result: CallResult): void {
    const done = this.#done;
    this.#done = undefined;
    this.#received = "";
    done?.(result);
  }
}
