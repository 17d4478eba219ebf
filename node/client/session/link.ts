import { ConcordError } from "../../../common/errors.ts";
import { backoffMs, withJitter } from "../../../common/timing.ts";
import { isRejection, isAuthenticationFailure } from "../../../common/rejections.ts";
import { firstSuccess } from "../first-success.ts";
import type { BackendOptions } from "../store/backend.ts";
import { pause } from "../../../common/timers.ts";
import type { Bookmark } from "../../contract/wire/bookmark.ts";
import type { ResponseMessage, SessionRequest } from "../../contract/wire/types.ts";
import { RETRY_ANYWHERE, Attempts, RETRY_ELSEWHERE, retryBudgetMs } from "./attempts.ts";
import { ClusterIdentity } from "./cluster-identity.ts";
import { Deadline } from "./deadline.ts";
import { Failover, outageOf } from "./failover.ts";
import { checkLog } from "./log-check.ts";
import { errorOf, type MemberConnection } from "./member-connection.ts";
import { writeSessions } from "./write-session.ts";

export interface LinkOptions {
  /**
   * Opens a connection with the member at this URL.
   *
   * @param signal - cancels the attempt, but has no effect on an open connection
   * @throws ConcordError
   */
  readonly open: (url: string, signal: AbortSignal) => Promise<MemberConnection>;
  /** The members' URLs in any order. Every member can serve every request. */
  readonly endpoints: readonly string[];
  readonly timeoutMs: number;
  /** The client leaves a member that completes no quorum request for this long, as it is hung or partitioned. */
  readonly gracePeriodMs: number;
  /** The maximum delay between attempts. */
  readonly backoffMaxMs: number;
  /** Set to false if the caller checks the connection by itself. @default true */
  readonly hasFailover?: boolean;
  /** Returns a number in [0, 1). */
  readonly random: () => number;
}

const BACKOFF_MS = 25;
/** If a member has not accepted the connection after this fraction of the grace period, the next is dialed too. */
const DIAL_DELAY = 1 / 6;
/** Every request waits for the check of a member's log, so its delay stops growing after this many failures. */
const CHECK_BACKOFFS_MAX = 3;
const CLUSTER_POLL_MS = 250;
/** The maximum time that a member spends on a request. */
const REQUEST_TIMEOUT_MAX_MS = 60_000;

/**
 * Connects a client to a cluster through one member at a time. Requests that are safe to retry are retried until their
 * timeout: reads, and writes with a sequence number or an idempotency key.
 */
export class SessionLink {
  readonly cluster = new ClusterIdentity();
  readonly #options: LinkOptions;
  #current: MemberConnection | undefined;
  /** Settles when the log of the current member has been checked, or its connection has closed. */
  #checking: Promise<void> | undefined;
  #dialing: Promise<MemberConnection> | undefined;
  #waiting = 0;
  #next: number;
  readonly #writeSession = writeSessions();
  /** The time of the last successful quorum request, and the time since which such requests have been failing. */
  #doneAt = 0;
  #stuckSince: number | undefined;
  /** The last connection error, while no member is reachable. */
  #lastFailure: ConcordError | undefined;
  #closed: ConcordError | undefined;
  readonly #stop = new AbortController();
  readonly #openings = new Set<AbortController>();
  /** Moves the link away from a member that hangs, or from a connection that has died. */
  readonly #failover: Failover | undefined;
  /** The connections that the failover has closed. */
  readonly #abandoned = new WeakSet<MemberConnection>();

