import { nextIteration } from "../../runtime/fake-timers.ts";

/** After a longer step, the pacer rests for as long as the step took, to leave the event loop to other clients. */
const LONG_STEP_MS = 8;
const REST_MS_MAX = 50;

/**
 * Runs expensive steps, such as decoding a large request, one in each iteration of the event loop. A write needs
 * several iterations, so the rest after a long step lets it finish before the next one.
 */
export class Pacer {
  /** Clients in round-robin order. No queue is empty. */
  readonly #queues = new Map<object, Set<() => void>>();
  #isRunning = false;

  /** Resolves when it is the caller's turn. The step lasts until the caller awaits I/O or asks again. */
  turn(client: object): Promise<void> {
    return new Promise((resolve) => {
      this.#queues.getOrInsertComputed(client, () => new Set()).add(resolve);
      if (this.#isRunning) return;
      this.#isRunning = true;
      nextIteration(() => this.#schedule());
    });
  }

  /** Promise reactions run between two immediates, so the second one sees how long the step took. */
  #schedule(): void {
    this.#isRunning = this.#queues.size > 0;
    if (!this.#isRunning) return;
    let beganAt = 0;
    nextIteration(() => {
      beganAt = performance.now();
      this.#step();
    });
    nextIteration(() => {
      const tookMs = performance.now() - beganAt;
      if (tookMs < LONG_STEP_MS) this.#schedule();
      else setTimeout(() => this.#schedule(), Math.min(tookMs, REST_MS_MAX));
    });
  }

  #step(): void {
    const [client, queue] = this.#queues.entries().next().value as [object, Set<() => void>];
    const resolve = queue.values().next().value as () => void;
    queue.delete(resolve);
    this.#queues.delete(client);
    if (queue.size > 0) this.#queues.set(client, queue);
    resolve();
  }
}
