import { ConcordError, type ErrorCode } from "../../contract/errors.ts";
import type { Operation } from "../../contract/operations.ts";
import type { RequestSettings, SessionRequest } from "../../contract/wire/types.ts";
import { isRejection } from "../rejections.ts";
import type { Deadline } from "./deadline.ts";
import type { WriteSession } from "./write-session.ts";

/** After them the same request may be sent again, here or elsewhere: it certainly was not carried out. */
export const AGAIN: ReadonlySet<ErrorCode> = new Set<ErrorCode>([
  "CONCORD_NO_LEADER",
  "CONCORD_NOT_LEADER",
  "CONCORD_LEADER_CHANGED",
  "CONCORD_FOUNDING",
  "CONCORD_UNHEALTHY",
  "CONCORD_TOO_MANY_REQUESTS",
  "CONCORD_TOO_MANY_LOGINS",
  // The member gave up before the client does.
  "CONCORD_TIMEOUT",
]);
/** So, but at another member. */
export const ELSEWHERE: ReadonlySet<ErrorCode> = new Set<ErrorCode>([
  "CONCORD_STOPPED",
  "CONCORD_WAITING",
  "CONCORD_LEARNER_UNSUPPORTED",
  "CONCORD_MEMBER_REMOVED",
  "CONCORD_UNREACHABLE",
]);

/** What is known of a request that may be sent more than once. */
export class Attempts implements Disposable {
  readonly #request: SessionRequest;
  readonly #settings: RequestSettings;
  readonly #sessionOf: () => WriteSession;
  /** A write without a key of its caller's: it has a number in a session from its first attempt on. */
  #isNumbered: boolean;
  #number: { readonly session: WriteSession; readonly sequence: number } | undefined;
  /** Sent, and not answered. */
  #open = false;
  #uncertain: ConcordError | undefined;
  /** The number of restores that the client had followed at the previous attempt. */
  #restores = 0;

  constructor(request: SessionRequest, settings: RequestSettings, sessionOf: () => WriteSession) {
    this.#request = request;
    this.#settings = settings;
    this.#sessionOf = sessionOf;
    this.#isNumbered = settings.idempotencyKey === undefined && takesKey(request);
  }

  /** Whether carrying it out twice is as good as once. */
  get repeatable(): boolean {
    return this.#isNumbered || this.#settings.idempotencyKey !== undefined || !takesKey(this.#request);
  }

  /**
   * @param restores - the number of restores that the client has followed
   * @throws ConcordError if the next attempt must not be sent.
   */
  check(deadline: Deadline, restores: number): void {
    const error = deadline.error;
    if (error !== undefined) throw this.failure(error);
    // A restored cluster may have the effect of the write, but not its number or key, so it would apply it again.
    if (this.#uncertain !== undefined && restores !== this.#restores && takesKey(this.#request)) {
      const message = `The cluster was restored before it responded to a ${this.#request.type}. Read the key to see whether the write was applied`;
      throw new ConcordError("CONCORD_OUTCOME_UNKNOWN", message, { cause: this.#uncertain });
    }
    this.#restores = restores;
  }

  /** Starts an attempt. @returns its settings */
  next(timeoutMs: number): Required<RequestSettings> {
    this.#open = true;
    if (this.#isNumbered && this.#number === undefined) {
      const session = this.#sessionOf();
      this.#number = { session, sequence: session.begin() };
    }
    const sessionWrite = this.#number?.session.attempt(this.#number.sequence);
    const { level, minRevision, maxStalenessMs, valueBytesMax, idempotencyKey, compress } = this.#settings;
    return { level, minRevision, maxStalenessMs, valueBytesMax, idempotencyKey, sessionWrite, timeoutMs, compress };
  }

  /** The connection ended without an answer. @returns whether it may be sent again. */
  lost(reason: ConcordError): boolean {
    if (!this.#open) return true;
    this.#uncertain = reason;
    return this.repeatable;
  }

  refused(error: ConcordError): void {
    this.#open = false;
    // That a row does not fit is recorded under the number or key, so an earlier attempt can no longer be applied.
    if (error.code === "CONCORD_CONDITION_FAILED" && ["putWhere", "merge"].includes(this.#request.type))
      this.#uncertain = undefined;
    if (error.outcome === "unknown") this.#uncertain = error;
    // It was certainly not done: while it waits, its number would hold up those behind it.
    else if (this.#uncertain === undefined) this.#endNumber();
  }

  /**
   * When there is no room for another session, a write goes without: its client did not ask for one. What becomes of it
   * when its connection ends is unknown then.
   */
  goesWithoutNumber(error: ConcordError): boolean {
    if (error.code !== "CONCORD_IDEMPOTENCY_FULL" || !this.#isNumbered || this.#uncertain !== undefined) return false;
    this.#isNumbered = false;
    return true;
  }

  /** What to tell of the request as a whole. */
  failure(error: unknown): unknown {
    if (!ConcordError.is(error) || isRead(this.#request)) return error;
    // One attempt may have been carried out, whatever the last one says; or the last one was sent, and has no answer.
    if (error.outcome === "unknown" || (this.#uncertain === undefined && !this.#open)) return error;
    const unknown = `No response to the ${this.#request.type} request; it may have been applied`;
    const message =
      error.code === "CONCORD_NO_LEADER" || isRejection(error.code) ? `${error.message}. ${unknown}` : unknown;
    return new ConcordError("CONCORD_OUTCOME_UNKNOWN", message, { cause: error });
  }

  [Symbol.dispose](): void {
    this.#endNumber();
  }

  #endNumber(): void {
    this.#number?.session.end(this.#number.sequence);
    this.#number = undefined;
  }
}

/**
 * Writes that are done again when they are sent again. A renewal and a lock on a lease are as good twice as once, and
 * so are a delete with a `where` and a revert, which test the rows anew.
 */
function takesKey(request: SessionRequest): boolean {
  switch (request.type) {
    case "put":
    case "putWhere":
    case "merge":
    case "add":
    case "delete":
    case "touch":
    case "compact":
    case "leaseGrant":
    case "leaseRevoke":
    case "proclaim":
      return true;
    case "txn":
      return writes(request);
    default:
      return false;
  }
}

function writes(operation: Operation): boolean {
  if (operation.type === "txn") return [...operation.success, ...operation.failure].some(writes);
  return operation.type !== "range";
}

/** Nothing is left of it when nobody heard the answer. A lock or a lead that was not heard of ends with its lease. */
function isRead(request: SessionRequest): boolean {
  return !takesKey(request) && !["leaseKeepAlive", "unlock", "resign", "deleteWhere", "revert"].includes(request.type);
}
