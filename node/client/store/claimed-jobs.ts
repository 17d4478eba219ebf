import type { JobsClaimed, KeyValue } from "../../contract/operations.ts";
import { JOB_WAIT_MS, type JobKeys, JOBS_PER_REQUEST_MAX, VALUES } from "../../contract/queue-layout.ts";
import { type BackendWatch, pauseOf, send, type StoreBackend } from "./backend.ts";
import { HeldKey } from "./held-key.ts";
import type { Lease } from "./lease.ts";
import type { ReadyJob } from "./ready-jobs.ts";
import { Row, utf8Of } from "./row.ts";

/** A job that the store has chosen. Unless it has a `claim`, the worker must take its next step in a txn. */
export interface TakenJob extends ReadyJob {
  readonly claim?: { readonly revision: number; readonly value: Row | undefined };
}

interface Pending<T> {
  readonly resolve: (result: T) => void;
  readonly reject: (error: unknown) => void;
}

interface Taker extends Pending<TakenJob | undefined> {
  readonly lease: bigint;
  readonly stop: AbortSignal;
}

interface Completion extends Pending<boolean> {
  readonly id: string;
  readonly revision: number;
}

/** Most jobs end within this time, so they never need to follow their claims. */
const FOLLOW_AFTER_MS = 50;
const DECODER = new TextDecoder("utf-8", { ignoreBOM: true });

/** Joins the completions and claims of a worker's slots into one request at a time (adr/0076). */
export class ClaimedJobs {
  /** The store is too full for attempts after the fifth, so the jobs behind them come first until none is left. */
  skipsRepeats = false;
  readonly #backend: StoreBackend;
  readonly #watches: Set<BackendWatch>;
  readonly #prefix: Uint8Array;
  readonly #settings: { readonly maxAttempts: number; readonly finishTimeoutMs: number };
  /** The idle slots that are not part of the request in flight. */
  readonly #takers = new Set<Taker>();
  readonly #completions: Completion[] = [];
  readonly #stops = new WeakSet<AbortSignal>();
  /** Each function starts to follow the claim of a running job. */
  readonly #unfollowed = new Set<() => void>();
  #isFollowDue = false;
  /** The revision at which the queue had no further job, unless that may have changed since. */
  #emptyAt: number | undefined;
  #wakes = 0;
  #isSending = false;
  #waiting: AbortController | undefined;

  /** @param watches - the watches of all held keys of the store */
  constructor(
    backend: StoreBackend,
    watches: Set<BackendWatch>,
    prefix: string,
    settings: { maxAttempts: number; finishTimeoutMs: number },
  ) {
    this.#backend = backend;
    this.#watches = watches;
    this.#prefix = utf8Of(prefix);
    this.#settings = settings;
  }

