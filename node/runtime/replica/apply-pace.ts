import type { Environment } from "../environment.ts";
import type { ApplyQueue } from "./apply-queue.ts";

/** Keys of apply work per slice: at most about 2 ms. */
const SLICE_UNITS = 1000;
/** Limits on catching up in one iteration. The count also holds on a simulated clock, which stands still meanwhile. */
const SLICES_MAX = 256;
const CATCH_UP_MS_MAX = 50;

/**
 * Decides how long an iteration applies entries. All later writes wait for a partly applied one, so it gets as much time
 * as other work took since its last slice. With one slice each, it would wait for dozens of other requests' long steps.
 */
export class ApplyPace {
  readonly #environment: Pick<Environment, "now">;
  #pausedAt: number | undefined;

  constructor(environment: Pick<Environment, "now">) {
    this.#environment = environment;
  }

  /** Returns whether work is left. */
  run(queue: Pick<ApplyQueue, "run" | "inEntry">): boolean {
    const environment = this.#environment;
    let until = -Infinity;
    if (this.#pausedAt !== undefined) {
      const now = environment.now();
      until = now + Math.min(now - this.#pausedAt, CATCH_UP_MS_MAX);
    }
    let more = queue.run(SLICE_UNITS);
    for (let slices = 1; queue.inEntry && slices < SLICES_MAX && environment.now() < until; slices += 1)
      more = queue.run(SLICE_UNITS);
    this.#pausedAt = queue.inEntry ? environment.now() : undefined;
    return more;
  }
}
