import type { Socket } from "node:net";
import { TLSSocket } from "node:tls";
import { type ConcordError, ERROR_TABLE } from "../contract/errors.ts";
import { REFUSED_CONNECTION } from "../client/refusals.ts";
import { PatientTimeout } from "../client/patient-timeout.ts";
import type { Logger } from "../observability/log.ts";
import { isGrpc, statusHeaders } from "./grpc/headers.ts";
import { http2Messages } from "./http/http2-messages.ts";
import { refusalText, sendProblem } from "./http/problem.ts";
import { Connection } from "./http2/connection.ts";

/** For a client to ask something, to read the answer and to go. */
const REFUSAL_MS = 5_000;
const STREAMS_MAX = 8;
const HEADER_BYTES_MAX = 16 * 1024;
/** More than every stream has from the start, so that the difference can be told. */
const WINDOW_BYTES = 128 * 1024;

/**
 * Answers what a client asks with one refusal, in the protocol that it speaks, and ends the connection: a connection that just
 * ends would leave people without the cause. Nothing of what it sends is looked at.
 */
export function refuseConnection(socket: Socket, refusal: ConcordError): void {
  const giveUp = new PatientTimeout(() => socket.destroy(), REFUSAL_MS);
  socket.once("close", () => giveUp.clear());
  if (socket instanceof TLSSocket && socket.alpnProtocol === "h2") {
    const status = statusHeaders({ code: ERROR_TABLE[refusal.code].grpc, details: refusal.message });
    new Connection(socket, {
      streamsMax: STREAMS_MAX,
      headerBytesMax: HEADER_BYTES_MAX,
      streamWindowBytes: WINDOW_BYTES,
      windowBytes: WINDOW_BYTES,
      begin: (stream, headers) => {
        if (isGrpc(headers)) stream.respond(status, true);
        else sendProblem(http2Messages(stream, headers, socket).response, refusal, { title: REFUSED_CONNECTION });
      },
      ended: () => undefined,
    });
    return;
  }
  // Before it has asked, a client would take the answer for that to another request.
  socket.once("data", () => socket.end(refusalText(refusal, REFUSED_CONNECTION)));
}

/** Told at most as often: a client that is refused comes again at once. */
const REPEAT_MS = 60_000;
const REMEMBERED_MAX = 100;

/** Logs why connections were refused: each address and reason once a minute, with the number of those in between. */
export class RefusalLog {
  readonly #logger: Logger;
  readonly #url: string;
  readonly #repeats = new Map<string, number>();
  #since = performance.now();

  /** @param url - where clients connect to */
  constructor(logger: Logger, url: string) {
    this.#logger = logger;
    this.#url = url;
  }

  refused({ remoteAddress = "" }: Partial<Pick<Socket, "remoteAddress">>, reason: string): void {
    const now = performance.now();
    if (now - this.#since > REPEAT_MS) this.#forget(now);
    const key = `${remoteAddress} ${reason}`;
    const before = this.#repeats.get(key);
    // Beyond these, somebody fills the log.
    if (before === undefined && this.#repeats.size >= REMEMBERED_MAX) return;
    this.#repeats.set(key, (before ?? 0) + 1);
    if (before === undefined) this.#logger.warn("Connection refused", { remoteAddress, url: this.#url, reason });
  }

  #forget(now: number): void {
    const repeats = [...this.#repeats.values()].reduce((sum, count) => sum + count - 1, 0);
    if (repeats > 0) this.#logger.warn("Connections refused for reasons told before", { url: this.#url, repeats });
    this.#repeats.clear();
    this.#since = now;
  }
}
