import { TICK_MS } from "../constants.ts";
import type { Environment } from "../environment.ts";

/** The time since the previous tick. */
export interface Tick {
  /** Monotonic ms. */
  readonly now: number;
  /** The number of intervals of `TICK_MS` that have passed as planned. It exceeds 1 only after a rest. */
  readonly count: number;
  /** The further time for which the process did not run its timer. */
  readonly lateMs: number;
}

/** A replica's only regular timer. It ticks every `TICK_MS`, except while the replica rests. */
export class Ticker {
  readonly #environment: Pick<Environment, "now" | "timer">;
  readonly #listeners = new Set<(tick: Tick) => void>();
  #tickedAt: number;
  /** This is 0 from a tick until the next one is planned, because even a cancelled timer wakes the process. */
  #planned = 0;
  #cancel: () => void = () => undefined;

  constructor(environment: Pick<Environment, "now" | "timer">) {
    this.#environment = environment;
    this.#tickedAt = environment.now();
  }

  /** Returns a function that removes the listener. */
  listen(listener: (tick: Tick) => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  /** Plans the next tick for this many intervals after the previous one. Must be called again after every tick. */
  plan(count: number): void {
    if (count === this.#planned || (count < this.#planned && this.catchUp())) return;
    this.#cancel();
    this.#planned = count;
    const delayMs = Math.max(0, Math.ceil(this.#tickedAt + count * TICK_MS - this.#environment.now()));
    this.#cancel = this.#environment.timer(delayMs, () => this.#tick(count));
  }

  /**
   * Ticks for the part of a rest that has passed, so that this time does not seem to follow the next input.
   *
   * @returns whether it has ticked
   */
  catchUp(): boolean {
    if (this.#planned <= 1) return false;
    const count = Math.floor((this.#environment.now() - this.#tickedAt) / TICK_MS);
    if (count > 0) this.#tick(Math.min(count, this.#planned));
    return count > 0;
  }

  stop(): void {
    this.#listeners.clear();
    this.#planned = 0;
    this.#cancel();
  }

  #tick(count: number): void {
    const now = this.#environment.now();
    const tick = { now, count, lateMs: now - this.#tickedAt - count * TICK_MS };
    this.#cancel();
    this.#planned = 0;
    this.#tickedAt = now;
    for (const listener of this.#listeners) listener(tick);
  }
}
