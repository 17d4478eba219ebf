import type { Hello } from "../../codec/handshake.ts";
import type { ProbeResponse } from "../transport.ts";
import { type Handshake, CertificateError, dial, type DialContext } from "./dial.ts";

/**
 * Identifies the process at the URLs. They are tried in order, and the first response is used.
 *
 * @param done Called once, never synchronously, with an error if nobody responded. A certificate mismatch counts as a
 * `refused` response.
 * @returns A function that ends the attempt with an error.
 */
export function probe(
  context: DialContext,
  urls: readonly string[],
  hello: Hello,
  done: (error: Error | undefined, response: ProbeResponse | undefined) => void,
): () => void {
  let cancelDial: (() => void) | undefined;
  let finished = false;
  const settle = (error: Error | undefined, response?: ProbeResponse): void => {
    if (finished) return;
    finished = true;
    done(error, response);
  };
  const next = (at: number, failure: Error): void => {
    const url = urls[at];
    if (finished) return;
    if (url === undefined) {
      settle(failure);
      return;
    }
    cancelDial = dial(context, url, hello, (error, responded) => {
      cancelDial = undefined;
      if (responded !== undefined) settle(undefined, readResponse(responded));
      else if (error instanceof CertificateError) settle(undefined, rejection(error.message));
      else next(at + 1, error ?? failure);
    });
  };
  process.nextTick(next, 0, new Error("There is no URL to probe"));
  return () => {
    cancelDial?.();
    process.nextTick(settle, new Error("The probe was cancelled"));
  };
}

function readResponse({ connection, response, certificateName }: Handshake): ProbeResponse {
  connection.becomeSession({ onFrame: () => undefined, onEnd: () => undefined });
  connection.destroy("the probe is complete");
  if (response.type === "refused") return rejection(response.reason);
  if (response.type !== "probed") return rejection(`the peer responded to a probe with "${response.type}"`);
  const { reply } = response;
  if (certificateName === undefined || certificateName === reply.memberName) return reply;
  return rejection(
    `certificate mismatch: the certificate is for member "${certificateName}", but the handshake is from "${reply.memberName}"`,
  );
}

function rejection(reason: string): ProbeResponse {
  return { state: "refused", memberId: "", memberName: "", clusterId: "", formerId: "", members: [], reason };
}