  /** Waits for a job on this lease. Returns undefined once the signal aborts, unless a claim is already under way. */
  take(stop: AbortSignal, lease: bigint): Promise<TakenJob | undefined> {
    if (!this.#stops.has(stop)) stop.addEventListener("abort", () => this.#dismissStopped());
    this.#stops.add(stop);
    return new Promise((resolve, reject) => {
      this.#takers.add({ lease, stop, resolve, reject });
      this.#wake();
    });
  }

  /** Returns false if the claim was lost. A `take` in the same tick shares the request. */
  complete(id: string, revision: number): Promise<boolean> {
    return new Promise((resolve, reject) => {
      this.#completions.push({ id, revision, resolve, reject });
      this.#wake();
    });
  }

  /** Calls `onLost` if the claim is deleted or replaced, until the returned function is called. */
  followClaim(
    { keys, lease, revision }: { keys: JobKeys; lease: Lease; revision: number },
    onLost: () => void,
  ): () => void {
    const { restores } = this.#backend;
    let over: AbortController | undefined;
    const lose = (): void => {
      if (over?.signal.aborted === false) onLost();
      over?.abort();
    };
    const follow = (): void => {
      const held = { lease, ownLease: true, key: utf8Of(keys.claim), fencingToken: revision, restores };
      void new HeldKey(this.#backend, held, this.#watches, lose).follow((over = new AbortController()).signal);
    };
    this.#unfollowed.add(follow);
    if (!this.#isFollowDue) void this.#followSoon();
    return () => {
      this.#unfollowed.delete(follow);
      over?.abort();
    };
  }

  async #followSoon(): Promise<void> {
    this.#isFollowDue = true;
    await pauseOf(this.#backend, FOLLOW_AFTER_MS, undefined, { background: true });
    this.#isFollowDue = false;
    for (const follow of this.#unfollowed) follow();
    this.#unfollowed.clear();
  }

  #wake(): void {
    this.#emptyAt = undefined;
    this.#wakes += 1;
    if (!this.#isSending) void this.#sendAll();
  }

  async #sendAll(): Promise<void> {
    this.#isSending = true;
    for (;;) {
      // Slots that got their jobs together often finish together.
      await Promise.resolve();
      this.#dismissStopped();
      if (this.#completions.length === 0 && (this.#takers.size === 0 || this.#emptyAt !== undefined)) break;
      const takers = [...this.#takers].slice(0, JOBS_PER_REQUEST_MAX);
      const completions = this.#completions.splice(0, JOBS_PER_REQUEST_MAX);
      for (const taker of takers) this.#takers.delete(taker);
      await this.#send(takers, completions).catch((error: unknown) => {
        for (const { reject } of [...takers, ...completions]) reject(error);
      });
    }
    this.#isSending = false;
    if (this.#takers.size === 0) this.#waiting?.abort();
    else if (this.#emptyAt !== undefined && this.#waiting?.signal.aborted !== false) void this.#wait(this.#emptyAt);
  }

  async #send(takers: readonly Taker[], completions: readonly Completion[]): Promise<void> {
    const { maxAttempts, finishTimeoutMs } = this.#settings;
    const { skipsRepeats } = this;
    const wakes = this.#wakes;
    const completed = completions.map(({ id, revision }) => ({ id: utf8Of(id), revision }));
    const leases = takers.map(({ lease }) => lease);
    const request = { type: "claimJobs", prefix: this.#prefix, completed, leases, maxAttempts, skipsRepeats } as const;
    const options = completed.length === 0 ? {} : { timeoutMs: finishTimeoutMs };
    const { revision, reply } = await send(this.#backend, "claimJobs", request, options);
    for (const { id, revision: claimedAt, resolve } of completions)
      resolve(!reply.lost.some((lost) => lost.revision === claimedAt && DECODER.decode(lost.id) === id));
    const jobs = this.#jobsOf(reply, revision);
    takers.forEach((taker, at) => (at < jobs.length ? taker.resolve(jobs[at]) : this.#takers.add(taker)));
    if (jobs.length === takers.length) return;
    if (skipsRepeats) this.skipsRepeats = false;
    else if (wakes === this.#wakes) this.#emptyAt = revision;
  }

  #jobsOf({ jobs, rows }: JobsClaimed, claimedAt: number): TakenJob[] {
    const idOf = ({ key }: KeyValue): string => DECODER.decode(key.subarray(this.#prefix.length + VALUES.length));
    const values = new Map(rows.map((row) => [idOf(row), new Row(row)]));
    return jobs.map(({ id: bytes, attempts, revision: modRevision, isClaimed }) => {
      const id = DECODER.decode(bytes);
      return { id, attempts, modRevision, ...(isClaimed && { claim: { revision: claimedAt, value: values.get(id) } }) };
    });
  }

  async #wait(revision: number): Promise<void> {
    const waiting = (this.#waiting = new AbortController());
    const options = { signal: waiting.signal, timeoutMs: 2 * JOB_WAIT_MS };
    try {
      await send(this.#backend, "awaitJobs", { type: "awaitJobs", prefix: this.#prefix, revision }, options);
    } catch (error) {
      if (waiting.signal.aborted) return;
      for (const { reject } of this.#takers) reject(error);
      this.#takers.clear();
    }
    if (this.#waiting === waiting) this.#waiting = undefined;
    this.#wake();
  }

  #dismissStopped(): void {
    for (const taker of this.#takers) if (taker.stop.aborted && this.#takers.delete(taker)) taker.resolve(undefined);
    if (this.#takers.size === 0 && !this.#isSending) this.#waiting?.abort();
  }
}
