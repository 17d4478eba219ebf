import { backoffMs } from "../../../common/timing.ts";
import type { Context } from "../context.ts";
import type { Task } from "../queue/backlog.ts";
import type { Outcome } from "../queue/outcome.ts";
import type { Lease } from "./lease.ts";
import type { Span } from "./reply-ids.ts";
import { outageMsOf, type Rules } from "./rules.ts";

/**
 * If this many people's turns fail without a success, the bot or its model counts as down, and no turn is set aside.
 */
const OUTAGE_PEOPLE = 10;
/** The attempts of an outage are at most this many times `retryMs` apart. */
const OUTAGE_PAUSES = 30;
export const OUTAGE_HOLD = "outage";
/** Workers in any language report only a text. This matches those of providers, their SDKs and the network. */
const OUTAGE =
  /overload|unavailable|rate.?limit|timed? ?out|connect|socket|fetch failed|name resolution|api.?key|credit|billing|quota|\b(E(CONN\w+|NOTFOUND|AI_AGAIN)|40[1238]|429|5\d\d)\b/i;

/** Why an attempt has failed. */
export interface Fault {
  /** It names no person and no content. */
  readonly problem: string;
  /** The worker's own description, which may quote content. */
  readonly detail?: string | undefined;
  /** The turn is not retried. */
  readonly isFinal?: boolean | undefined;
}

/** This hub's record of a turn that has been leased. */
export interface Attempts extends Span {
  readonly startedMs: number;
  failures: number;
  /** The failures outside an outage. */
  counted: number;
  /** The endpoint's number of successes at the last failure. */
  successes: number;
  /** The most replies that a failed attempt had completed. */
  replies: number;
  isExcused?: boolean;
  /** Set once the turn has failed permanently. It retries the final steps if the hub could not store them. */
  setAside?: () => Promise<Outcome>;
}

/** Returns whether a worker's error says that its model or a service is unavailable, whatever the request contains. */
export const looksLikeOutage = (detail = ""): boolean => OUTAGE.test(detail);

/** Returns whether a failed attempt may have lost only its confirmation, because its worker reported no error. */
export const mayBeDone = (fault: Fault | undefined): boolean => fault?.detail === undefined && fault?.isFinal !== true;

/** Counts the failed attempts of an endpoint's turns, and decides whether a turn runs again (ADR 57). */
export class Retries {
  readonly #context: Context;
  /** The attempts of each turn, by its first task. */
  readonly #attempts = new WeakMap<Task, Attempts>();
  #successes = 0;
  /** The lanes that have failed since the last success. */
  readonly #failing = new Set<string>();

  constructor(context: Context) {
    this.#context = context;
  }

  get isOutage(): boolean {
    return this.#failing.size >= OUTAGE_PEOPLE;
  }

  /** Returns undefined if the turn that begins with this task has not been leased yet. */
  of(task: Task): Attempts | undefined {
    return this.#attempts.get(task);
  }

  /** Returns the record of a turn that is being leased. Its first attempt fixes its messages. */
  started(task: Task, { first, last }: Span): Attempts {
    const start = { startedMs: performance.now(), failures: 0, counted: 0, replies: 0, successes: this.#successes };
    return this.#attempts.getOrInsert(task, { first, last, ...start });
  }

  succeeded(): void {
    this.#failing.clear();
    this.#successes += 1;
  }

  /** Counts a failed attempt. One that the hub has caused is excused, and uses none of the turn's attempts. */
  failed(lease: Lease, attempts: Attempts, fault: Fault): "excused" | "retry" | "failed" {
    const { offer, terms, replies } = lease;
    const ageMs = performance.now() - lease.startedMs;
    attempts.isExcused = lease.isRefused || this.#context.refusals.msSince("writes", "workers") <= ageMs;
    const isOverdue = performance.now() - attempts.startedMs >= outageMsOf(terms);
    const isFinal = fault.isFinal === true;
    if (attempts.isExcused && !isOverdue && !isFinal) return "excused";
    if (!this.isOutage && !isFinal) this.#failing.add(offer.task.lane);
    // A success of another turn shows that the model is up.
    const noneSucceeded = attempts.successes === this.#successes;
    const mayWait = terms.isTurn === true && terms.hasOwnAttempts !== true && looksLikeOutage(fault.detail);
    const isOutage = terms.outageMs === undefined ? this.isOutage || (mayWait && noneSucceeded) : noneSucceeded;
    attempts.successes = this.#successes;
    attempts.failures += 1;
    const isLast = isOutage || attempts.isExcused ? isOverdue : ++attempts.counted >= terms.attempts;
    // A new reply may be the full answer or only "One moment", so allow one more attempt to find out.
    const isUndecided = mayBeDone(fault) && replies > attempts.replies && outageMsOf(terms) < Infinity;
    attempts.replies = Math.max(attempts.replies, replies);
    return isFinal || (isLast && !isUndecided) ? "failed" : "retry";
  }

  /** Returns the outcome that makes a turn wait for its next attempt. */
  pauseAfter({ failures }: Attempts, rules: Rules, { problem }: Fault): Outcome {
    if (outageMsOf(rules) === Infinity) return { result: "retry", cause: "conversation", detail: problem };
    // Use a shorter backoff than the queue's, which grows to minutes and would leave a recovered model unused.
    const { retryMs, retryMaxMs } = this.#context.times;
    const ms = backoffMs(failures - 1, retryMs, Math.min(retryMaxMs, OUTAGE_PAUSES * retryMs));
    return { result: "skipped", more: true, hold: { id: OUTAGE_HOLD, ms } };
  }
}
