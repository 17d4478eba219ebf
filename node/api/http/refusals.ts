import type { IncomingMessage, ServerResponse } from "node:http";
import type { Duplex } from "node:stream";
import { ConcordError } from "../../contract/errors.ts";
import { refusalText, sendProblem } from "./problem.ts";

/** For a client to read its refusal: a connection that is destroyed while bytes still arrive is reset. */
const LINGER_MS = 1_000;

/**
 * A request that is not HTTP, too slow, or too large for the parser gets one response, and its connection is closed.
 * Responses stay in order: earlier complete requests get theirs first.
 */
export class Refusals {
  /** The response to the latest request of each connection, until it closes. Earlier ones close before it. */
  readonly #last = new WeakMap<Duplex, ServerResponse | undefined>();
  readonly #refused = new WeakSet<Duplex>();

  /** Takes note of a request for as long as it is open. */
  track({ socket }: IncomingMessage, response: ServerResponse): void {
    this.#last.set(socket, response);
    response.on("close", () => {
      if (this.#last.get(socket) === response) this.#last.set(socket, undefined);
    });
  }

  hasOpenRequests(socket: Duplex): boolean {
    return this.#last.get(socket) !== undefined;
  }

  refuse(error: Error & { readonly code?: string }, socket: Duplex): void {
    if (!socket.writable || error.code === "ECONNRESET") {
      socket.destroy();
      return;
    }
    // The parser complains again about every piece that comes behind the first bad one.
    if (this.#refused.has(socket)) return;
    this.#refused.add(socket);
    const refusal = refusalOf(error);
    const last = this.#last.get(socket);
    if (last === undefined) answer(socket, refusal);
    else if (last.req.complete) last.once("close", () => answer(socket, refusal));
    else {
      // It is this request's own body that is broken or late.
      if (!last.headersSent) last.setHeader("connection", "close");
      sendProblem(last, refusal);
    }
  }
}

function refusalOf({ code }: { readonly code?: string }): ConcordError {
  switch (code) {
    case "HPE_HEADER_OVERFLOW":
      return new ConcordError("CONCORD_HEADERS_TOO_LARGE");
    case "ERR_HTTP_REQUEST_TIMEOUT":
      return new ConcordError("CONCORD_REQUEST_TOO_SLOW");
    default:
      return new ConcordError("CONCORD_INVALID_ARGUMENT", "The request is not valid HTTP/1.1");
  }
}

/** Where there is no request to answer. */
function answer(socket: Duplex, refusal: ConcordError): void {
  if (!socket.writable) {
    socket.destroy();
    return;
  }
  socket.write(refusalText(refusal));
  hangUp(socket);
}

/** Ends a connection, also if the client keeps its own half open. */
export function hangUp(socket: Duplex): void {
  const giveUp = setTimeout(() => socket.destroy(), LINGER_MS).unref();
  socket.once("close", () => clearTimeout(giveUp)).end();
}
