import { setImmediate } from "node:timers";

// Paces work that may wait, such as a campaign, so that the iterations of the event loop stay short (ADR 20).
//
// Time slices cannot do that, because most of the cost of a send comes in later iterations: the store's transactions,
// the channel's response and its receipts. So more work starts only after a short iteration shows that those are done.

const SHORT_ITERATION_MS = 2;
/** A hub that is always busy still takes a step after this many long iterations. */
const STARVED_ITERATIONS = 8;
/** Fewer suffice after this time. One would not do, because a slow machine needs that long for the last step's work. */
const STARVED_EARLY = { iterations: 3, ms: 50 } as const;

const ACTIVE = new Set<BulkThrottle>();
let isPacing = false;

/** One kind of bulk work. It limits how much starts together, and not how much is in progress. */
export class BulkThrottle {
  readonly #perStep: number;
  readonly #waiting: (() => void)[] = [];

  constructor(perStep: number) {
    this.#perStep = perStep;
  }

  /** Resolves when one more piece of work may start. Callers continue in the order of their calls. */
  wait(): Promise<void> {
    ACTIVE.add(this);
    if (!isPacing) BulkThrottle.#pace(0, performance.now());
    return new Promise((resume) => this.#waiting.push(resume));
  }

  static #pace(longIterations: number, stepMs: number): void {
    isPacing = ACTIVE.size > 0;
    if (!isPacing) return;
    const startMs = performance.now();
    setImmediate(() => {
      const nowMs = performance.now();
      const isStarved =
        longIterations + 1 >= (nowMs - stepMs >= STARVED_EARLY.ms ? STARVED_EARLY.iterations : STARVED_ITERATIONS);
      if (nowMs - startMs > SHORT_ITERATION_MS && !isStarved) {
        BulkThrottle.#pace(longIterations + 1, stepMs);
        return;
      }
      for (const throttle of ACTIVE) {
        for (const resume of throttle.#waiting.splice(0, throttle.#perStep)) resume();
        if (throttle.#waiting.length === 0) ACTIVE.delete(throttle);
      }
      BulkThrottle.#pace(0, nowMs);
    });
  }
}
