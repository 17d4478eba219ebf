interface Lane {
  running: number;
  readonly waiting: Set<{ readonly bytes: number; readonly start: () => void }>;
}

/** Makes each caller's large requests wait for their earlier ones. No caller waits for another. */
export class Lanes {
  readonly capacity: number;
  readonly #lanes = new Map<string, Lane>();

  /** `capacity` limits the total bytes of one caller's running requests. A single request may exceed it. */
  constructor(capacity: number) {
    this.capacity = capacity;
  }

  enter(caller: string, bytes: number): Promise<void> {
    const lane = this.#lanes.get(caller) ?? { running: 0, waiting: new Set() };
    this.#lanes.set(caller, lane);
    return new Promise((start) => {
      lane.waiting.add({ bytes, start });
      this.leave(caller, 0);
    });
  }

  leave(caller: string, bytes: number): void {
    const lane = this.#lanes.get(caller);
    if (lane === undefined) return;
    lane.running -= bytes;
    for (const next of lane.waiting) {
      if (lane.running > 0 && lane.running + next.bytes > this.capacity) return;
      lane.waiting.delete(next);
      lane.running += next.bytes;
      next.start();
    }
    if (lane.running === 0) this.#lanes.delete(caller);
  }
}
