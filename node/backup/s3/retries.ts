import type { S3ClientConfig } from "@aws-sdk/client-s3";
import { backoffMs, withJitter } from "../../contract/timing.ts";

type Strategy = Extract<NonNullable<S3ClientConfig["retryStrategy"]>, { readonly recordSuccess: unknown }>;
type Token = Awaited<ReturnType<Strategy["refreshRetryTokenForRetry"]>>;
type Failure = Parameters<Strategy["refreshRetryTokenForRetry"]>[1];

const PAUSE_MS = 200;
const PAUSE_MAX_MS = 20_000;
/** For an address that never answered: it is more likely wrong than busy, and somebody waits for the reason. */
const FIRST_RESPONSE_MS = 5_000;

interface Attempt extends Token {
  /** Of the first attempt. */
  readonly startedMs: number;
}

/** Whether a service has ever answered, known to all clients of a bucket. */
export interface Contact {
  hasSentResponse: boolean;
}

/**
 * Tries a request again for some time, after pauses that double and are never quite the same: a service that asks for less gets
 * less, and many clients do not come back at once.
 */
export class Retries implements Strategy {
  readonly #limitMs: number;
  readonly #contact: Contact;
  readonly #now: () => number;

  /** @param limitMs - after the first attempt; the last one may begin by then */
  constructor(limitMs: number, contact: Contact, now: () => number = Date.now) {
    this.#limitMs = limitMs;
    this.#contact = contact;
    this.#now = now;
  }

  acquireInitialRetryToken(): Promise<Attempt> {
    return Promise.resolve(attempt(0, 0, this.#now()));
  }

  /** Rejects when the failure is final. */
  refreshRetryTokenForRetry(token: Token, failure: Failure): Promise<Attempt> {
    const { startedMs } = token as Attempt;
    const count = token.getRetryCount();
    const status = failure.error?.$metadata?.httpStatusCode;
    if (status !== undefined) this.#contact.hasSentResponse = true;
    const pauseMs = withJitter(backoffMs(count, PAUSE_MS, PAUSE_MAX_MS));
    const requestedForMs = (failure.retryAfterHint?.getTime() ?? 0) - this.#now();
    const delayMs = Math.max(pauseMs, Math.min(requestedForMs, PAUSE_MAX_MS));
    const limitMs = this.#contact.hasSentResponse ? this.#limitMs : Math.min(this.#limitMs, FIRST_RESPONSE_MS);
    if (!isPassing(failure, status) || this.#now() + delayMs > startedMs + limitMs)
      return Promise.reject(new Error("The request will not be retried"));
    return Promise.resolve(attempt(count + 1, delayMs, startedMs));
  }

  recordSuccess(): void {
    this.#contact.hasSentResponse = true;
  }
}

const attempt = (count: number, delayMs: number, startedMs: number): Attempt => ({
  getRetryCount: () => count,
  getRetryDelay: () => delayMs,
  startedMs,
});

/** Whether the same request may well succeed later. */
function isPassing({ errorType }: Failure, status: number | undefined): boolean {
  if (errorType === "THROTTLING" || errorType === "TRANSIENT") return true;
  // Gateways have numbers of their own above 500. 501 says that the service does not know the request.
  return status === 408 || (status !== undefined && status >= 500 && status !== 501);
}
