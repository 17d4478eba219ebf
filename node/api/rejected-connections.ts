import type { Socket } from "node:net";
import { TLSSocket } from "node:tls";
import { type ConcordError, ERROR_TABLE } from "../../common/errors.ts";
import { REJECTED_CONNECTION } from "../../common/rejections.ts";
import { StallTolerantTimeout } from "../../common/stall-tolerant-timeout.ts";
import type { Logger } from "../../common/observability/log.ts";
import { isGrpc, statusHeaders } from "./grpc/headers.ts";
import { http2Messages } from "./http/http2-messages.ts";
import { rejectionText, sendProblem } from "./http/problem.ts";
import { Connection } from "./http2/connection.ts";

/** Time for a client to send a request, read the error and disconnect. */
const REJECTION_MS = 5_000;
const STREAMS_MAX = 8;
const HEADER_BYTES_MAX = 16 * 1024;
/** Must exceed the initial window, because the difference is sent as a WINDOW_UPDATE. */
const WINDOW_BYTES = 128 * 1024;

/**
 * Responds to a client's requests with one error, in its own protocol, and closes the connection. Closing it silently
 * would hide the cause. The requests are not processed.
 */
export function rejectConnection(socket: Socket, rejection: ConcordError): void {
  const giveUp = new StallTolerantTimeout(() => socket.destroy(), REJECTION_MS);
  socket.once("close", () => giveUp.clear());
  if (socket instanceof TLSSocket && socket.alpnProtocol === "h2") {
    const status = statusHeaders({ code: ERROR_TABLE[rejection.code].grpc, details: rejection.message });
    new Connection(socket, {
      streamsMax: STREAMS_MAX,
      headerBytesMax: HEADER_BYTES_MAX,
      streamWindowBytes: WINDOW_BYTES,
      windowBytes: WINDOW_BYTES,
      begin: (stream, headers) => {
        if (isGrpc(headers)) stream.respond(status, true);
        else sendProblem(http2Messages(stream, headers, socket).response, rejection, { title: REJECTED_CONNECTION });
      },
      ended: () => undefined,
    });
    return;
  }
  // Wait for the request, because a client would not accept an unsolicited response.
  socket.once("data", () => socket.end(rejectionText(rejection, REJECTED_CONNECTION)));
}

/** Minimum interval between identical log lines, because rejected clients retry immediately. */
const REPEAT_MS = 60_000;
const REMEMBERED_MAX = 100;

/** Logs rejected connections once a minute per address and reason, with a count of the suppressed repeats. */
export class RejectionLog {
  readonly #logger: Logger;
  readonly #url: string;
  readonly #repeats = new Map<string, number>();
  #since = performance.now();

  /** @param url - the listener's URL */
  constructor(logger: Logger, url: string) {
    this.#logger = logger;
    this.#url = url;
  }

  record({ remoteAddress = "" }: Partial<Pick<Socket, "remoteAddress">>, reason: string): void {
    const now = performance.now();
    if (now - this.#since > REPEAT_MS) this.#forget(now);
    const key = `${remoteAddress} ${reason}`;
    const before = this.#repeats.get(key);
    // This limit keeps clients from flooding the log.
    if (before === undefined && this.#repeats.size >= REMEMBERED_MAX) return;
    this.#repeats.set(key, (before ?? 0) + 1);
    if (before === undefined)
      this.#logger.warn("Connection rejected", { event: "connection.rejected", remoteAddress, url: this.#url, reason });
  }

  #forget(now: number): void {
    const repeats = [...this.#repeats.values()].reduce((sum, count) => sum + count - 1, 0);
    if (repeats > 0)
      this.#logger.warn("More connections were rejected for reasons already logged", {
        event: "connection.rejections_repeated",
        url: this.#url,
        repeats,
      });
    this.#repeats.clear();
    this.#since = now;
  }
}
