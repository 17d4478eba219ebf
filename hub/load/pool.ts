import { addAbortListener } from "node:events";
import { ConcordError } from "../../common/errors.ts";

/** Stands for all clients that have not authenticated. */
export const ANONYMOUS = "";
/** In a full pool, the holds of anonymous clients are weighted by this factor, so they are evicted sooner. */
const ANONYMOUS_WEIGHT = 16;

/** The part of a pool that one request or connection uses. */
export interface Hold {
  readonly caller: string;
  amount: number;
  /** Called to stop the work when another caller needs the room. The hold has already been released. */
  evict: (reason: ConcordError) => void;
}

interface Waiter {
  readonly hold: Hold;
  readonly amount: number;
  readonly start: () => void;
}

interface Holdings {
  amount: number;
  /** From the oldest to the newest. */
  readonly holds: Set<Hold>;
}

/**
 * A resource that callers share. One caller may use all of it. When it is full, the caller who holds the most loses
 * their oldest holds to callers who hold less. Anonymous clients cannot be told apart, so their new holds replace their
 * old ones.
 */
export class Pool {
  readonly capacity: number;
  readonly #what: string;
  readonly #callers = new Map<string, Holdings>();
  /** The waiters of each caller, from the oldest to the newest. */
  readonly #waiting = new Map<string, Set<Waiter>>();
  #amount = 0;

  /** `what` is the plural name of the resource, for error messages. */
  constructor(capacity: number, what: string) {
    this.capacity = capacity;
    this.#what = what;
  }

  heldBy(caller: string): number {
    return this.#callers.get(caller)?.amount ?? 0;
  }

  /** Sets the amount of a hold. Returns false, and leaves the hold as it is, if no room can be made. */
  take(hold: Hold, amount: number): boolean {
    if (amount > hold.amount && !this.#makeRoom(hold, amount - hold.amount, 1)) return false;
    this.#set(hold, amount);
    return true;
  }

  /**
   * Waits until `amount` is free and assigns it to an empty hold, or rejects with the signal's reason. Waiting never
   * evicts other holds. The caller who holds the least is served first.
   */
  async wait(hold: Hold, amount: number, signal: AbortSignal): Promise<void> {
    signal.throwIfAborted();
    const { promise, resolve, reject } = Promise.withResolvers<undefined>();
    const waiter = { hold, amount: Math.min(amount, this.capacity), start: () => resolve(undefined) };
    this.#waiting.getOrInsertComputed(hold.caller, () => new Set()).add(waiter);
    using _listener = addAbortListener(signal, () => {
      this.#dequeue(waiter);
      reject(signal.reason);
      this.#serve();
    });
    this.#serve();
    await promise;
  }

  /** Sets the amount of a hold for memory that is already in use, and so cannot be refused. */
  record(hold: Hold, amount: number): void {
    if (amount > hold.amount) this.#makeRoom(hold, amount - hold.amount, 0);
    this.#set(hold, amount);
  }

  release(hold: Hold): void {
    this.#set(hold, 0);
    // Serve waiters later, because an eviction also calls this, and the evicting caller must get the room first.
    if (this.#waiting.size > 0) queueMicrotask(() => this.#serve());
  }

  #serve(): void {
    for (;;) {
      let next: Waiter | undefined;
      for (const [caller, [first]] of this.#waiting)
        if (next === undefined || this.heldBy(caller) < this.heldBy(next.hold.caller)) next = first;
      if (next === undefined || this.#amount + next.amount > this.capacity) return;
      this.#dequeue(next);
      this.#set(next.hold, next.amount);
      next.start();
    }
  }

  #dequeue(waiter: Waiter): void {
    const waiters = this.#waiting.get(waiter.hold.caller);
    if (waiters?.delete(waiter) === true && waiters.size === 0) this.#waiting.delete(waiter.hold.caller);
  }

  /**
   * Evicts holds until `more` fits. Another caller loses a hold only if it has at least `lead` more than this one
   * would.
   */
  #makeRoom(hold: Hold, more: number, lead: number): boolean {
    while (this.#amount + more > this.capacity) {
      let loser = hold.caller;
      let most = weighted(hold.caller, this.heldBy(hold.caller) + more) + lead - 1;
      for (const [caller, { amount }] of this.#callers)
        if (weighted(caller, amount) > most) [loser, most] = [caller, weighted(caller, amount)];
      if (loser === hold.caller && loser !== ANONYMOUS) return false;
      const [first, second] = this.#callers.get(loser)?.holds ?? [];
      const oldest = first === hold ? second : first;
      if (oldest === undefined) return false;
      this.release(oldest);
      const message = `This caller had most of the hub's ${this.#what}, and another needed room. Retry with fewer at once`;
      oldest.evict(new ConcordError("CONCORD_TOO_MANY_REQUESTS", message));
    }
    return true;
  }

  #set(hold: Hold, amount: number): void {
    if (amount === hold.amount) return;
    const holdings = this.#callers.get(hold.caller) ?? { amount: 0, holds: new Set() };
    holdings.amount += amount - hold.amount;
    this.#amount += amount - hold.amount;
    hold.amount = amount;
    if (amount > 0) holdings.holds.add(hold);
    else holdings.holds.delete(hold);
    if (holdings.holds.size > 0) this.#callers.set(hold.caller, holdings);
    else this.#callers.delete(hold.caller);
  }
}

const weighted = (caller: string, amount: number): number => (caller === ANONYMOUS ? ANONYMOUS_WEIGHT : 1) * amount;
