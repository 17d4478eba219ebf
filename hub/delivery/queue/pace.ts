import { pause } from "../../../common/timers.ts";
import { TIMER_MS_MAX } from "../../../common/timing.ts";
import type { AtOwner, Hubs } from "../../cluster/hubs.ts";
import { ignore } from "../../../common/concurrency.ts";

/** Timers fire a few milliseconds late. A queue may catch up by this much, so that it reaches its send rate. */
export const PACE_SLACK_MS = 20;
/** A hub reserves send slots for at most this long at a time, and may use them this much later. */
const BATCH_MS = 50;
/** During a pause, hubs check again at this interval, because saving the account ends the pause early. */
const PAUSED_MS = 1000;
const RETRY_MS = 250;

interface Reservation {
  readonly account: string;
  /** The time that the calls take up at the account's send rate. */
  readonly spanMs: number;
  /** The channel has requested a pause of this length. */
  readonly pauseMs?: number;
}

interface Grant {
  readonly waitMs: number;
  readonly isGranted: boolean;
}

/** Keeps one schedule for each account at one hub, from which all hubs reserve their send slots. */
export class Paces {
  readonly #hubs: Hubs;
  readonly #schedules = new Map<string, { nextMs: number; pausedUntilMs: number }>();
  readonly #reserve: AtOwner<Reservation, Grant>;

  constructor(hubs: Hubs) {
    this.#hubs = hubs;
    const grant = (reservation: Reservation): Promise<Grant> => Promise.resolve(this.#grant(reservation));
    this.#reserve = hubs.atOwner("pace", grant, { isRepeatable: true });
  }

  /**
   * Returns an account's shared send rate. A hub that runs alone has none, because its queue's own rate limit is
   * enough.
   */
  of(account: string): SharedPace | undefined {
    if (!this.#hubs.isShared) return undefined;
    const partition = this.#hubs.partitionOfName(account);
    return new SharedPace((request) => this.#reserve(partition, { account, ...request }));
  }

  forget(account: string): void {
    this.#schedules.delete(account);
  }

  #grant({ account, spanMs, pauseMs = 0 }: Reservation): Grant {
    const nowMs = performance.now();
    const schedule = this.#schedules.getOrInsert(account, { nextMs: 0, pausedUntilMs: 0 });
    schedule.pausedUntilMs = Math.max(schedule.pausedUntilMs, nowMs + pauseMs);
    if (schedule.pausedUntilMs > nowMs)
      return { waitMs: Math.min(PAUSED_MS, schedule.pausedUntilMs - nowMs), isGranted: false };
    const startMs = Math.max(schedule.nextMs, nowMs - PACE_SLACK_MS);
    schedule.nextMs = startMs + spanMs;
    return { waitMs: startMs - nowMs, isGranted: true };
  }
}

type Reserve = (request: Omit<Reservation, "account">) => Promise<Grant>;

/** The send slots that one queue has reserved. */
export class SharedPace {
  readonly #reserve: Reserve;
  #slots = 0;
  /**
   * The size of the last grant. It is 0 after a wait, to avoid reserving spare slots while the send rate is saturated.
   */
  #granted = 0;
  #expiresMs = 0;
  #reserving: AbortController | undefined;

  constructor(reserve: Reserve) {
    this.#reserve = reserve;
  }

  /**
   * Uses a slot. If there is none, it reserves some, and calls `resume` when it is worth trying again.
   *
   * @param waiting - the number of calls that could start now
   */
  take(waiting: number, intervalMs: number, resume: () => void): boolean {
    if (intervalMs === 0) return true;
    if (this.#slots > 0 && performance.now() < this.#expiresMs) return this.#slots-- > 0;
    if (this.#reserving !== undefined) return false;
    const slots = Math.min(Math.max(waiting, this.#expected()), Math.ceil(BATCH_MS / intervalMs));
    void this.#wait(slots, intervalMs).then(resume);
    return false;
  }

  /** Gives back a slot for which no call was made. */
  refund(): void {
    this.#slots += 1;
  }

  /** Delays all hubs, because a call was of a slower kind, or because the channel requested a pause. */
  delay(spanMs: number, pauseMs = 0): void {
    if (pauseMs > 0) this.#slots = 0;
    if (spanMs + pauseMs > 0) this.#reserve({ spanMs, pauseMs }).catch(ignore);
  }

  /** Cancels a pending reservation. */
  cancel(): void {
    this.#reserving?.abort();
  }

  /**
   * Estimates the calls of the next batch from those of the last. A queue that keeps up has few calls waiting, and
   * would otherwise ask another hub before each one.
   */
  #expected(): number {
    const lateMs = performance.now() - this.#expiresMs;
    if (lateMs < 0) return 2 * this.#granted;
    return Math.floor(((this.#granted - this.#slots) * BATCH_MS) / (BATCH_MS + lateMs));
  }

  async #wait(slots: number, intervalMs: number): Promise<void> {
    const { signal } = (this.#reserving = new AbortController());
    const spanMs = slots * intervalMs;
    const { waitMs, isGranted } = await this.#reserve({ spanMs }).catch(() => ({ waitMs: RETRY_MS, isGranted: false }));
    const isDue = waitMs <= 0 || (await pause(Math.min(waitMs, TIMER_MS_MAX), signal));
    this.#slots = isDue && isGranted ? slots : 0;
    this.#granted = waitMs <= 0 ? this.#slots : 0;
    this.#expiresMs = performance.now() + spanMs - intervalMs + BATCH_MS;
    this.#reserving = undefined;
  }
}
