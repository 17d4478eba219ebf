import { STALL_MS } from "../contract/timing.ts";

/**
 * `setTimeout` for deadlines. When the timer fires much too late, the whole process stood still: it was paused, or moved to
 * another machine. The answer may have arrived, or be on its way, so the timer starts once more.
 */
export class StallTolerantTimeout {
  #timer: ReturnType<typeof setTimeout>;
  #dueAt: number;

  constructor(onOver: () => void, ms: number) {
    this.#dueAt = performance.now() + ms;
    this.#timer = setTimeout(() => {
      const now = performance.now();
      if (now < this.#dueAt + STALL_MS) {
        onOver();
        return;
      }
      this.#dueAt = now + ms;
      this.#timer = setTimeout(onOver, ms);
    }, ms);
  }

  get leftMs(): number {
    return Math.max(0, this.#dueAt - performance.now());
  }

  /** Ends the wait. */
  clear(): void {
    clearTimeout(this.#timer);
  }
}
