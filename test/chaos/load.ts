import { setTimeout as delay } from "node:timers/promises";
import { Load } from "./driver.ts";
import { clientAt, fateOf } from "./etcd-client.ts";

const REQUEST_TIMEOUT_MS = 10_000;
/** Pause between two writes of one client. */
const PAUSE_MS = 4;
/** Clients pause after a failure, so that they do not take CPU time from members that are starting. */
const PAUSE_FAILED_MS = 25;
const READ_TIMEOUT_MS = 30_000;

/** Compares the outcomes that the clients saw with the stored data. */
export interface Result {
  readonly acknowledged: number;
  readonly failed: number;
  readonly unknown: number;
  /** Writes with an unknown outcome that were applied. */
  readonly unknownPresent: number;
  /** Acknowledged writes that are missing or have another value. */
  readonly lost: readonly string[];
  /** Writes that were reported as failed but were applied. */
  readonly resurrected: readonly string[];
}

/** Clients that write a new key with every request, until they are stopped. */
export class WriteLoad extends Load {
  readonly #endpoints: readonly string[];
  readonly #prefix: string;
  readonly #acknowledged = new Map<string, string>();
  readonly #failed = new Set<string>();
  readonly #unknown = new Set<string>();
  /** The monotonic time of every acknowledged write. */
  readonly #acknowledgedAt: number[] = [];
  /** The number of occurrences of each error message. */
  readonly errors = new Map<string, number>();

  constructor(endpoints: readonly string[], clients: number, prefix: string) {
    super();
    this.#endpoints = endpoints;
    this.#prefix = prefix;
    this.start(clients, (number) => this.#run(number));
  }

  get done(): number {
    return this.#acknowledged.size;
  }

  /** Returns the longest time between `fromMs` and `toMs` in which no client's write was acknowledged. */
  widestGap(fromMs: number, toMs: number): number {
    let previous = fromMs;
    let widest = 0;
    for (const at of this.#acknowledgedAt) {
      if (at < fromMs) continue;
      if (at > toMs) break;
      widest = Math.max(widest, at - previous);
      previous = at;
    }
    return Math.max(widest, toMs - previous);
  }

  /** Reads everything back, linearizably, and compares. Call it after `stop`. */
  async verify(): Promise<Result> {
    using client = clientAt(this.#endpoints, 0);
    const there = new Map((await client.list(this.#prefix, READ_TIMEOUT_MS)).map(({ key, value }) => [key, value]));
    return {
      acknowledged: this.#acknowledged.size,
      failed: this.#failed.size,
      unknown: this.#unknown.size,
      unknownPresent: [...this.#unknown].filter((key) => there.has(key)).length,
      lost: [...this.#acknowledged].filter(([key, value]) => there.get(key) !== value).map(([key]) => key),
      resurrected: [...this.#failed].filter((key) => there.has(key)),
    };
  }

  /** Runs one client. It stays with an endpoint until a write fails, and then moves to the next. */
  async #run(number: number): Promise<void> {
    let attempt = number;
    let client = clientAt(this.#endpoints, attempt);
    for (let sequence = 0; !this.isStopping; sequence += 1) {
      const key = `${this.#prefix}${number}/${sequence}`;
      const value = `${key}=${Math.random()}`;
      try {
        await client.put(key, value, REQUEST_TIMEOUT_MS);
        this.#acknowledged.set(key, value);
        this.#acknowledgedAt.push(performance.now());
      } catch (error) {
        (fateOf(error) === "failed" ? this.#failed : this.#unknown).add(key);
        this.#count(error);
        client.close();
        client = clientAt(this.#endpoints, (attempt += 1));
        await delay(PAUSE_FAILED_MS);
      }
      await delay(PAUSE_MS);
    }
    client.close();
  }

  #count(error: unknown): void {
    const { details = String(error) } = error as { readonly details?: string };
    const text = details.replaceAll(/\d+(\.\d+)*/g, "N").split("\n")[0] ?? "";
    this.errors.set(text, (this.errors.get(text) ?? 0) + 1);
  }
}
