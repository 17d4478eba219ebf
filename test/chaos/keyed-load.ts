import { setTimeout as delay } from "node:timers/promises";
import { Load } from "./driver.ts";
import { clientAt } from "./etcd-client.ts";
import { KeyedClient, NumberedClient } from "./repeating-client.ts";

const PAUSE_FAILED_MS = 25;
const READ_TIMEOUT_MS = 60_000;
/** One in this many writes is sent again although it succeeded. */
const SENT_AGAIN = 20;

export interface KeyedResult {
  readonly writes: number;
  readonly retries: number;
  /** Keys that were not written exactly once, or have the wrong value. */
  readonly wrong: readonly string[];
  /** Writes whose repeated response reported a different revision than the first. */
  readonly differing: readonly string[];
}

/**
 * Clients that retry every write until it succeeds, each write to a new key. Half of the clients use idempotency keys,
 * and the others number their writes.
 */
export class KeyedLoad extends Load {
  readonly #endpoints: readonly string[];
  readonly #prefix: string;
  readonly #written = new Map<string, string>();
  readonly #differing: string[] = [];
  #retries = 0;

  constructor(endpoints: readonly string[], clients: number, prefix: string) {
    super();
    this.#endpoints = endpoints;
    this.#prefix = prefix;
    this.start(clients, (number) => this.#run(number));
  }

  get done(): number {
    return this.#written.size;
  }

  /** Reads everything back, linearizably. A key that was written twice has version 2. Call it after `stop`. */
  async verify(): Promise<KeyedResult> {
    using client = clientAt(this.#endpoints, 0);
    const rows = new Map((await client.list(this.#prefix, READ_TIMEOUT_MS)).map((row) => [row.key, row]));
    const wrong = [...this.#written].filter(([key, value]) => {
      const row = rows.get(key);
      return row?.value !== value || row.version !== 1;
    });
    const unexpected = [...rows.keys()].filter((key) => !this.#written.has(key));
    return {
      writes: this.#written.size,
      retries: this.#retries,
      wrong: [...wrong.map(([key]) => key), ...unexpected],
      differing: this.#differing,
    };
  }

  async #run(number: number): Promise<void> {
    let endpoint = number % this.#endpoints.length;
    const client = number % 2 === 0 ? new KeyedClient() : new NumberedClient();
    for (let sequence = 0; !this.isStopping; sequence += 1) {
      const key = `${this.#prefix}${number}/${sequence}`;
      const value = `${key}=${Math.random()}`;
      let revision: string | undefined;
      for (let left = sequence % SENT_AGAIN === 0 ? 2 : 1, attempt = 0; left > 0; attempt += 1) {
        if (attempt > 0) this.#retries += 1;
        try {
          const responded = await client.attempt(this.#endpoints[endpoint] ?? "", key, value);
          if (revision !== undefined && responded !== revision)
            this.#differing.push(`${key}: ${revision}, ${responded}`);
          revision = responded;
          left -= 1;
        } catch {
          client.leave();
          endpoint = (endpoint + 1) % this.#endpoints.length;
          await delay(PAUSE_FAILED_MS);
        }
      }
      client.end();
      this.#written.set(key, value);
    }
    client.leave();
  }
}