  constructor(options: LinkOptions) {
    this.#options = options;
    this.#next = Math.floor(options.random() * options.endpoints.length);
    if (options.hasFailover !== false)
      this.#failover = new Failover({
        endpoints: [...new Set(options.endpoints)],
        closed: this.#stop.signal,
        open: (url, signal) => this.#open(url, signal),
        current: () => this.#connected,
        move: (from, to) => {
          this.#adopt(to);
          this.#stuckSince = undefined;
          this.#doneAt = performance.now();
          this.#abandoned.add(from);
          from.close(
            new ConcordError("CONCORD_UNREACHABLE", `The connection to ${from.url} has stopped serving requests`),
          );
        },
      });
  }

  /**
   * Resolves with the member's response.
   *
   * @throws ConcordError
   */
  async request(request: SessionRequest, options: BackendOptions): Promise<ResponseMessage> {
    const { signal, timeoutMs = this.#options.timeoutMs } = options;
    const deadline = new Deadline(timeoutMs, signal);
    const attempts = new Attempts(request, options, this.#writeSession);
    const begunAt = performance.now();
    const guard = this.#failover?.guard(timeoutMs, begunAt);
    // A member reports its status whatever log it has, so the client does not rely on that revision.
    const isStatus = request.type === "status";
    let last: ConcordError | undefined;
    // The bundler's replacement for `using` would cost a few percent of a read.
    try {
      for (let failures = 0; ; failures += 1) {
        if (failures > 0) await this.#pause(deadline, failures, attempts, last);
        const atHand = isStatus ? this.#connected : this.current;
        const connection = await (atHand ?? this.#connection(deadline, attempts, last, isStatus));
        while (last?.code === "CONCORD_NO_LEADER" && deadline.leftMs < retryBudgetMs(timeoutMs))
          await this.#pause(deadline, 0, attempts, last);
        // This request cannot fail over once it is sent, so first check that the member is serving requests.
        if (this.#failover !== undefined && attempts.isUnsafeIfLate) {
          const probedAt = performance.now();
          const outage = await deadline.race(outageOf(connection)).catch(() => undefined);
          if (outage !== undefined) {
            last = outage;
            if (RETRY_ELSEWHERE.has(outage.code)) this.leave(connection, outage);
            else this.#stuck(connection, probedAt);
            continue;
          }
        }
        attempts.check(deadline, this.cluster.restores);
        const sent = connection.request(failures === 0 ? request : withRestOfWait(request, begunAt), () => {
          if (deadline.error !== undefined) return undefined;
          const leftMs = Math.max(1, Math.min(deadline.leftMs, timeoutMs, REQUEST_TIMEOUT_MAX_MS));
          return attempts.next(leftMs, this.cluster.revisionSeen);
        });
        const sentAt = performance.now();
        let outcome;
        try {
          outcome = await deadline.race(sent.outcome);
        } catch (error) {
          connection.cancel(sent.id);
          if (signal?.aborted !== true) this.#stuck(connection, sentAt);
          throw attempts.failure(reasonOf(error, last));
        }
        if (outcome?.type === "answer") {
          if (!isStatus) this.cluster.saw(outcome.revision);
          if (options.level !== "eventual") {
            this.#doneAt = performance.now();
            this.#stuckSince = undefined;
          }
          if ((options.level ?? "strong") === "strong" && !isStatus) this.#failover?.served(this.#doneAt);
          return outcome;
        }
        if (outcome === undefined) {
          const lost = new ConcordError("CONCORD_UNREACHABLE", `The session with ${connection.url} ended`);
          if (!attempts.lost(lost, this.#abandoned.has(connection))) throw attempts.failure(lost);
          last = lost;
          continue;
        }
        const error = errorOf(outcome);
        last = error;
        attempts.rejected(error);
        if (error.outcome === "unknown" && attempts.repeatable) continue;
        // A member closes a session whose credential was revoked. Reconnecting shows whether the client has another.
        if (isRejection(error.code) && !connection.open) continue;
        // The member already waited for bootstrap, and a retry would time out. This error names the missing members.
        if (error.code === "CONCORD_FOUNDING" && deadline.leftMs < performance.now() - sentAt)
          throw attempts.failure(error);
        if (attempts.dropsDeduplication(error)) failures -= 1;
        else if (RETRY_ELSEWHERE.has(error.code)) this.leave(connection, error);
        else if (RETRY_ANYWHERE.has(error.code)) this.#stuck(connection, sentAt);
        else throw attempts.failure(error);
      }
    } finally {
      guard?.[Symbol.dispose]();
      attempts[Symbol.dispose]();
      deadline[Symbol.dispose]();
    }
  }

  /** Fails over from a member that stops serving, until the result is disposed. See `Failover.guard`. */
  guard(timeoutMs: number): Disposable | undefined {
    return this.#failover?.guard(timeoutMs);
  }

  /**
   * Waits for a working connection.
   *
   * @param mayBeUnchecked - does not wait for the check of the member's log
   * @throws ConcordError if the deadline expires or the link is closed.
   */
  async connection(deadline: Deadline, mayBeUnchecked = false): Promise<MemberConnection> {
    this.#waiting += 1;
    try {
      for (;;) {
        if (this.#closed !== undefined) throw this.#closed;
        const connection = this.#connected ?? (await deadline.race((this.#dialing ??= this.#dial())));
        if (this.#checking === undefined || mayBeUnchecked) return connection;
        await deadline.race(this.#checking);
      }
    } finally {
      this.#waiting -= 1;
    }
  }

  /**
   * Opens the first connection, trying each member at most once.
   *
   * @throws ConcordError from one of the members.
   */
  first(): Promise<MemberConnection> {
    return (this.#dialing ??= this.#dial());
  }

  /** The connection that is ready for requests, if any. Using it synchronously keeps them in order. */
  get current(): MemberConnection | undefined {
    return this.#checking === undefined ? this.#connected : undefined;
  }

  get #connected(): MemberConnection | undefined {
    return this.#current?.open === true ? this.#current : undefined;
  }

  /** Abandons a member, so that the next attempt goes to another one. */
  leave(connection: MemberConnection, reason: ConcordError): void {
    // A draining connection closes itself once its requests in flight have completed.
    if (connection.open) connection.close(reason);
  }

  #stuck(connection: MemberConnection, sentAt: number): void {
    this.#stuckSince ??= Math.max(sentAt, this.#doneAt);
    if (performance.now() - this.#stuckSince < this.#options.gracePeriodMs) return;
    this.#stuckSince = undefined;
    this.leave(
      connection,
      new ConcordError("CONCORD_UNREACHABLE", `${connection.url} has made no progress for too long`),
    );
  }

  close(): void {
    this.#closed ??= new ConcordError("CONCORD_STOPPED", "The client is closed");
    this.#stop.abort();
    for (const opening of this.#openings) opening.abort();
    this.#current?.close(this.#closed);
  }

  /** @param last - the error of this request's previous attempt */
  async #connection(
    deadline: Deadline,
    attempts: Attempts,
    last: ConcordError | undefined,
    mayBeUnchecked: boolean,
  ): Promise<MemberConnection> {
    try {
      return await this.connection(deadline, mayBeUnchecked);
    } catch (error) {
      const failure = this.#lastFailure;
      if (failure?.code === "CONCORD_NO_LEADER") throw attempts.failure(reasonOf(error, failure));
      const unreached = failure && new ConcordError("CONCORD_UNREACHABLE", failure.message, { cause: failure });
      throw attempts.failure(reasonOf(error, last?.code === "CONCORD_NO_LEADER" ? last : unreached));
    }
  }

  async #pause(
    deadline: Deadline,
    failures: number,
    attempts: Attempts,
    last: ConcordError | undefined,
  ): Promise<void> {
    try {
      await deadline.pause(this.#backoffMs(failures));
    } catch (error) {
      throw attempts.failure(reasonOf(error, last));
    }
  }

  /** Tries the members in rounds for as long as a request is waiting. An error that is not retryable is final. */
  async #dial(): Promise<MemberConnection> {
    const { endpoints, gracePeriodMs } = this.#options;
    const attempt = async (url: string, signal: AbortSignal): Promise<MemberConnection> => {
      try {
        const connection = await this.#open(url, signal);
        const current = this.#connected;
        if (current === undefined) this.#adopt(connection);
        else connection.close(new ConcordError("CONCORD_CANCELLED"));
        return current ?? connection;
      } catch (error) {
        if (this.#closed !== undefined) throw this.#closed;
        if (ConcordError.is(error) && !signal.aborted) this.#lastFailure = error;
        throw error;
      }
    };
    const isFinal = (error: unknown): boolean =>
      !ConcordError.is(error) || error === this.#closed || isAuthenticationFailure(error.code);
    try {
      for (let failures = endpoints.length - 1; ; failures += 1) {
        const urls = [...endpoints.slice(this.#next), ...endpoints.slice(0, this.#next)];
        try {
          return await firstSuccess(urls, DIAL_DELAY * gracePeriodMs, attempt, isFinal);
        } catch (failure) {
          if (!(failure instanceof AggregateError)) throw failure;
          const errors = failure.errors as readonly ConcordError[];
          const error = errors.find(({ retryable }) => !retryable) ?? errors.at(-1);
          if (error !== undefined && (!error.retryable || this.#waiting === 0)) throw error;
          await new Deadline(this.#backoffMs(failures), this.#stop.signal).over();
          if (this.#closed !== undefined) throw this.#closed;
        }
      }
    } finally {
      this.#dialing = undefined;
    }
  }

  /** Opens a connection, unless the signal aborts or the link closes first. */
  async #open(url: string, signal: AbortSignal): Promise<MemberConnection> {
    const opening = new AbortController();
    const cancel = (): void => opening.abort();
    signal.addEventListener("abort", cancel);
    this.#openings.add(opening);
    try {
      return await this.#options.open(url, opening.signal);
    } finally {
      signal.removeEventListener("abort", cancel);
      this.#openings.delete(opening);
    }
  }

  /** @throws ConcordError if the client must not use this connection, which is then closed. */
  #adopt(connection: MemberConnection): void {
    const error = this.#closed ?? this.cluster.admit(connection);
    if (error !== undefined) {
      connection.close(error);
      throw error;
    }
    this.#current = connection;
    this.#next = this.#options.endpoints.indexOf(connection.url) + 1;
    this.#lastFailure = undefined;
    const { bookmark } = this.cluster;
    this.#checking = bookmark && this.#check(connection, bookmark);
    if (bookmark === undefined) this.cluster.follow(connection, "kept");
    if (connection.clusterId === "") void this.#awaitCluster(connection);
  }

  /** Finds out whether the cluster was rolled back. A member that is behind needs a quorum to tell. */
  async #check(connection: MemberConnection, bookmark: Bookmark): Promise<void> {
    for (let failures = 1; connection === this.#connected; failures += 1) {
      const sentAt = performance.now();
      const verdict = await checkLog(connection, bookmark);
      if (connection !== this.#current) return;
      if (typeof verdict === "string") {
        this.cluster.follow(connection, verdict);
        this.#checking = this.#lastFailure = undefined;
        return;
      }
      this.#lastFailure = verdict;
      if (RETRY_ELSEWHERE.has(verdict.code)) this.leave(connection, verdict);
      else this.#stuck(connection, sentAt);
      await pause(this.#backoffMs(Math.min(failures, CHECK_BACKOFFS_MAX)), this.#stop.signal);
    }
  }

  /** A member that is still bootstrapping has no cluster id yet. Without one, the client could not notice a restore. */
  async #awaitCluster(connection: MemberConnection): Promise<void> {
    while ((await pause(CLUSTER_POLL_MS, this.#stop.signal, { background: true })) && connection.open) {
      const outcome = await connection.request({ type: "status" }, () => ({})).outcome;
      const status = outcome?.type === "answer" && outcome.reply.type === "status" ? outcome.reply.status : undefined;
      if (status === undefined || status.clusterId === "") continue;
      this.cluster.admit({ url: connection.url, clusterId: status.clusterId });
      // A connection over REST sends the id that it was opened with, so it has to be replaced.
      if (connection.transport === "rest")
        this.leave(connection, new ConcordError("CONCORD_UNREACHABLE", `${connection.url} has joined a cluster`));
      return;
    }
  }

  #backoffMs(failures: number): number {
    const { backoffMaxMs, random } = this.#options;
    return Math.ceil(withJitter(backoffMs(failures, BACKOFF_MS, backoffMaxMs), random));
  }
}

/** A retry of a lock or campaign waits only for the rest of its time, or its response would come after the deadline. */
function withRestOfWait(request: SessionRequest, begunAt: number): SessionRequest {
  if ((request.type !== "lock" && request.type !== "campaign") || request.waitMs === 0) return request;
  return { ...request, waitMs: Math.max(1, Math.ceil(request.waitMs - (performance.now() - begunAt))) };
}

/**
 * Replaces a timeout with the error that caused it, which is more informative. A member's `CONCORD_STOPPED` is not
 * passed on, because callers take that code to mean that the client is closed.
 */
function reasonOf(error: unknown, last: ConcordError | undefined): unknown {
  const isTimeout = ConcordError.is(error) && error.code === "CONCORD_TIMEOUT";
  return isTimeout && last !== undefined && last.code !== "CONCORD_STOPPED" ? last : error;
}
