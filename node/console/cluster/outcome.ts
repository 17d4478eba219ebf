import { isRejection } from "../../client/rejections.ts";
import { ConcordError } from "../../contract/errors.ts";

export type Outcome<T> =
  | { readonly state: "saved"; readonly result: T }
  /** It was not applied, and never will be. */
  | { readonly state: "failed"; readonly error: ConcordError }
  | { readonly state: "unknown"; readonly error: ConcordError };

/** What one more attempt with the same idempotency key says about the change as a whole. */
export function outcomeAfter<T>(earlier: Outcome<T> | undefined, attempt: { result: T } | ConcordError): Outcome<T> {
  if (!ConcordError.is(attempt)) return { state: "saved", result: attempt.result };
  // An attempt that never reached the log says nothing about the one before it.
  const isSilent = attempt.retryable || isRejection(attempt.code);
  const isOpen = attempt.outcome === "unknown" || (earlier?.state === "unknown" && isSilent);
  return { state: isOpen ? "unknown" : "failed", error: attempt };
}
