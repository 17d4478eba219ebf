import { subscribe } from "node:diagnostics_channel";
import type { Socket } from "node:net";

// Undici rejects some responses that real servers send, and the queue would then repeat a call that has succeeded. This
// file rewrites the head and the lines of the chunks into their usual form before undici parses them.

const STATUS_LINE = /^HTTP\/\d\.\d ([1-9]\d\d)[ \r\n]/;
const STATUS_LINE_LENGTH = "HTTP/1.1 200 ".length;
const LENGTH_FIELD = /\r\ncontent-length:([^\r\n]*)/gi;
/** Matches a head whose last transfer coding is `chunked`. */
const CHUNKED = /\r\ntransfer-encoding:(?:.*,)?[ \t]*chunked(?=\r\n)(?![^]*?\ntransfer-encoding:)/i;
const SIZE_LINE = /^0*([\da-f]{1,13})[ \t]*(?:;.*)?\r\n$/i;
const TOO_LONG = "its headers are too long";
const NOTHING = Buffer.alloc(0);

/** A response that breaks the rules of HTTP. The error never quotes it, because it can contain secrets. */
export class ProtocolError extends Error {}

const ON_REQUEST = new WeakMap<Socket, (method: string) => void>();
subscribe("undici:client:sendHeaders", (message) => {
  const { socket, request } = message as { socket: Socket; request: { method: string } };
  ON_REQUEST.get(socket)?.(request.method);
});

/** Normalizes each response before it enters the socket's buffer, so a full buffer still stops the socket. */
export function normalizeResponses(socket: Socket, maxBytes: number): Socket {
  let response: Normalizer | undefined;
  let isDownload = false;
  ON_REQUEST.set(socket, (method) => ([response, isDownload] = [new Normalizer(maxBytes), method === "GET"]));
  // Undici takes a reset for the end of a body that has no length. Unlike a send, a download can safely be repeated.
  socket.on("error", (error: NodeJS.ErrnoException) => {
    if (isDownload && error.code === "ECONNRESET") error.code = "UND_ERR_SOCKET";
  });
  const push = socket.push.bind(socket);
  socket.push = (bytes: Buffer | null): boolean => {
    try {
      return push(bytes === null || response === undefined ? bytes : response.rewrite(bytes));
    } catch (error) {
      socket.destroy(error as Error);
      return false;
    }
  };
  return socket;
}

/** Rewrites one response. Undici still checks the result, and decides where the response ends. */
class Normalizer {
  readonly #maxBytes: number;
  /** The part that comes next. The rest is passed on unchanged. */
  #expecting: "head" | "size" | "trailer" | "rest" = "head";
  /** The bytes so far, until the final head is complete. */
  #held: Buffer = NOTHING;
  /** Where the next head starts in `#held`. */
  #start = 0;
  /** The bytes that are left of a chunk's data and its line break. */
  #chunkBytes = 0;
  /** The start of a line whose end has not arrived. */
  #line = "";
  /** The size of the lines since the last chunk. */
  #lineBytes = 0;

  /** @param maxBytes - the limit for the heads, for the line that starts a chunk, and for the trailers */
  constructor(maxBytes: number) {
    this.#maxBytes = maxBytes;
  }

