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

/** Runs the same work for many callers, one run at a time. Those who call during a run share the next. */
export class SharedWork<Result> {
  readonly #work: () => Promise<Result>;
  readonly #running = new Mutex();
  #next: Promise<Result> | undefined;

  constructor(work: () => Promise<Result>) {
    this.#work = work;
  }

  get isIdle(): boolean {
    return !this.#running.isLocked;
  }

  /** Returns the result of a run that starts after this call. */
  run(): Promise<Result> {
    return (this.#next ??= this.#running.run(() => {
      this.#next = undefined;
      return this.#work();
    }));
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
