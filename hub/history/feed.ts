import { setMaxListeners } from "node:events";
import { setTimeout as sleep } from "node:timers/promises";
import { op } from "../../node/client/store/operations.ts";
import { ConcordError } from "../../node/contract/errors.ts";
import { recordsOf } from "../journal/writer.ts";
import { decrypt } from "./cipher.ts";
import type { PersonKey } from "./keys.ts";
import { ignore } from "./mutex.ts";
import { isDamaged } from "./parquet/files.ts";
import { boundsOf, feedKey, type FeedPosition, feedPositionOf, partsOf } from "./partition.ts";
import type { People } from "./people.ts";
import type { Change, JournalRecord } from "./tail.ts";

const RETRY_MS = 1000;
/** Stays below the store's limit for the operations of one transaction. */
const POSITIONS_IN_TXN = 256;

/** A durable change to a message. */
export interface FeedItem {
  readonly pseudonym: string;
  /** The id of the person's history, which differs after an erasure. */
  readonly personId: string;
  readonly change: Change;
  /** The change as the journal has it. `changeIn` decrypts it. */
  readonly encrypted: Uint8Array;
}

interface Reader {
  readonly name: string;
  /** The first entry that has not been consumed. */
  at: number;
  saved: number;
  waiting: { readonly at: number; readonly settle: (error?: Error) => void }[];
}

/** Returns undefined for a record that is no event with a whole message. */
export function changeIn(key: PersonKey, encrypted: Uint8Array): Change | undefined {
  const json = decrypt(key.cipher, "journal", encrypted);
  const record = json === undefined ? undefined : (JSON.parse(json) as JournalRecord);
  if (record === undefined || !("message" in record)) return undefined;
  return record.delta === undefined && record.isRepeat === undefined ? record : undefined;
}

/**
 * Reads the changes of all people from the journal, in each person's order. The journal keeps everything after the
 * saved positions, so after a crash the consumer gets some changes again and misses none.
 */
export class Feed {
  readonly #people: People;
  readonly #readers: readonly Reader[];
  readonly #stopping = new AbortController();
  #running: Promise<unknown> | undefined;

  private constructor(people: People, readers: readonly Reader[]) {
    this.#people = people;
    this.#readers = readers;
    setMaxListeners(0, this.#stopping.signal);
  }

  /** A feed that is opened for the first time starts at the end of the journal. */
  static async open(people: People): Promise<Feed> {
    const { services, partitions } = people;
    const readers = await Promise.all(
      partitions.map(async (_, number): Promise<Reader> => {
        const { name, end } = await boundsOf(services, number);
        return { name, at: (await feedPositionOf(services, name))?.at ?? end, saved: -1, waiting: [] };
      }),
    );
    const feed = new Feed(people, readers);
    await feed.save(feed.positions());
    // Entries may have been trimmed while the feed was closed. Waiting for a running trim makes the start final.
    for (const [number, reader] of readers.entries()) {
      await partitions[number]?.trim();
      reader.at = Math.max(reader.at, (await boundsOf(services, number)).start);
    }
    return feed;
  }

  start(consume: (item: FeedItem) => void): void {
    this.#running = Promise.all(this.#readers.map((reader) => this.#read(reader, consume)));
  }

  /** Resolves when everything that is durable now has been consumed, for one person's partition or for all. */
  async caughtUp(pseudonym?: string): Promise<void> {
    const numbers = pseudonym === undefined ? this.#readers.keys() : [this.#people.numberOf(pseudonym)];
    for (const number of numbers) {
      const reader = this.#readers[number];
      const at = this.#people.partitions[number]?.writer.durableEnd.at ?? 0;
      if (reader === undefined || reader.at >= at || this.#stopping.signal.aborted) continue;
      await new Promise<void>((resolve, reject) => {
        reader.waiting.push({ at, settle: (error) => (error === undefined ? resolve() : reject(error)) });
      });
    }
  }

  positions(): readonly number[] {
    return this.#readers.map(({ at }) => at);
  }

  /** Call this when the consumer no longer needs the entries before these positions. */
  async save(positions: readonly number[]): Promise<void> {
    const moves = this.#readers.map((reader, number) => ({ reader, at: positions[number] ?? 0 }));
    await this.#write(
      moves.filter(({ reader, at }) => at !== reader.saved),
      true,
    );
  }

  /** Lets a library that opens the history later trim the partitions in which the consumer needs nothing. */
  async release(): Promise<void> {
    const { partitions } = this.#people;
    const done = this.#readers.filter(({ saved }, number) => saved === partitions[number]?.writer.durableEnd.at);
    await this.#write(
      done.map((reader) => ({ reader, at: reader.saved })),
      false,
    );
  }

  async #write(moved: { readonly reader: Reader; readonly at: number }[], isOpen: boolean): Promise<void> {
    const { services } = this.#people;
    while (moved.length > 0) {
      const batch = moved.splice(0, POSITIONS_IN_TXN);
      const then = batch.map(({ reader, at }) =>
        op.put(feedKey(services, reader.name), JSON.stringify({ at, isOpen } satisfies FeedPosition)),
      );
      await services.store.txn({ then });
      for (const { reader, at } of batch) reader.saved = at;
    }
  }

  async stop(): Promise<void> {
    this.#stopping.abort();
    await this.#running;
  }

  async #read(reader: Reader, consume: (item: FeedItem) => void): Promise<void> {
    const { journal, logger } = this.#people.services;
    const { signal } = this.#stopping;
    while (!signal.aborted) {
      try {
        for await (const { at, entry } of journal.read(reader.name, reader.at, signal)) {
          for (const item of await this.#itemsIn(entry)) consume(item);
          reader.at = at + 1;
          while ((reader.waiting[0]?.at ?? Infinity) <= reader.at) reader.waiting.shift()?.settle();
        }
      } catch (cause) {
        const detail = (cause as Error).message;
        logger?.error("Reading the journal failed and will be retried", { partition: reader.name, detail });
        const error = new ConcordError("CONCORD_UNHEALTHY", `Cannot read the journal: ${detail}. Try again`, { cause });
        for (const { settle } of reader.waiting.splice(0)) settle(error);
        await sleep(RETRY_MS, undefined, { signal }).catch(ignore);
      }
    }
    for (const { settle } of reader.waiting.splice(0)) settle();
  }

  async #itemsIn(entry: Uint8Array): Promise<FeedItem[]> {
    const items: FeedItem[] = [];
    for (const record of recordsOf(entry)) {
      const { pseudonym, personId, encrypted } = partsOf(record);
      const key = await this.#people.keyOf(pseudonym).catch((error: unknown) => {
        // One damaged key must not stop the events of everybody else in the partition.
        if (!isDamaged(error)) throw error;
      });
      const change = key?.id === personId ? changeIn(key, encrypted) : undefined;
      if (change !== undefined) items.push({ pseudonym, personId, change, encrypted });
    }
    return items;
  }
}
