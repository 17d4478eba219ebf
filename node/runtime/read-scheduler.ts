import type { Environment } from "./environment.ts";

/** `Budget` units that a read may spend before it has to queue. Most reads need no more. */
export const FIRST_UNITS = 100;
/** Units shared by all queued reads in one event loop iteration. */
const ITERATION_UNITS = 4_000;
/** Units are estimates, and one row can cost more than a whole slice, so an iteration also has a time limit. */
const ITERATION_MS = 2;
const SLICE_UNITS = 500;
/** Kept small because a write takes several iterations and waits for one such slice in each. */
const BACKGROUND_UNITS = 200;

/** Spends about `units`, and returns whether it is done. It must not throw. */
export type Work = (units: number) => boolean;

/**
 * `background` is for work that no request waits for, or that takes seconds anyway: hashes and index builds. It gets
 * one slice per iteration, which is nearly all the time of an idle member and little of a busy one.
 */
export type Priority = "read" | "background";

/** Shares a fixed part of each event loop iteration among long reads, so their number does not affect write latency. */
export class ReadScheduler {
  readonly #environment: Pick<Environment, "now" | "defer">;
  /** A `Set` would keep finished reads and their rows alive: see `InFlight`. */
  readonly #queues: Record<Priority, Work[]> = { read: [], background: [] };
  #isScheduled = false;

  constructor(environment: Pick<Environment, "now" | "defer">) {
    this.#environment = environment;
  }

  get waiting(): number {
    return this.#queues.read.length;
  }

  /** Calls `work` in later iterations, one slice at a time and round-robin with other work, until it is done. */
  add(work: Work, priority: Priority = "read"): void {
    this.#queues[priority].push(work);
    this.#schedule();
  }

  /** Resolves with the first result of `advance`, or rejects with what it throws. */
  finish<T>(advance: (units: number) => T | undefined, priority: Priority = "read"): Promise<T> {
    return new Promise((resolve, reject) => {
      this.add((units) => {
        try {
          const result = advance(units);
          if (result === undefined) return false;
          resolve(result);
        } catch (error) {
          reject(error instanceof Error ? error : new Error(String(error)));
        }
        return true;
      }, priority);
    });
  }

  #schedule(): void {
    if (this.#isScheduled) return;
    this.#isScheduled = true;
    this.#environment.defer(() => this.#turn());
  }

  #turn(): void {
    const { read, background } = this.#queues;
    this.#isScheduled = false;
    this.#serve(read, ITERATION_UNITS, SLICE_UNITS);
    this.#serve(background, BACKGROUND_UNITS, BACKGROUND_UNITS);
    if (read.length + background.length > 0) this.#schedule();
  }

  #serve(queue: Work[], units: number, slice: number): void {
    const until = this.#environment.now() + ITERATION_MS;
    let left = units;
    for (let work = queue.shift(); work !== undefined; work = queue.shift()) {
      if (!work(slice)) queue.push(work);
      left -= slice;
      if (left <= 0 || this.#environment.now() >= until) return;
    }
  }
}
