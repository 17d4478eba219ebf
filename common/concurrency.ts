/** Runs asynchronous work one at a time, in the order of the calls. */
export class Mutex {
  #last: Promise<unknown> = Promise.resolve();
  #holders = 0;

  /** Whether work is running or waiting. */
  get isLocked(): boolean {
    return this.#holders > 0;
  }

  run<Result>(work: () => Result | Promise<Result>): Promise<Result> {
    const result = this.#last.then(work);
    const release = (): void => void (this.#holders -= 1);
    this.#holders += 1;
    this.#last = result.then(release, release);
    return result;
  }
}

export const ignore = (): void => undefined;

/** This is enough to hide the latency of a bucket, and leaves file descriptors for other work. */
const PARALLEL = 16;

/** Maps items with bounded concurrency. When it rejects, none of the work is still running. */
export async function mapInParallel<Item, Result>(
  items: readonly Item[],
  work: (item: Item) => Promise<Result>,
): Promise<Result[]> {
  const results: Result[] = [];
  for (let at = 0; at < items.length; at += PARALLEL)
    for (const outcome of await Promise.allSettled(items.slice(at, at + PARALLEL).map(work))) {
      if (outcome.status === "rejected") throw outcome.reason;
      results.push(outcome.value);
    }
  return results;
}
