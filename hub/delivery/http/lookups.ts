import { lookup } from "node:dns/promises";
import { isIP } from "node:net";
import { LRUCache } from "lru-cache";

/** How long a caller waits for a lookup. The lookup itself cannot be canceled. */
const WAIT_MS = 10_000;
const REMEMBERED_NAMES = 10_000;

/** A host was not called. The message continues a sentence that starts with the host, and holds no secret. */
export class UnreachableError extends Error {}

/**
 * Resolves names with the system's resolver, so that `/etc/hosts` and search domains apply. It has few threads, and a
 * lookup that hangs blocks one. Callers therefore share the lookup of a name, and slow or new names cannot use all
 * threads.
 */
export class Lookups {
  readonly #lookUp: (host: string) => Promise<string[]>;
  readonly #threads: number;
  readonly #waitMs: number;
  readonly #pending = new Map<string, Promise<string[]>>();
  /** The functions that start the waiting lookups, oldest first. */
  readonly #waiting = new Map<string, () => void>();
  readonly #running = new Set<string>();
  readonly #wasSlow = new LRUCache<string, boolean>({ max: REMEMBERED_NAMES });

  constructor(lookUp: (host: string) => Promise<string[]>, threads: number, waitMs = WAIT_MS) {
    this.#lookUp = lookUp;
    this.#threads = threads;
    this.#waitMs = waitMs;
  }

  async addressesOf(host: string): Promise<string[]> {
    if (isIP(host) !== 0) return [host];
    const pending = this.#pending.getOrInsertComputed(host, () => this.#run(host));
    const { promise: late, reject } = Promise.withResolvers<never>();
    const timer = setTimeout(() => reject(new UnreachableError(this.#problemOf(host))), this.#waitMs).unref();
    return Promise.race([pending, late]).finally(() => clearTimeout(timer));
  }

  async #run(host: string): Promise<string[]> {
    await new Promise<void>((start) => {
      this.#waiting.set(host, start);
      this.#startWaiting();
    });
    const startedMs = performance.now();
    try {
      return await this.#lookUp(host);
    } finally {
      this.#wasSlow.set(host, performance.now() - startedMs > this.#waitMs / 5);
      this.#running.delete(host);
      this.#pending.delete(host);
      this.#startWaiting();
    }
  }

  #startWaiting(): void {
    for (const [host, start] of this.#waiting) {
      if (this.#running.size >= this.#limitFor(host)) continue;
      this.#waiting.delete(host);
      this.#running.add(host);
      start();
    }
  }

  /** A slow name starts only while half of the threads are free, and a new name leaves the last one free. */
  #limitFor(host: string): number {
    const wasSlow = this.#wasSlow.peek(host);
    if (wasSlow === undefined) return Math.max(2, this.#threads - 1);
    return wasSlow ? Math.ceil(this.#threads / 2) : this.#threads;
  }

  #problemOf(host: string): string {
    if (this.#running.has(host) || this.#wasSlow.peek(host) === true)
      return `could not be resolved within ${this.#waitMs / 1000} s. Check its name server`;
    const others = [...this.#running].slice(0, 3).join(", ");
    return `was not called, because the lookups of other hosts hang, such as ${others}. Check their name servers`;
  }
}

/** The shared resolver of all hubs in a process. libuv uses at most half of its thread pool for lookups. */
export const LOOKUPS = new Lookups(
  async (host) => (await lookup(host, { all: true })).map(({ address }) => address),
  Math.ceil((Number(process.env["UV_THREADPOOL_SIZE"]) || 4) / 2),
);
