import { invariant } from "./assert.ts";
import { Budget, type Sliced } from "./budget.ts";
import type { Pin } from "./tables/pins.ts";

/** Work on the state of the moment it began, in slices. A caller that gives it up closes it. */
export class PinnedTask<T> {
  readonly #pin: Pin;
  readonly #budget: Budget;
  #work: Sliced<T> | undefined;

  /** @param pin - released when the work is done or closed */
  constructor(pin: Pin, begin: (budget: Budget) => Sliced<T>, budget = new Budget()) {
    this.#pin = pin;
    this.#budget = budget;
    this.#work = begin(this.#budget);
  }

  /** Spends at most `units`. @returns undefined: not finished */
  advance(units: number): T | undefined {
    invariant(this.#work !== undefined, "Task was closed");
    this.#budget.fill(units);
    const step = this.#work.next();
    if (step.done !== true) return undefined;
    this.close();
    return step.value;
  }

  /** Idempotent. */
  close(): void {
    this.#work = undefined;
    this.#pin.release();
  }
}
