import { ServerResponse } from "node:http";
import { outputOf } from "../socket-internals.ts";
import type { HttpResponse, RelayedResponse } from "./messages.ts";

/** A response is stalled when its client has read nothing of it for this long. */
export const STALLED_RESPONSE_MS = 60_000;
/** This many responses may stay stalled, because a program may pause in the middle of one, as a pager does. */
export const STALLED_RESPONSES_MAX = 4;
/** Time is counted in steps, so that a pause of the machine uses up only one. */
const STEP_MS = 5_000;

const waitedFor = new WeakSet<HttpResponse>();

/** Exempts a stream from the stall check. It has backpressure, so its client may pause indefinitely. */
export function waitForReader(response: HttpResponse): void {
  waitedFor.add(response);
}

/**
 * Bounds the memory held by responses that nobody reads: beyond a few, the oldest stalled ones are aborted. It checks
 * the open responses periodically, so a response that is read costs no timer.
 */
export class StalledResponses {
  readonly #stalls = new WeakMap<HttpResponse, { readonly takenBytes: number; ms: number }>();
  readonly #timer: NodeJS.Timeout;

  /** @param open - the responses that are not complete, oldest first, kept current by the caller */
  constructor(open: { keys(): Iterable<HttpResponse> }) {
    this.#timer = setInterval(() => {
      const stalled = [...open.keys()].filter(
        (each) => !waitedFor.has(each) && this.#step(each) >= STALLED_RESPONSE_MS,
      );
      for (const response of stalled.slice(0, -STALLED_RESPONSES_MAX)) response.destroy();
    }, STEP_MS).unref();
  }

  close(): void {
    clearInterval(this.#timer);
  }

  /** @returns How long the client has read nothing. */
  #step(response: HttpResponse): number {
    const output = responseOutput(response);
    if (output === undefined || output.waitingBytes === 0) return 0;
    const stall = this.#stalls.get(response);
    if (stall?.takenBytes === output.takenBytes) return (stall.ms += STEP_MS);
    this.#stalls.set(response, { takenBytes: output.takenBytes, ms: 0 });
    return 0;
  }
}

function responseOutput(response: HttpResponse): RelayedResponse["output"] | undefined {
  if (!(response instanceof ServerResponse)) return (response as RelayedResponse).output;
  // A pipelined response has no socket until those before it are complete.
  return response.socket === null ? undefined : outputOf(response.socket);
}
