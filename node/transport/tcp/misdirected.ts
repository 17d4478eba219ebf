import type { Socket } from "node:net";

/** The first bytes of HTTP/1.1 and HTTP/2: a method and a space. */
const HTTP = /^(GET|HEAD|POST|PUT|DELETE|PATCH|OPTIONS|CONNECT|PRI) /;
const TLS_HANDSHAKE = 0x16;
/** Time for the client to read the response. */
const LINGER_MS = 1_000;

/** Detects an HTTP or TLS client from a connection's first bytes. */
export function foreignProtocolOf(first: Buffer): "http" | "tls" | undefined {
  if (first[0] === TLS_HANDSHAKE) return "tls";
  return HTTP.test(first.subarray(0, 16).toString("latin1")) ? "http" : undefined;
}

/** Tells a client that it has the wrong address. Simply closing the connection would hide the cause from its user. */
export function respondToForeignClient(socket: Socket, detail: string): void {
  const body = JSON.stringify({ title: "connection refused", status: 421, code: "CONCORD_INVALID_ARGUMENT", detail });
  socket.end(
    "HTTP/1.1 421 Misdirected Request\r\nContent-Type: application/problem+json\r\n" +
      `Content-Length: ${Buffer.byteLength(body)}\r\nConnection: close\r\n\r\n${body}`,
  );
  socket.resume();
  const timer = setTimeout(() => socket.destroy(), LINGER_MS);
  socket.once("close", () => clearTimeout(timer));
}
