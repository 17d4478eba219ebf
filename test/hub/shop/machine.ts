import fs from "node:fs/promises";
import { syncBuiltinESMExports } from "node:module";
import timers from "node:timers/promises";

/** Shorter timers drive the store and the queues, which must not notice that time is skipped. */
const PERIODIC_MS = 1000;

/**
 * The clock and the disk of the machine on which the hubs run. It replaces functions of Node.js until it is disposed,
 * so it works with every version of the hub.
 */
export class Machine implements Disposable {
  /** Every disk reports that only a megabyte is free. */
  isDiskFull = false;
  /** How far the machine's clock is ahead of the channels' clock. */
  skewMs = 0;
  #skippedMs = 0;
  readonly #now = Date.now;
  readonly #sleepers = new Set<() => void>();
  readonly #intervals = new Map<NodeJS.Timeout, () => void>();
  readonly #undo = new DisposableStack();

  constructor() {
    const { statfs } = fs;
    const { setTimeout: sleep } = timers;
    const { setInterval: repeat } = globalThis;
    this.#undo.defer(syncBuiltinESMExports);
    this.replace(Date, "now", () => this.channelMs + this.skewMs);
    const construct = (type: DateConstructor, given: [number?]) =>
      new type(...((given.length > 0 ? given : [Date.now()]) as [number]));
    this.replace(globalThis, "Date", new Proxy(Date, { construct }));
    this.replace(fs, "statfs", async (path: string) => {
      const { type, bsize, blocks, bfree, bavail, files, ffree } = await statfs(path);
      return { type, bsize, blocks, bfree, files, ffree, bavail: this.isDiskFull ? 2 ** 20 / bsize : bavail };
    });
    this.replace(timers, "setTimeout", (ms = 0, value?: unknown, options: { signal?: AbortSignal } = {}) => {
      if (ms < PERIODIC_MS) return sleep(ms, value, options);
      const woken = new AbortController();
      const wake = () => woken.abort();
      this.#sleepers.add(wake);
      const signal = AbortSignal.any([woken.signal, ...(options.signal ? [options.signal] : [])]);
      return sleep(ms, value, { ...options, signal })
        .catch((error: unknown) => (woken.signal.aborted ? value : Promise.reject(error as Error)))
        .finally(() => this.#sleepers.delete(wake));
    });
    this.replace(globalThis, "setInterval", (job: () => void, ms: number) => {
      const timer = repeat(job, ms);
      if (new Error().stack?.includes("space.ts") === true) this.#intervals.set(timer, job);
      return timer;
    });
    syncBuiltinESMExports();
  }

  /** The true time, which channels put into their events. */
  get channelMs(): number {
    return this.#now() + this.#skippedMs;
  }

  skip(ms: number): void {
    this.#skippedMs += ms;
  }

  /** Starts the next round of the periodic jobs, such as the retention and the measurement of the free space. */
  runJobs(): void {
    for (const wake of [...this.#sleepers]) wake();
    for (const [timer, job] of this.#intervals)
      if ((timer as { _destroyed?: boolean })._destroyed === true) this.#intervals.delete(timer);
      else job();
  }

  /** Replaces a property until the machine is disposed. */
  replace<Holder extends object>(holder: Holder, name: keyof Holder, value: unknown): void {
    const original = holder[name];
    holder[name] = value as never;
    this.#undo.defer(() => void (holder[name] = original));
  }

  [Symbol.dispose](): void {
    this.#undo.dispose();
  }
}
