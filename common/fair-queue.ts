/** Runs a few jobs at a time. Lanes are served round-robin, so a long one delays each other lane by only one job. */
export class FairQueue {
  /** In round-robin order. No lane is empty. */
  readonly #lanes = new Map<string, (() => void)[]>();
  #free: number;
  #waiting = 0;

  constructor(runningMax: number) {
    this.#free = runningMax;
  }

  get waiting(): number {
    return this.#waiting;
  }

  waitingIn(lane: string): number {
    return this.#lanes.get(lane)?.length ?? 0;
  }

  async run<T>(job: () => Promise<T>, lane = ""): Promise<T> {
    if (this.#free > 0) this.#free -= 1;
    else {
      this.#waiting += 1;
      const waiters = this.#lanes.get(lane) ?? [];
      this.#lanes.set(lane, waiters);
      await new Promise<void>((resolve) => waiters.push(resolve));
    }
    try {
      return await job();
    } finally {
      this.#passOn();
    }
  }

  #passOn(): void {
    const [first] = this.#lanes;
    if (first === undefined) {
      this.#free += 1;
      return;
    }
    const [lane, waiters] = first;
    const begin = waiters.shift();
    this.#lanes.delete(lane);
    if (waiters.length > 0) this.#lanes.set(lane, waiters);
    this.#waiting -= 1;
    begin?.();
  }
}
