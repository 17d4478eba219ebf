import type { ServerResponse } from "node:http";
import { outputOf } from "../socket-internals.ts";
import type { HttpResponse } from "./messages.ts";

/** For a client to take more of an answer that waits for it. */
export const STALLED_ANSWER_MS = 60_000;
/** The time is counted in steps, so that a pause of the machine uses up only one. */
const STEP_MS = 5_000;

const waitedFor = new WeakSet<HttpResponse>();

/** For a stream, which is made no faster than it is read: its client may pause for as long as it likes. */
export function waitForReader(response: HttpResponse): void {
  waitedFor.add(response);
}

/**
 * Ends connections whose clients have stopped reading, since their answers stay in memory. It looks at the open answers
 * now and then, so an answer that is read costs no timer.
 */
export class StalledAnswers {
  readonly #stalls = new WeakMap<ServerResponse, { readonly takenBytes: number; ms: number }>();
  readonly #timer: NodeJS.Timeout;

  /** @param open - the answers that are not complete, kept current by the caller */
  constructor(open: ReadonlySet<ServerResponse>) {
    this.#timer = setInterval(() => {
      for (const response of open) if (!waitedFor.has(response)) this.#look(response);
    }, STEP_MS).unref();
  }

  close(): void {
    clearInterval(this.#timer);
  }

  #look(response: ServerResponse): void {
    // An answer that is in line behind another one has no socket yet.
    if (response.socket === null) return;
    const { takenBytes, waitingBytes } = outputOf(response.socket);
    if (waitingBytes === 0) return;
    const stall = this.#stalls.get(response);
    if (stall?.takenBytes !== takenBytes) {
      this.#stalls.set(response, { takenBytes, ms: 0 });
      return;
    }
    stall.ms += STEP_MS;
    if (stall.ms >= STALLED_ANSWER_MS) response.destroy();
  }
}
