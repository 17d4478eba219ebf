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

  async run<T>(lane: string, job: () => Promise<T>): Promise<T> {
    if (this.#free > 0) this.#free -= 1;
    else {
      this.#waiting += 1;
      await new Promise<void>((resolve) => this.#lanes.set(lane, [...(this.#lanes.get(lane) ?? []), resolve]));
    }
    return job().finally(() => this.#passOn());
  }

  #passOn(): void {
    const [first] = this.#lanes;
    if (first === undefined) {
      this.#free += 1;
      return;
    }
    const [lane, [begin, ...others]] = first;
    this.#lanes.delete(lane);
    if (others.length > 0) this.#lanes.set(lane, others);
    this.#waiting -= 1;
    begin?.();
  }
}
