import { ConcordError } from "../../../common/errors.ts";

/** Announces that an embedded member had to stop. */
export class Failure {
  readonly #controller = new AbortController();
  readonly #cause = Promise.withResolvers<Error>();
  readonly failed: Promise<Error> = this.#cause.promise;
  /** Aborts with a ConcordError before any request or watch that the failure ended can continue. */
  readonly failure: AbortSignal = this.#controller.signal;

  readonly fail = (error: Error): void => {
    this.#cause.resolve(error);
    // Watchers retry a retryable error, but a failed store never recovers.
    const isFinal = ConcordError.is(error) && !error.retryable;
    this.#controller.abort(isFinal ? error : new ConcordError("CONCORD_INTERNAL", error.message, { cause: error }));
  };
}

/** Adds the cause of a store's failure to the `CONCORD_STOPPED` of a request. */
export function withCause(error: unknown, failure: AbortSignal): unknown {
  if (!failure.aborted || !ConcordError.is(error) || error.code !== "CONCORD_STOPPED") return error;
  const cause = failure.reason as ConcordError;
  return new ConcordError(error.code, `The store has failed: ${cause.message}. Close it and open it again`, { cause });
}
