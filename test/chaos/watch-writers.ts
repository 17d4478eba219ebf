import { setTimeout as delay } from "node:timers/promises";
import { Load } from "./driver.ts";
import { clientAt } from "./etcd-client.ts";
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
export class WatchWriters extends Load {
  readonly #endpoints: readonly string[];
  readonly #history: WatchHistory;
  readonly #position: () => number;
  #eventsExpected = 0;

  /** @param position - returns the revision of the slowest reader that the writers must wait for */
  constructor(endpoints: readonly string[], history: WatchHistory, writers: number, position: () => number) {
    super();
    this.#endpoints = endpoints;
    this.#history = history;
    this.#position = position;
    this.start(writers, (number) => this.#run(number));
  }

  get done(): number {
    return this.#history.events;
  }

  /** Lets the writers continue until they have made this many changes in total. */
  allow(events: number): void {
    this.#eventsExpected = events;
  }

  async #run(writer: number): Promise<void> {
    let at = writer;
    let client = clientAt(this.#endpoints, at);
    for (let sequence = 0; !this.isStopping;) {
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
        client = clientAt(this.#endpoints, (at += 1));
        await delay(PAUSE_FAILED_MS);
      }
    }
    client.close();
  }
}
