import { ConcordError, type ErrorCode } from "../../../common/errors.ts";
import { StallTolerantTimeout } from "../../../common/stall-tolerant-timeout.ts";

/** This is enough for a healthy cluster. Without a quorum, each request would take its full timeout. */
const GRACE_PERIOD_MS = 1000;

/**
 * Waits for work that an abort must not interrupt, such as revoking a lease. A grace period after the signal aborts, it
 * rejects with `code`, and the work continues in the background.
 */
export function abandonAfterAbort<T>(
  work: Promise<T>,
  signal: AbortSignal | undefined,
  code: ErrorCode = "CONCORD_CANCELLED",
): Promise<T> {
  if (signal === undefined) return work;
  return new Promise((resolve, reject) => {
    let timeout: StallTolerantTimeout | undefined;
    const abandon = (): void => reject(new ConcordError(code, undefined, { cause: signal.reason }));
    const onAbort = (): void => void (timeout = new StallTolerantTimeout(abandon, GRACE_PERIOD_MS));
    if (signal.aborted) onAbort();
    else signal.addEventListener("abort", onAbort, { once: true });
    work
      .finally(() => {
        timeout?.clear();
        signal.removeEventListener("abort", onAbort);
      })
      .then(resolve, reject);
  });
}
