import { subscribe } from "node:diagnostics_channel";
import type { Socket } from "node:net";

// Undici rejects some response heads that RFC 9110 and RFC 9112 tell a client to accept, and the queue would then repeat
// a call that has succeeded. This file rewrites such a head into its usual form before undici parses it.

const STATUS_LINE = /^HTTP\/\d\.\d ([1-9]\d\d)[ \r\n]/;
const STATUS_LINE_LENGTH = "HTTP/1.1 200 ".length;
const LENGTH_FIELD = /\r\ncontent-length:([^\r\n]*)/gi;

/** A response that breaks the rules of HTTP. The error never quotes it, because it can contain secrets. */
export class ProtocolError extends Error {}

const ON_REQUEST = new WeakMap<Socket, () => void>();
subscribe("undici:client:sendHeaders", (message) => ON_REQUEST.get((message as { socket: Socket }).socket)?.());

/** Normalizes the head of each response on a socket. It must be called before undici listens to the socket. */
export function normalizeHeads(socket: Socket, maxBytes: number): Socket {
  /** The bytes since the last request, until its final head is complete. */
  let held: Buffer | undefined;
  /** Where the next head starts in `held`. */
  let start = 0;
  const nothing = Buffer.alloc(0);
  ON_REQUEST.set(socket, () => ([held, start] = [nothing, 0]));

  /** Returns the bytes for undici, or undefined if more are needed. */
  const released = (bytes: Buffer): Buffer | undefined => {
    for (;;) {
      // Some servers send stray line breaks between responses.
      while ((bytes[start] ?? Infinity) <= 0x20) start += 1;
      const end = bytes.indexOf("\r\n\r\n", start);
      if ((end < 0 ? bytes.length : end) > maxBytes) throw new ProtocolError("its headers are too long");
      const head = bytes.toString("latin1", start, end < 0 ? bytes.length : end + 2);
      if (end < 0 && head.length < STATUS_LINE_LENGTH && !head.includes("\n")) return undefined;
      const status = STATUS_LINE.exec(head)?.[1];
      if (status === undefined) throw new ProtocolError("it has no status line");
      if (status === "101") throw new ProtocolError("it switches to another protocol");
      if (end < 0 && head.includes("\n\n")) throw new ProtocolError("it has an invalid line break");
      if (end < 0) return undefined;
      if (status.startsWith("1")) start = end + 4;
      else {
        const usual = normalized(head);
        if (usual === head) return bytes.subarray(start);
        return Buffer.concat([Buffer.from(usual, "latin1"), bytes.subarray(end + 2)]);
      }
    }
  };

  return socket.on("readable", () => {
    try {
      while (held !== undefined) {
        const chunk = socket.read() as Buffer | null;
        if (chunk === null) return;
        held = held.length === 0 ? chunk : Buffer.concat([held, chunk]);
        const bytes = released(held);
        if (bytes === undefined) continue;
        held = undefined;
        socket.unshift(bytes);
      }
    } catch (error) {
      socket.destroy(error as Error);
    }
  });
}

/** Removes folding, control characters, trailing blanks, an empty transfer coding and repetitions of one length. */
function normalized(given: string): string {
  const head = given
    .replace(/^HTTP\/1\.[2-9]/, "HTTP/1.1")
    .replace(/\r\n[ \t]+|[^\t\r\n -~\x80-\xff]/g, " ")
    .replace(/(?<![ \t])[ \t]+\r\n/g, "\r\n")
    .replace(/\r\ntransfer-encoding:(?=\r\n)/gi, "");
  const fields = head.match(LENGTH_FIELD);
  if (fields === null || (fields.length === 1 && !fields[0].includes(","))) return head;
  const lengths = new Set(fields.flatMap((field) => field.split(/[:,]/).slice(1)).map((value) => value.trim()));
  if (lengths.size > 1) throw new ProtocolError("its length is ambiguous");
  return `${head.replace(LENGTH_FIELD, "")}content-length: ${[...lengths].join()}\r\n`;
}
