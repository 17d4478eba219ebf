import { ConcordError } from "../../../common/errors.ts";
import { backoffMs, STALL_MS, withJitter } from "../../../common/timing.ts";
import { Attempts, isRead, RETRY_ANYWHERE, retryBudgetMs } from "../../client/session/attempts.ts";
import { Deadline } from "../../client/session/deadline.ts";
import { writeSessions } from "../../client/session/write-session.ts";
import type { BackendOptions, BackendResponse } from "../../client/store/backend.ts";
import type { SessionRequest } from "../../contract/wire/types.ts";

const TIMEOUT_MS = 5_000;
const BACKOFF_MS = 25;
const BACKOFF_MAX_MS = 500;

type Attempt = (settings: BackendOptions) => Promise<BackendResponse>;

/** Whether a request goes through the log. The member itself retries other requests after a change of leader. */
export function isProposed(request: SessionRequest): boolean {
  return !isRead(request) || ["lock", "campaign", "leaseTimeToLive"].includes(request.type);
}

/** Retries the writes of an embedded cluster member until their timeout, and numbers them as a client does (ADR 10). */
export class WriteRetries {
  readonly #sessionOf = writeSessions({ isInProcess: true });

  /** @param attempt - must end at the timeout or the signal in its settings */
  async run(request: SessionRequest, options: BackendOptions, attempt: Attempt): Promise<BackendResponse> {
    const { signal, timeoutMs = TIMEOUT_MS } = options;
    const beganAt = performance.now();
    const attempts = new Attempts(request, options, this.#sessionOf);
    // Nearly every write succeeds at once, so it needs neither a timer nor the bookkeeping of `using`.
    let deadline: Deadline | undefined;
    try {
      for (let failures = 0; ; failures += 1) {
        try {
          const settings = attempts.next(Math.max(1, Math.min(deadline?.leftMs ?? Infinity, timeoutMs)));
          return await attempt(signal === undefined ? settings : { ...settings, signal });
        } catch (error) {
          if (!ConcordError.is(error)) throw error;
          deadline ??= new Deadline(leftMsOf(timeoutMs, beganAt), signal);
          attempts.rejected(error);
          if (attempts.dropsDeduplication(error)) continue;
          const mayRetry = error.outcome === "unknown" ? attempts.repeatable : RETRY_ANYWHERE.has(error.code);
          const delayMs = withJitter(backoffMs(failures, BACKOFF_MS, BACKOFF_MAX_MS));
          if (!mayRetry || deadline.leftMs < delayMs + retryBudgetMs(timeoutMs)) throw attempts.failure(error);
          await deadline.pause(delayMs).catch((reason: unknown) => {
            throw attempts.failure(signal?.aborted === true ? reason : error);
          });
        }
      }
    } finally {
      attempts[Symbol.dispose]();
      deadline?.[Symbol.dispose]();
    }
  }
}

/** An attempt that ends long after its timeout spanned a pause of the process, which restarts the timeout. */
function leftMsOf(timeoutMs: number, beganAt: number): number {
  const leftMs = beganAt + timeoutMs - performance.now();
  return leftMs < -STALL_MS ? timeoutMs : Math.max(0, leftMs);
}
