import { setTimeout as sleep } from "node:timers/promises";
import type { Operation } from "../../../node/contract/operations.ts";
import { ConcordError } from "../../../common/errors.ts";
import { type Claim, isMoved, movedError, writeAsOwner } from "../../cluster/ownership.ts";
import type { JournalEntry } from "../../journal/journal.ts";
import { recordsOf } from "../../journal/writer.ts";
import { decrypt, encrypt } from "../keys/cipher.ts";
import type { Handling, PersonKey } from "../keys/keys.ts";
import type { Space } from "../../load/space.ts";
import { personSlice } from "../../load/time-slices.ts";
import { ignore, mapInParallel } from "../../../common/concurrency.ts";
import { ignoreDamage } from "../parquet/files.ts";
import { reportedChanges } from "../partition/conversation/switches.ts";
import type { AnyFeedItem, FeedItem, JournalListener, RecentEntry } from "../partition/listeners.ts";
import type { LoadedPeople } from "../partition/loaded-people.ts";
import { holdForFeed, partitionName, putFeedPosition, startOf } from "../partition/positions.ts";
import {
  type Change,
  contentOf,
  isSwitch,
  JOURNAL_PURPOSE,
  type JournalRecord,
  pseudonymIn,
  type Reported,
  reportedChange,
} from "../partition/tail.ts";

const RETRY_MS = 1000;
/** A feed that falls further behind than this reads the entries back from the journal. */
const RECENT_BYTES = 256 * 1024;
/** The feed parses about this much in one step, and yields to other work before a larger record. */
const SLICE_BYTES = 16 * 1024;

type Keys = Map<string, PersonKey | undefined>;
type Item = FeedItem<Reported>;

/** Decrypts the `encrypted` of an item that the feed has delivered. */
export const changeIn = (key: PersonKey, encrypted: Uint8Array): Change | Handling | undefined =>
  reportedIn(key, encrypted) as Change | Handling | undefined;

const isPlain = (item: Item): item is AnyFeedItem => !isSwitch(item.change);

function reportedIn(key: PersonKey, encrypted: Uint8Array): Reported | undefined {
  const json = decrypt(key.cipher, JOURNAL_PURPOSE, encrypted);
  return json === undefined ? undefined : reportedChange(JSON.parse(json) as JournalRecord);
}

/**
 * Reads the changes of one partition, in each person's order. The journal keeps everything after the saved position,
 * so after a crash the consumer gets some changes again and misses none.
 */
export class Feed implements JournalListener {
  /** The first entry that has not been consumed. */
  position: number;
  /** The consumer also needs what a library writes while the feed is closed, as an endpoint does. */
  needsLaterChanges = true;
  readonly #people: LoadedPeople;
  readonly #claim: Claim;
  readonly #stopping = new AbortController();
  readonly #waiting: { readonly at: number; readonly settle: (error?: Error) => void }[] = [];
  /** The entries that this process has just appended, oldest first. */
  readonly #recent: (RecentEntry & { readonly at: number })[] = [];
  #recentBytes = 0;
  #saved: number;
  #end = 0;
  #endAtOpening = 0;
  #wake: (() => void) | undefined;
  #running: Promise<void> | undefined;

  private constructor(people: LoadedPeople, claim: Claim, saved: number, position: number) {
    this.#people = people;
    this.#claim = claim;
    this.#saved = saved;
    this.position = position;
  }

  static async open(people: LoadedPeople, claim: Claim): Promise<Feed> {
    const { services } = people;
    const saved = await holdForFeed(services, claim, (await people.running(claim.number)).writer.durableEnd.at);
    // The feed starts at its saved position, or later if entries were trimmed while it was closed. A trim that began
    // before the hold could still move the journal's start, so this waits for it.
    await (await people.running(claim.number)).trim();
    const feed = new Feed(people, claim, saved, Math.max(saved, await startOf(services, claim.number)));
    const { writer } = await people.running(claim.number);
    if (!claim.isValid) throw movedError();
    services.feeds.set(claim.number, feed);
    feed.#endAtOpening = writer.durableEnd.at;
    feed.extend(writer.durableEnd.at);
    return feed;
  }

  /** Whether the current change predates this feed, so that an earlier consumer may already have acted on it. */
  get isReplaying(): boolean {
    return this.position < this.#endAtOpening;
  }

  /** The space to which the consumer charges its rows. */
  get space(): Space {
    return this.#people.services.space;
  }

  start(consume: (item: AnyFeedItem) => void): void {
    this.#running = this.#read(consume);
  }

  /** Announces that the entries before `end` are durable. Passing the last one saves reading it from the journal. */
  extend(end: number, entry?: RecentEntry): void {
    this.#end = Math.max(this.#end, end);
    if (entry !== undefined && this.#recentBytes < RECENT_BYTES) {
      this.#recent.push({ at: end - 1, items: entry.items, bytes: entry.bytes });
      this.#recentBytes += entry.bytes;
    }
    this.#wake?.();
  }

