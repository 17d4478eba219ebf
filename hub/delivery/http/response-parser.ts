import { maxHeaderSize } from "node:http";

// Parses one HTTP/1.1 response (RFC 9112). A response whose length is ambiguous is rejected, so that its bytes can never
// be taken for the response to another request.

/** The limit for a head, for the trailers, and for the line that starts a chunk. */
export const HEAD_BYTES = 4 * maxHeaderSize;
const STATUS_LINE = /^HTTP\/(\d\.\d) ([1-9]\d\d)(?: |$)/;
const CHUNK_SIZE = /^0*([\da-f]{1,13})[ \t]*(?:;|$)/i;
export const FIELD_NAME = /^[\w!#$%&'*+.^`|~-]+$/;
/** Lines are decoded in pieces of this size, which holds most heads. */
const PIECE_BYTES = 1024;

/** The names are in lower case, and repeated fields are joined with commas. */
export type Fields = Record<string, string | undefined>;

export interface ResponseListener {
  onHead(status: number, headers: Fields): void;
  onBody(chunk: Buffer): void;
}

/** A message that breaks the rules of HTTP. The error never quotes it, because it can contain secrets. */
export class ProtocolError extends Error {}

type Expecting = "status" | "field" | "body" | "rest" | "size" | "chunk" | "chunk end" | "trailer" | "nothing";

export class ResponseParser {
  headers: Fields = {};
  /** Whether the connection can carry another request once the response is complete. */
  isPersistent = false;
  readonly #listener: ResponseListener;
  readonly #isForHead: boolean;
  #expecting: Expecting = "status";
  #status = 0;
  #lastName: string | undefined;
  /** The start of a line whose end has not arrived. */
  #partial = "";
  /** The size of the lines since the last byte of content. */
  #lineBytes = 0;
  /** The bytes that are left of the body or the chunk. */
  #remaining = 0;

  /** @param isForHead - whether the request had the method HEAD */
  constructor(listener: ResponseListener, isForHead = false) {
    this.#isForHead = isForHead;
    this.#listener = listener;
  }

  get isComplete(): boolean {
    return this.#expecting === "nothing";
  }

  /** Whether the body has no stated length, so that it ends with the connection. */
  get endsAtClose(): boolean {
    return this.#expecting === "rest";
  }

  /** @throws ProtocolError */
  push(bytes: Buffer): void {
    let at = 0;
    while (at < bytes.length && !this.isComplete)
      at = this.#remaining > 0 ? this.#readContent(bytes, at) : this.#readLines(bytes, at);
    if (at < bytes.length) this.isPersistent = false;
  }

  #readContent(bytes: Buffer, from: number): number {
    const end = Math.min(bytes.length, from + this.#remaining);
    this.#remaining -= end - from;
    this.#lineBytes = 0;
    if (this.#remaining === 0) this.#expecting = this.#expecting === "chunk" ? "chunk end" : "nothing";
    this.#listener.onBody(bytes.subarray(from, end));
    return end;
  }

  #readLines(bytes: Buffer, from: number): number {
    const piece = bytes.toString("latin1", from, from + PIECE_BYTES);
    let at = 0;
    while (at < piece.length && this.#remaining === 0 && !this.isComplete) {
      const lineEnd = piece.indexOf("\n", at) + 1;
      const end = lineEnd === 0 ? piece.length : lineEnd;
      if ((this.#lineBytes += end - at) > HEAD_BYTES) throw new ProtocolError("its headers are too long");
      const line = this.#partial + piece.slice(at, end);
      this.#partial = lineEnd === 0 ? line : "";
      at = end;
      if (lineEnd > 0) this.#onLine(line);
    }
    return from + at;
  }

  #onLine(given: string): void {
    const expecting = this.#expecting;
    // Some servers send stray line breaks between responses.
    const whole = expecting === "status" ? given.trimStart() : given;
    if (whole === "") return;
    const line = whole.slice(0, -2);
    if (!whole.endsWith("\r\n") || line.includes("\r")) throw new ProtocolError("it has an invalid line break");
    if (expecting === "size") this.#onChunkSize(line);
    else if (line === "") {
      if (expecting === "field") this.#onHeadEnd();
      else this.#expecting = expecting === "trailer" ? "nothing" : "size";
    } else if (expecting === "status") this.#onStatus(line);
    else if (expecting === "field") this.#onField(line);
    else if (expecting === "chunk end") throw new ProtocolError("a chunk is longer than its size");
  }

  #onStatus(line: string): void {
    const match = STATUS_LINE.exec(line);
    if (match === null) throw new ProtocolError("it has no status line");
    this.isPersistent = match[1] === "1.1";
    this.#status = Number(match[2]);
    this.#expecting = "field";
  }

  #onField(line: string): void {
    const { headers } = this;
    // An indented line continues the previous field (section 5.2).
    const isFolded = isBlank(line, 0);
    const colon = isFolded ? 0 : line.indexOf(":");
    const name = isFolded ? (this.#lastName ?? "") : line.slice(0, Math.max(0, colon)).toLowerCase();
    if (!FIELD_NAME.test(name)) throw new ProtocolError("a header has an invalid name");
    const value = trimmed(line, colon + 1);
    const earlier = headers[name];
    headers[name] = typeof earlier === "string" ? `${earlier}${isFolded ? " " : ", "}${value}` : value;
    this.#lastName = name;
  }

  /** Determines the length of the body (section 6.3). */
  #onHeadEnd(): void {
    const status = this.#status;
    const { "content-length": length, "transfer-encoding": coding = "", connection } = this.headers;
    if (status === 101) throw new ProtocolError("it switches to another protocol");
    if (status < 200) {
      this.headers = {};
      this.#lastName = undefined;
      this.#expecting = "status";
      return;
    }
    if (connection !== undefined && /\bclose\b/i.test(connection)) this.isPersistent = false;
    if (length !== undefined && (coding !== "" || !/^0*\d{1,15}$/.test(length)))
      throw new ProtocolError("its length is ambiguous");
    if (status === 204 || status === 304 || this.#isForHead) {
      // These have no body, but a server that announces one may still send it.
      if (coding !== "" || Number(length) > 0) this.isPersistent = false;
      this.#expecting = "nothing";
    } else if (length !== undefined) {
      this.#remaining = Number(length);
      this.#expecting = this.#remaining > 0 ? "body" : "nothing";
    } else if (/(?:^|[, \t])chunked$/i.test(coding)) this.#expecting = "size";
    else {
      this.#remaining = Infinity;
      this.#expecting = "rest";
    }
    this.#listener.onHead(status, this.headers);
  }

  #onChunkSize(line: string): void {
    const digits = CHUNK_SIZE.exec(line)?.[1];
    if (digits === undefined) throw new ProtocolError("a chunk has an invalid size");
    this.#remaining = Number.parseInt(digits, 16);
    this.#expecting = this.#remaining > 0 ? "chunk" : "trailer";
  }
}

const isBlank = (line: string, at: number): boolean => line[at] === " " || line[at] === "\t";

/** Removes only spaces and tabs. `trim` would also remove the byte 0xA0, which can be part of a UTF-8 character. */
function trimmed(line: string, from: number): string {
  let start = from;
  let end = line.length;
  while (start < end && isBlank(line, start)) start += 1;
  while (end > start && isBlank(line, end - 1)) end -= 1;
  return line.slice(start, end);
}
