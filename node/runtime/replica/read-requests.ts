import { Pending } from "./pending.ts";
import type { Situation } from "./situation.ts";
import { type Done, failed, succeeded } from "../settled.ts";

interface Waiter {
  readonly deadline: number;
  readonly done: Done<undefined>;
  /** Whether the first confirmation attempt failed. */
  isRepeated: boolean;
}

interface Confirmed {
  readonly index: number;
  readonly waiters: readonly Waiter[];
}

/** Limit on concurrent reads. Further ones fail with too many requests. */
const READS_MAX = 100_000;

/**
 * Linearizable reads in flight. They are collected during a loop iteration, confirmed together by one ReadIndex, then
 * held until the machine has applied that index. Reads have no effects, so one that lost its leader is simply retried.
 */
export class ReadRequests {
  /** Counts of reads whose confirmation was retried, and of those that timed out. */
  repeated = 0;
  unconfirmed = 0;
  #collected: Waiter[] = [];
  readonly #requested = new Pending<readonly Waiter[]>();
  #confirmed: Confirmed[] = [];
  #nextContext: number;
  #count = 0;

  /** @param firstContext - see `firstRequestNumber` */
  constructor(firstContext: number) {
    this.#nextContext = firstContext;
  }

  get unresolved(): number {
    return this.#count;
  }

  get collected(): number {
    return this.#collected.length;
  }

  add(deadline: number, done: Done<undefined>): void {
    if (this.#count >= READS_MAX) {
      done(failed("CONCORD_TOO_MANY_REQUESTS"));
      return;
    }
    this.#count += 1;
    this.#collected.push({ deadline, done, isRepeated: false });
  }

  /** Assigns the collected reads a ReadIndex context. */
  assignContext(): number {
    const context = this.#nextContext++;
    this.#requested.set(context, this.#collected);
    this.#collected = [];
    return context;
  }

  confirmed(context: number, index: number): void {
    const waiters = this.#requested.take(context);
    if (waiters === undefined) return;
    this.#confirmed.push({ index, waiters });
  }

  /** Requeues unconfirmed reads for a later iteration. */
  failed(context: number): void {
    const waiters = this.#requested.take(context);
    if (waiters === undefined) return;
    for (const waiter of waiters) {
      if (!waiter.isRepeated) this.repeated += 1;
      waiter.isRepeated = true;
    }
    this.#collected.push(...waiters);
  }

  applied(index: number): void {
    if (this.#confirmed.length === 0) return;
    const rest: Confirmed[] = [];
    for (const confirmed of this.#confirmed) {
      if (confirmed.index > index) rest.push(confirmed);
      else for (const waiter of confirmed.waiters) this.#settle(waiter, undefined);
    }
    this.#confirmed = rest;
  }

  expire(now: number, { noLeader, isLost }: Situation): void {
    if (this.#count === 0) return;
    const late = (waiter: Waiter): boolean => {
      if (waiter.deadline > now && !isLost) return false;
      this.unconfirmed += 1;
      this.#settle(waiter, noLeader === undefined ? "CONCORD_TIMEOUT" : "CONCORD_NO_LEADER", noLeader);
      return true;
    };
    this.#collected = this.#collected.filter((waiter) => !late(waiter));
    for (const [context, waiters] of this.#requested.entries())
      this.#requested.set(
        context,
        waiters.filter((waiter) => !late(waiter)),
      );
    this.#confirmed = this.#confirmed.map(({ index, waiters }) => ({
      index,
      waiters: waiters.filter((waiter) => !late(waiter)),
    }));
  }

  stop(): void {
    const requested = this.#requested.entries().flatMap(([context]) => this.#requested.take(context) ?? []);
    const all = [...this.#collected, ...requested, ...this.#confirmed.flatMap((c) => c.waiters)];
    this.#collected = [];
    this.#confirmed = [];
    for (const waiter of all) this.#settle(waiter, "CONCORD_STOPPED");
  }

  #settle(
    waiter: Waiter,
    code: "CONCORD_TIMEOUT" | "CONCORD_NO_LEADER" | "CONCORD_STOPPED" | undefined,
    message?: string,
  ): void {
    this.#count -= 1;
    waiter.done(code === undefined ? succeeded(undefined) : failed(code, message));
  }
}