  /** Resolves when everything that is durable now has been consumed. */
  async caughtUp(): Promise<void> {
    if (this.position >= this.#end || this.#stopping.signal.aborted) return;
    await new Promise<void>((resolve, reject) => {
      this.#waiting.push({ at: this.#end, settle: (error) => (error === undefined ? resolve() : reject(error)) });
    });
  }

  /**
   * Saves the feed's position. Call this when the consumer no longer needs the entries before it.
   *
   * @param rows - the consumer's own writes, which take effect together with the position
   */
  async save(position: number, rows: readonly Operation[] = []): Promise<void> {
    if (position !== this.#saved || rows.length > 0) await this.#write(position, true, rows);
  }

  /** Lets a library that opens the history later trim the partition, if the consumer needs nothing in it. */
  async release(): Promise<void> {
    if (this.needsLaterChanges) return;
    if (this.#saved === this.#end && this.#claim.isValid) await this.#write(this.#saved, false);
  }

  async stop(): Promise<void> {
    this.#stopping.abort();
    this.#wake?.();
    await this.#running;
  }

  async #write(at: number, isOpen: boolean, rows: readonly Operation[] = []): Promise<void> {
    const { services } = this.#people;
    const position = putFeedPosition(services, this.#claim.number, { at, isOpen });
    await writeAsOwner(services.store, this.#claim, [...rows, position]);
    this.#saved = at;
  }

  async #read(consume: (item: AnyFeedItem) => void): Promise<void> {
    const { journal, logger } = this.#people.services;
    const { signal } = this.#stopping;
    const partition = partitionName(this.#claim.number);
    const isRecent = (): boolean => this.#recent[0]?.at === this.position;
    const deliver = (at: number, items: readonly AnyFeedItem[]): void => {
      if (signal.aborted) return;
      for (const item of items) consume(item);
      this.#advance(at + 1);
    };
    while (!signal.aborted) {
      try {
        if (this.position >= this.#end) await new Promise<void>((wake) => (this.#wake = wake));
        else if (isRecent()) {
          const items = this.#recent[0]?.items ?? [];
          const areKnown = items.every(({ pseudonym, personId }) => this.#people.peekKey(pseudonym)?.id === personId);
          const isReady = areKnown && items.every(isPlain);
          deliver(this.position, isReady ? items : await this.#expanded(await this.#unerased(items)));
        } else
          for await (const batch of this.#inBatches(journal.read(partition, this.position, signal))) {
            const keys = await this.#keysOf(batch.flatMap(({ entry }) => Array.from(recordsOf(entry), pseudonymIn)));
            for (const { at, entry } of batch) deliver(at, await this.#expanded(await itemsIn(entry, keys)));
            if (this.#stopping.signal.aborted || this.position >= this.#end || isRecent()) break;
          }
      } catch (cause) {
        const detail = (cause as Error).message;
        if (!isMoved(cause))
          logger?.error("Reading the journal failed and will be retried", {
            event: "journal.read_failed",
            partition,
            detail,
          });
        const error = new ConcordError("CONCORD_UNHEALTHY", `Cannot read the journal: ${detail}. Try again`, { cause });
        for (const { settle } of this.#waiting.splice(0)) settle(error);
        await sleep(RETRY_MS, undefined, { signal }).catch(ignore);
      }
    }
    for (const { settle } of this.#waiting.splice(0)) settle();
  }

  /**
   * Groups the entries that are durable already, so that their keys are read together. Each read from the store takes
   * an iteration of the event loop, and new messages wait behind the replay after a crash.
   */
  async *#inBatches(entries: AsyncIterable<JournalEntry>): AsyncGenerator<JournalEntry[]> {
    let batch: JournalEntry[] = [];
    let bytes = 0;
    for await (const each of entries) {
      batch.push(each);
      if ((bytes += each.entry.length) < SLICE_BYTES && each.at + 1 < this.#end) continue;
      yield batch;
      [batch, bytes] = [[], 0];
    }
  }

  #advance(position: number): void {
    this.position = position;
    while ((this.#recent[0]?.at ?? Infinity) < position) this.#recentBytes -= this.#recent.shift()?.bytes ?? 0;
    while ((this.#waiting[0]?.at ?? Infinity) <= position) this.#waiting.shift()?.settle();
  }

  /** Replaces each switch with the changes to its messages. */
  async #expanded(items: readonly Item[]): Promise<AnyFeedItem[]> {
    const all: AnyFeedItem[] = [];
    for (const item of items) {
      const { change: record } = item;
      if (!isSwitch(record)) all.push(item as AnyFeedItem);
      else
        await this.#people.use(item.pseudonym, async (person) => {
          const { key } = person;
          if (key?.id !== item.personId) return;
          for (const change of await reportedChanges(person, record))
            all.push({
              ...item,
              change,
              get encrypted(): Uint8Array {
                return encrypt(key.cipher, JOURNAL_PURPOSE, JSON.stringify(change));
              },
            });
        });
    }
    return all;
  }

  async #unerased(items: readonly Item[]): Promise<Item[]> {
    const keys = await this.#keysOf(items.map(({ pseudonym }) => pseudonym));
    return items.filter(({ pseudonym, personId }) => keys.get(pseudonym)?.id === personId);
  }

  async #keysOf(pseudonyms: readonly string[]): Promise<Keys> {
    const keys: Keys = new Map();
    await mapInParallel([...new Set(pseudonyms)], async (pseudonym) => {
      // One damaged key must not stop the events of everyone else in the partition.
      keys.set(pseudonym, await this.#people.keyOf(pseudonym).catch(ignoreDamage));
    });
    return keys;
  }
}

async function itemsIn(entry: Uint8Array, keys: Keys): Promise<Item[]> {
  const items: Item[] = [];
  for (const record of recordsOf(entry)) {
    const pseudonym = pseudonymIn(record);
    const { personId, encrypted } = contentOf(record);
    const key = keys.get(pseudonym);
    if (encrypted.length > SLICE_BYTES) await personSlice(pseudonym);
    const change = key?.id === personId ? reportedIn(key, encrypted) : undefined;
    if (key !== undefined && change !== undefined)
      items.push({ pseudonym, name: key.name, personId, change, encrypted });
  }
  return items;
}
