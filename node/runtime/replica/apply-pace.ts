import type { Environment } from "../environment.ts";
import type { ApplyQueue } from "./apply-queue.ts";

/** Keys of apply work per slice: at most about 2 ms. */
const SLICE_UNITS = 1000;
/** Limits on catching up in one iteration. The count also holds on a simulated clock, which stands still meanwhile. */
const SLICES_MAX = 256;
const CATCH_UP_MS_MAX = 50;
/** The approximate processor time of a small write, from the request to the response. */
const WRITE_MS = 0.015;
/** A smaller batch is not worth a second sync. */
const HALVED_ENTRIES_MIN = 32;

/**
 * Decides how long an iteration applies entries. A partly applied entry blocks all later writes, so it gets as much
 * time as other work has taken since its last slice. With only one slice per iteration, it would wait behind dozens of
 * long steps of other requests.
 */
export class ApplyPace {
  readonly #environment: Pick<Environment, "now">;
  #pausedAt: number | undefined;

  constructor(environment: Pick<Environment, "now">) {
    this.#environment = environment;
  }

  /**
   * Returns whether work is left.
   *
   * @param syncMs - how long new writes would take to commit, or Infinity if that is unknown or they would have to wait
   */
  run(queue: Pick<ApplyQueue, "run" | "inEntry" | "length">, syncMs = Infinity): boolean {
    const environment = this.#environment;
    let until = -Infinity;
    if (this.#pausedAt !== undefined) {
      const now = environment.now();
      until = now + Math.min(now - this.#pausedAt, CATCH_UP_MS_MAX);
    }
    // Callers that wait for each write move in lockstep, so the disk and the processor would take turns. Responding to
    // half of them first lets the disk sync their next writes while the others are applied.
    const isHalved = queue.length >= HALVED_ENTRIES_MIN && syncMs < queue.length * WRITE_MS && !queue.inEntry;
    let more = queue.run(isHalved ? Math.min(SLICE_UNITS, queue.length >> 1) : SLICE_UNITS);
    for (let slices = 1; queue.inEntry && slices < SLICES_MAX && environment.now() < until; slices += 1)
      more = queue.run(SLICE_UNITS);
    this.#pausedAt = queue.inEntry ? environment.now() : undefined;
    return more;
  }
}