  /**
   * Takes the next bytes, and returns those that are ready.
   *
   * @throws ProtocolError
   */
  rewrite(bytes: Buffer): Buffer {
    if (this.#expecting !== "head") return this.#rewriteBody(bytes);
    const held = (this.#held = this.#held.length === 0 ? bytes : Buffer.concat([this.#held, bytes]));
    const head = this.#finalHead();
    if (head === undefined) return NOTHING;
    const usual = normalized(head);
    this.#held = NOTHING;
    this.#expecting = CHUNKED.test(usual) ? "size" : "rest";
    if (usual === head && this.#expecting === "rest") return held.subarray(this.#start);
    const body = this.#rewriteBody(held.subarray(this.#start + head.length + 2));
    return Buffer.concat([Buffer.from(`${usual}\r\n`, "latin1"), body]);
  }

  /** Skips informational responses, and returns the lines of the head. Returns undefined if more bytes are needed. */
  #finalHead(): string | undefined {
    for (const bytes = this.#held; ;) {
      // Some servers send stray line breaks between responses.
      while ((bytes[this.#start] ?? Infinity) <= 0x20) this.#start += 1;
      const end = bytes.indexOf("\r\n\r\n", this.#start);
      if ((end < 0 ? bytes.length : end) > this.#maxBytes) throw new ProtocolError(TOO_LONG);
      const head = bytes.toString("latin1", this.#start, end < 0 ? bytes.length : end + 2);
      if (end < 0 && head.length < STATUS_LINE_LENGTH && !head.includes("\n")) return undefined;
      const status = STATUS_LINE.exec(head)?.[1];
      if (status === undefined) throw new ProtocolError("it has no status line");
      if (status === "101") throw new ProtocolError("it switches to another protocol");
      if (end < 0 && head.includes("\n\n")) throw new ProtocolError("it has an invalid line break");
      if (end < 0) return undefined;
      if (!status.startsWith("1")) return head;
      this.#start = end + 4;
    }
  }

  #rewriteBody(bytes: Buffer): Buffer {
    if (this.#expecting === "rest") return bytes;
    const parts: Buffer[] = [];
    for (let at = 0, end: number; at < bytes.length; at = end)
      if (this.#chunkBytes > 0) {
        end = Math.min(bytes.length, at + this.#chunkBytes);
        this.#chunkBytes -= end - at;
        this.#lineBytes = 0;
        parts.push(bytes.subarray(at, end));
      } else {
        end = bytes.indexOf(0x0a, at) + 1 || bytes.length;
        if ((this.#lineBytes += end - at) > this.#maxBytes) throw new ProtocolError(TOO_LONG);
        this.#line += bytes.toString("latin1", at, end);
        if (bytes[end - 1] !== 0x0a) break;
        parts.push(Buffer.from(this.#rewriteLine(this.#line), "latin1"));
        this.#line = "";
      }
    return (parts.length === 1 ? parts[0] : undefined) ?? Buffer.concat(parts);
  }

  /** Removes the padding and the extensions of a chunk's size, and the trailers. */
  #rewriteLine(line: string): string {
    if (this.#expecting === "trailer" && /^.+\r\n$/.test(line)) return "";
    const digits = this.#expecting === "size" ? SIZE_LINE.exec(line)?.[1] : undefined;
    if (digits === undefined) {
      // The line either ends the response, or undici rejects it.
      this.#expecting = "rest";
      this.#chunkBytes = Infinity;
      return line;
    }
    if (digits === "0") this.#expecting = "trailer";
    else this.#chunkBytes = Number.parseInt(digits, 16) + 2;
    return `${digits}\r\n`;
  }
}

/** Removes folding, control characters, trailing blanks, an empty transfer coding and repetitions of one length. */
function normalized(given: string): string {
  const head = given
    .replace(/^HTTP\/(?!1\.1)\d\.\d/, "HTTP/1.0")
    .replace(/\r\n[ \t]+|[^\t\r\n -~\x80-\xff]/g, " ")
    .replace(/(?<![ \t])[ \t]+\r\n/g, "\r\n")
    .replace(/\r\ntransfer-encoding:(?=\r\n)/gi, "");
  const fields = head.match(LENGTH_FIELD);
  if (fields === null || (fields.length === 1 && !fields[0].includes(","))) return head;
  const lengths = new Set(fields.flatMap((field) => field.split(/[:,]/).slice(1)).map((value) => value.trim()));
  if (lengths.size > 1) throw new ProtocolError("its length is ambiguous");
  return `${head.replace(LENGTH_FIELD, "")}content-length: ${[...lengths].join()}\r\n`;
}
