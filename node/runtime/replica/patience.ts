import { STOOD_STILL_MS } from "../../contract/pauses.ts";

/** As long as requests have by default. */
const PATIENCE_MS = 5_000;
/** Further pauses in a row do not prolong the wait, or nothing would ever time out on a machine that keeps stalling. */
const PAUSES_MAX = 3;

/** After the process stood still, no request times out for a while: its answer may be on its way. */
export class Patience {
  #until = -Infinity;
  #pauses = 0;

  /** To be asked at every tick, with monotonic ms. */
  lasts(now: number, dueAt: number): boolean {
    if (now > dueAt + STOOD_STILL_MS && this.#pauses < PAUSES_MAX) {
      this.#pauses += 1;
      this.#until = now + PATIENCE_MS;
    }
    if (now >= this.#until) this.#pauses = 0;
    return now < this.#until;
  }
}
