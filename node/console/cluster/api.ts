import { problemError } from "../../client/rejections.ts";
import { NO_CHALLENGE_HEADER } from "../../contract/console.ts";
import { ConcordError } from "../../contract/errors.ts";
import { type Parameters, queryText } from "../text/address.ts";
import { setClockBy } from "./clock.ts";
import { token } from "./token.ts";

const TIMEOUT_MS = 10_000;

export interface CallOptions {
  readonly query?: Parameters;
  /** Sent as JSON. */
  readonly body?: unknown;
  readonly headers?: Readonly<Record<string, string>>;
  readonly signal?: AbortSignal;
  readonly timeoutMs?: number;
  /** In place of the token of this tab; empty for none. */
  readonly token?: string;
}

/** Relative to the page, so that any path prefix of a proxy works. @param path - such as `api/v1/me` */
export const urlOf = (path: string): URL => new URL(`../${path}`, location.href);

/**
 * One REST request. Keys, leases and watches go through `store()` instead.
 *
 * @throws ConcordError `CONCORD_OUTCOME_UNKNOWN` if a change gets no answer.
 */
export async function call<T>(
  method: "GET" | "POST" | "PUT" | "DELETE",
  path: string,
  options: CallOptions = {},
): Promise<T> {
  const { query = {}, body, signal, timeoutMs = TIMEOUT_MS, token: secret = token.peek() ?? "" } = options;
  const pending = (why: string, cause?: unknown): ConcordError =>
    new ConcordError(method === "GET" ? "CONCORD_UNREACHABLE" : "CONCORD_OUTCOME_UNKNOWN", why, { cause });
  const sentAt = Date.now();
  let response: Response;
  let text: string;
  try {
    response = await fetch(urlOf(path + queryText(query)), {
      method,
      cache: "no-store",
      headers: {
        [NO_CHALLENGE_HEADER]: "true",
        // A proxy in front may use Authorization for its own credentials. Members read `token` first.
        ...(secret === "" ? {} : { token: secret }),
        ...(body === undefined ? {} : { "content-type": "application/json" }),
        ...options.headers,
      },
      body: body === undefined ? null : JSON.stringify(body),
      signal: AbortSignal.any([AbortSignal.timeout(timeoutMs), ...(signal === undefined ? [] : [signal])]),
    });
    setClockBy(response, sentAt);
    text = await response.text();
  } catch (cause) {
    if (signal?.aborted === true) throw new ConcordError("CONCORD_CANCELLED");
    throw pending(`${location.host} is not responding`, cause);
  }
  const stranger = `Unexpected response with HTTP status ${response.status}. Check any proxy in front of the member`;
  if (!response.ok) throw problemError(response.status, text, location.origin) ?? pending(stranger);
  try {
    return JSON.parse(text === "" ? "{}" : text) as T;
  } catch (cause) {
    throw pending(stranger, cause);
  }
}

/** Whatever was thrown, as something that the page can explain. */
export function failureOf(error: unknown): ConcordError {
  if (ConcordError.is(error)) return error;
  reportError(error);
  return new ConcordError("CONCORD_INTERNAL", `Internal error in the console: ${String(error)}`, { cause: error });
}
