import { setTimeout as sleep } from "node:timers/promises";
import { ignore, mapInParallel } from "../../../common/concurrency.ts";
import { within } from "../../../common/timers.ts";
import { fitted } from "../../load/memory.ts";
import type { Partition } from "./partition.ts";
import type { FlushControl, LoadedPeople } from "./loaded-people.ts";
import type { Person } from "./person.ts";
import { startOf } from "./positions.ts";

/** After this many bytes of copies in one period, large copies wait until the earlier ones have been flushed. */
const BUDGET_BYTES = fitted(48 * 1024 * 1024);
export const COPY_PACE = {
  /** An embedded store compacts by itself after this time. */
  periodMs: 20_000,
  /** The longest that copies wait for a flush. It prevents a deadlock, because the flush may be waiting for them. */
  flushWaitMs: 5000,
};
const TRIM_WAIT_MS = 2000;
const TRIM_POLL_MS = 25;

/**
 * Bounds the memory that copies take. One request can become a hundred times its size, in the tails of the members and
 * again in the journal. Copies cannot wait in `Flusher.admit`, because their group holds back its partition until they
 * are made.
 */
export class CopyPace {
  readonly #people: LoadedPeople;
  readonly #flusher: () => FlushControl;
  #bytes = 0;
  #sinceMs = 0;
  #relief: Promise<void> | undefined;

  constructor(people: LoadedPeople, flusher: () => FlushControl) {
    this.#people = people;
    this.#flusher = flusher;
  }

  /** Resolves when these copies may be made. Small ones wait only while the budget is far exceeded. */
  async admit(bytes: number, isLarge: boolean): Promise<void> {
    if (performance.now() - this.#sinceMs > COPY_PACE.periodMs) this.#restart();
    while (this.#bytes >= BUDGET_BYTES) {
      this.#relief ??= this.#relieve().finally(() => (this.#relief = undefined));
      if (!isLarge && this.#bytes < 2 * BUDGET_BYTES) break;
      await this.#relief;
    }
    this.#bytes += bytes;
  }

  copied(member: Person): void {
    this.#flusher().afterWrite(member);
  }

  #restart(): void {
    this.#bytes = 0;
    this.#sinceMs = performance.now();
  }

  async #relieve(): Promise<void> {
    const { partitions } = this.#people;
    // One partition at a time keeps few files in memory, and leaves the encoder free for other flushes in between.
    for (const partition of partitions) await this.#flush(partition).catch(ignore);
    await Promise.allSettled(partitions.map((partition) => this.#trim(partition)));
    await this.#people.services.erasures.purge?.compact().catch(ignore);
    this.#restart();
  }

  async #flush(partition: Partition): Promise<void> {
    const people = [...partition.retaining].filter(({ tail }) => tail.copies.length === 0);
    await within(
      COPY_PACE.flushWaitMs,
      mapInParallel(people, ({ pseudonym }) => this.#flusher().flush({ partition, pseudonym })),
    );
  }

  async #trim(partition: Partition): Promise<void> {
    let end = partition.writer.durableEnd.at;
    for (const { needs } of partition.retaining) end = Math.min(end, needs?.at ?? end);
    // The feed holds entries back until the delivery has saved its next checkpoint.
    const { services, claim } = partition;
    for (let ms = 0; ms < TRIM_WAIT_MS; ms += TRIM_POLL_MS) {
      await partition.trim();
      if (!services.feeds.has(claim.number) || (await startOf(services, claim.number)) >= end) return;
      await sleep(TRIM_POLL_MS);
    }
  }
}
