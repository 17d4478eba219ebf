import { setTimeout as delay } from "node:timers/promises";
import { EtcdClient } from "./etcd-client.ts";
import { operationsOf, type WatchHistory } from "./watch-history.ts";

const ATTEMPT_TIMEOUT_MS = 2_000;
const PAUSE_FAILED_MS = 25;
const PAUSE_WAITING_MS = 5;
/** Writers pause when the fast readers are this many revisions behind. */
const LEAD_MAX_REVISIONS = 1_000;

/**
 * Writes the watched keys. Each txn is retried with an idempotency key until it succeeds, so that the history has no
 * unknown outcomes.
 */
export class WatchWriters {
  readonly #endpoints: readonly string[];
  readonly #history: WatchHistory;
  readonly #position: () => number;
  readonly #writers: readonly Promise<void>[];
  #eventsExpected = 0;
  #stopping = false;

  /** @param position - returns the revision of the slowest reader that the writers must wait for */
  constructor(endpoints: readonly string[], history: WatchHistory, writers: number, position: () => number) {
    this.#endpoints = endpoints;
    this.#history = history;
    this.#position = position;
    this.#writers = Array.from({ length: writers }, async (_, number) => this.#run(number));
  }

  /** Lets the writers continue until they have made this many changes in total. */
  allow(events: number): void {
    this.#eventsExpected = events;
  }

  /** Resolves when this many changes have been made. */
  async reached(events: number, timeoutMs: number): Promise<void> {
    for (const deadline = performance.now() + timeoutMs; this.#history.events < events;) {
      if (performance.now() > deadline) throw new Error(`Fewer than ${events} changes within ${timeoutMs} ms`);
      await delay(PAUSE_WAITING_MS);
    }
  }

  async stop(): Promise<void> {
    this.#stopping = true;
    await Promise.all(this.#writers);
  }

  async #run(writer: number): Promise<void> {
    let at = writer;
    let client = new EtcdClient(this.#endpoints[at % this.#endpoints.length] ?? "");
    for (let sequence = 0; !this.#stopping;) {
      const { events, newest } = this.#history;
      if (events >= this.#eventsExpected || newest - this.#position() > LEAD_MAX_REVISIONS) {
        await delay(PAUSE_WAITING_MS);
        continue;
      }
      try {
        const key = { "idempotency-key": `watched/${writer}/${sequence}` };
        const revision = await client.txn(operationsOf(writer, sequence), ATTEMPT_TIMEOUT_MS, key);
        this.#history.add(writer, sequence, revision);
        sequence += 1;
      } catch {
        client.close();
        at += 1;
        client = new EtcdClient(this.#endpoints[at % this.#endpoints.length] ?? "");
        await delay(PAUSE_FAILED_MS);
      }
    }
    client.close();
  }
}
