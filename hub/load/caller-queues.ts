interface CallerQueue {
  running: number;
  readonly waiting: Set<{ readonly bytes: number; readonly start: () => void }>;
}

/** Makes each caller's large requests wait for their earlier ones. No caller waits for another. */
export class CallerQueues {
  readonly capacity: number;
  readonly #queues = new Map<string, CallerQueue>();

  /** `capacity` limits the total bytes of one caller's running requests. A single request may exceed it. */
  constructor(capacity: number) {
    this.capacity = capacity;
  }

  enter(caller: string, bytes: number): Promise<void> {
    const queue = this.#queues.getOrInsertComputed(caller, () => ({ running: 0, waiting: new Set() }));
    return new Promise((start) => {
      queue.waiting.add({ bytes, start });
      this.leave(caller, 0);
    });
  }

  leave(caller: string, bytes: number): void {
    const queue = this.#queues.get(caller);
    if (queue === undefined) return;
    queue.running -= bytes;
    for (const next of queue.waiting) {
      if (queue.running > 0 && queue.running + next.bytes > this.capacity) return;
      queue.waiting.delete(next);
      queue.running += next.bytes;
      next.start();
    }
    if (queue.running === 0) this.#queues.delete(caller);
  }
}
