import { op } from "../../../node/client/store/operations.ts";
import type { PutOperation } from "../../../node/contract/operations.ts";
import { InFlight } from "../../../common/in-flight.ts";
import { ConcordError, isStoreFull } from "../../../common/errors.ts";
import { type Claim, movedError, writeAsOwner } from "../../cluster/ownership.ts";
import { ConcordJournal } from "../../journal/concord-journal.ts";
import {
  FENCE,
  JournalWriter,
  type JournalPoint,
  type JournalSlice,
  type Receipt,
  recordsOf,
} from "../../journal/writer.ts";
import type { PersonKey } from "../keys/keys.ts";
import { FileStates } from "./file-states.ts";
import { fitted, HEAP_BYTES, MEMORY_BYTES } from "../../load/memory.ts";
import { probeWrites } from "../../load/space.ts";
import type { FeedItem, JournalListener } from "./listeners.ts";
import { UnconfirmedMerges } from "./unconfirmed-merges.ts";
import { ignore, Mutex } from "../../../common/concurrency.ts";
import { journalPressure, limitsFor, peoplePressure } from "../../load/flush-rules.ts";
import { PeopleInMemory } from "./people-in-memory.ts";
import { type OldestJournalEntry, Person } from "./person.ts";
import { feedPositionOf, holdForFeed, partitionName, putStart, startOf } from "./positions.ts";
import { ReadAhead } from "./read-ahead.ts";
import type { Services } from "./services.ts";
import { pseudonymIn, type Reported } from "./tail.ts";

/** All partitions of a hub together cache this many flushed people. */
const CACHED_PEOPLE = 10_000;
/** This is well below the shortest retention that a Kafka topic may have. */
const RENEWAL_MS = 6 * 3_600_000;
const LIMITS = limitsFor(MEMORY_BYTES, HEAP_BYTES);

/**
 * The people whose changes share one partition of the journal. After a failed append, the memory of a partition may
 * be ahead of the journal. The object then stops permanently, and a new one recovers from the journal.
 */
export class Partition {
  readonly services: Services;
  readonly claim: Claim;
  readonly unconfirmedMerges: UnconfirmedMerges;
  readonly writer: JournalWriter;
  readonly readAhead: ReadAhead;
  readonly fileStates = new FileStates(this);
  /** The pseudonyms of the people who have changed since the roster last read them. */
  readonly outdated = new Set<string>();
  /** Whether the saved activities include every change that has left the journal. See `confirmActivities`. */
  hasCurrentActivities = false;
  /** A full store has rejected the last append, and `checkSpace` has not found space since. */
  mayBeFull = false;
  /** The total size of the records so far, excluding repeats, and including the rows that a switch stands for. */
  newBytes: number;
  readonly #name: string;
  readonly #people: PeopleInMemory<Person>;
  /** The journal's offset when this object was opened. */
  readonly #openedAt: number;
  /** The events in each entry that is not durable yet, which save the feed decrypting it. */
  readonly #unconfirmed = new InFlight<number, FeedItem<Reported>[]>();
  readonly #fileWork = new Set<Promise<unknown>>();
  readonly #trimming = new Mutex();
  #trimmed: number;
  #renewedMs = Date.now();
  #failure: ConcordError | undefined;

  private constructor(services: Services, claim: Claim, merges: UnconfirmedMerges, start: number, end: JournalPoint) {
    this.services = services;
    this.claim = claim;
    this.unconfirmedMerges = merges;
    this.#name = partitionName(claim.number);
    this.#trimmed = start;
    this.newBytes = this.#openedAt = end.offset;
    const { ownership } = services.hubs;
    const expected = Math.ceil(ownership.partitions / Math.max(1, ownership.hubs().length));
    this.#people = new PeopleInMemory(Math.ceil(fitted(CACHED_PEOPLE) / expected));
    this.readAhead = new ReadAhead(expected);
    this.writer = new JournalWriter(services.journal, this.#name, end, {
      appended: (at, entry) => {
        this.#feed?.extend(at + 1, { items: this.#unconfirmed.get(at) ?? [], bytes: entry.length });
        this.#unconfirmed.delete(at);
      },
      failed: (error) => this.fail(error),
    });
  }

  /**
   * Sorts the journal's records by person. They are decrypted when the person is first needed.
   *
   * @param former - the failed object of the same claim
   */
  static async open(services: Services, claim: Claim, former?: Partition): Promise<Partition> {
    const name = partitionName(claim.number);
    // Skip the fence after a full store has rejected a write. That write certainly failed, and the fence would too.
    const wasFull = former !== undefined && isStoreFull(former.#failure?.cause);
    if (wasFull) await former.writer.durable.catch(ignore);
    const needsFence = services.isFenced && !wasFull;
    const end = await (needsFence ? takeOver(services, claim) : services.journal.end(name));
    const [start, merges, confirmed] = await Promise.all([
      startOf(services, claim.number),
      UnconfirmedMerges.open(services, claim),
      services.store.read(confirmationKey(services, claim)),
      services.hubs.isShared && services.restores.check(),
    ]);
    if (needsFence && start >= end)
      throw new ConcordError(
        "CONCORD_STORAGE_DAMAGED",
        `The journal partition ${name} ends at ${end}, but the store has read it up to ${start}. Check that the journal is the right one`,
      );
    const recovered = new Map<string, { needs: OldestJournalEntry; records: JournalSlice[] }>();
    let offset = 0;
    for await (const { at, entry } of start < end ? services.journal.read(name, start, NEVER) : []) {
      // The time 0 makes the flush due at once.
      const needs = { at, offset, newBytes: offset, timeMs: 0 };
      for (const record of recordsOf(entry))
        recovered.getOrInsert(pseudonymIn(record), { needs, records: [] }).records.push(record);
      offset += entry.length;
      if (at >= end - 1) break;
    }
    const partition = new Partition(services, claim, merges, start, { at: end, offset });
    partition.hasCurrentActivities = confirmed?.text() === `${start} ${services.restores.floor}`;
    partition.mayBeFull = wasFull;
    // The claim's roster stays valid, except for the people whose changes may have been lost.
    if (former !== undefined)
      for (const pseudonym of [...former.outdated, ...former.#people.pinned.keys()]) partition.outdated.add(pseudonym);
    // An append whose outcome was unknown may have added an entry.
    partition.#feed?.extend(end);
    for (const [pseudonym, { needs, records }] of recovered) {
      const person = partition.#people.acquire(new Person(pseudonym, partition));
      person.needs = needs;
      person.unreplayed = records;
      partition.#people.reset(person, "recovered");
      partition.release(person);
      partition.outdated.add(pseudonym);
    }
    return partition;
  }

  get isRunning(): boolean {
    return this.#failure === undefined && this.claim.isValid;
  }

  get #feed(): JournalListener | undefined {
    return this.claim.isValid ? this.services.feeds.get(this.claim.number) : undefined;
  }

  get cachedPeople(): number {
    return this.#people.size;
  }

  /** See `PeopleInMemory.retaining`. */
  get retaining(): ReadonlySet<Person> {
    return this.#people.retaining;
  }

  /** The size of the entries that are still needed. */
  get journalBytes(): number {
    const [oldest] = this.retaining;
    return this.writer.offset - (oldest?.needs?.offset ?? this.writer.offset);
  }

  /** See `PRESSURE`. */
  get pressure(): number {
    return Math.max(this.#peoplePressure(), this.journalPressure);
  }

  /** The people whose flushes lower the pressure, oldest first. */
  get pressing(): ReadonlySet<Person> {
    return this.#peoplePressure() < this.pressure ? this.retaining : this.#people.unflushed;
  }

  #peoplePressure(mayReject = false): number {
    const { size } = this.services.hubs.ownership.claims;
    return peoplePressure(this.#people.unflushed.size, LIMITS, size, mayReject);
  }

  /** The part of the pressure that comes from the size of the journal. */
  get journalPressure(): number {
    const { space, hubs } = this.services;
    const [oldest] = this.retaining;
    if (oldest?.needs === undefined) return 0;
    const { offset, newBytes } = oldest.needs;
    const use = {
      bytes: Math.max(this.writer.offset - offset, this.newBytes - newBytes),
      recoveredBytes: Math.max(0, this.#openedAt - offset),
      shareOfSpace: (this.newBytes - newBytes) / space.journalBytes,
    };
    return journalPressure(use, LIMITS, hubs.ownership.claims.size);
  }

  /** Returns the pressure that a write would add to. A person who waits for a flush already adds only to the journal. */
  pressureFor(pseudonym: string | undefined, mayReject = false): number {
    const state = pseudonym === undefined ? undefined : this.#people.peek(pseudonym)?.state;
    if (state !== undefined && state !== "flushed") return this.journalPressure;
    return mayReject ? Math.max(this.#peoplePressure(true), this.journalPressure) : this.pressure;
  }

  checkRunning(): void {
    if (!this.claim.isValid) throw movedError();
    if (this.#failure !== undefined) throw this.#failure;
  }

  /**
   * Rejects a write while the store is still full. A rejection by the journal would stop the partition, so a steady
   * stream of writes would make every read fail.
   */
  async checkSpace(): Promise<void> {
    if (!this.mayBeFull) return;
    await probeWrites(this.services).catch((error: unknown) => {
      // The write itself reports any other failure, with its outcome.
      if (isStoreFull(error)) throw error;
    });
    this.mayBeFull = false;
  }

  /** Returns the only object for this person, which may not be loaded yet. Pass it to `release` afterwards. */
  acquire(pseudonym: string): Person {
    this.checkRunning();
    return this.#people.acquire(this.#people.peek(pseudonym) ?? new Person(pseudonym, this));
  }

  /** Returns the person if they are in memory. If not, their key entry and files have all of their changes. */
  peek(pseudonym: string): Person | undefined {
    return this.isRunning ? this.#people.peek(pseudonym) : undefined;
  }

  release(person: Person): void {
    this.#people.release(person);
  }

  /** Adds a record to the journal. `change` is its `reportedChange`. */
  add(pseudonym: string, { name, id: personId }: PersonKey, encrypted: Uint8Array, change?: Reported): Receipt {
    // The journal itself rejects a former owner. Checking the claim here could split the records of one write.
    if (this.#failure !== undefined) throw this.#failure;
    const receipt = this.writer.add(Buffer.from(pseudonym + personId, "hex"), encrypted);
    if (change === undefined) return receipt;
    const items = this.#unconfirmed.get(receipt.at) ?? [];
    if (items.push({ pseudonym, name, personId, change, encrypted }) === 1) this.#unconfirmed.set(receipt.at, items);
    return receipt;
  }

  changed(person: Person): void {
    this.#people.changed(person);
    this.outdated.add(person.pseudonym);
  }

  flushed(person: Person): void {
    this.#people.reset(person, person.needs === undefined ? "flushed" : person.waiting > 0 ? "unflushed" : "retained");
  }

  /** Runs work that changes files. A successor of this partition lists the files only when all such work has ended. */
  async changeFiles<Result>(work: () => Promise<Result>): Promise<Result> {
    this.checkRunning();
    const running = work();
    this.#fileWork.add(running);
    return running.finally(() => this.#fileWork.delete(running));
  }

  /**
   * Moves an idle partition past the record that a former owner may have left at its end. If Kafka's retention removed
   * that record first, the saved position would point to a deleted entry.
   */
  renew(nowMs: number): void {
    if (!this.services.isFenced || Math.abs(nowMs - this.#renewedMs) < RENEWAL_MS) return;
    this.#renewedMs = nowMs;
    this.writer.touch();
  }

  /** Discards the entries that are no longer needed. */
  trim(): Promise<void> {
    return this.#trimming.run(async () => {
      let before = this.writer.durableEnd.at;
      for (const { needs } of this.retaining)
        if ((before = Math.min(before, needs?.at ?? before)) <= this.#trimmed) break;
      if (!this.isRunning) return;
      // Trimming makes room in a full store, so it cannot wait for the file states there.
      const isSaved = await this.fileStates.saveUnlessFull();
      if (before <= this.#trimmed) return;
      const feed = await feedPositionOf(this.services, this.claim.number);
      if (feed?.isOpen === true) before = Math.min(before, feed.at);
      if (before <= this.#trimmed) return;
      const writes = [putStart(this.services, this.claim.number, before)];
      if (isSaved && this.hasCurrentActivities) writes.push(this.#confirmation(before));
      const { store, journal } = this.services;
      try {
        await writeAsOwner(store, this.claim, writes);
      } catch (error) {
        if (!isStoreFull(error) || !(journal instanceof ConcordJournal)) throw error;
        // A full store accepts only deletions. A replay from the old start skips the gap, if an entry follows it.
        await writeAsOwner(store, this.claim, [op.delete(confirmationKey(this.services, this.claim))]);
        return journal.trim(this.#name, before - 1);
      }
      await journal.trim(this.#name, before);
      this.#trimmed = before;
    });
  }

  /**
   * Records that every person's activity has been checked against their files. The record contains the journal's start
   * and the restore floor, so a restore invalidates it, as does a trim in a full store.
   */
  confirmActivities(): Promise<void> {
    return this.#trimming.run(async () => {
      await this.fileStates.save();
      await writeAsOwner(this.services.store, this.claim, [this.#confirmation(this.#trimmed)]);
      this.hasCurrentActivities = true;
    });
  }

  #confirmation(start: number): PutOperation {
    const value = this.fileStates.isCertain() ? `${start} ${this.services.restores.floor}` : "uncertain";
    return op.put(confirmationKey(this.services, this.claim), value);
  }

  /** Stops because the outcome of a write is not known here. */
  fail(cause: unknown): void {
    const detail = cause instanceof Error ? cause.message : String(cause);
    this.services.logger?.error("A write to the journal failed", {
      event: "history.journal_failed",
      partition: this.#name,
      detail,
    });
    void this.stop(new ConcordError("CONCORD_UNHEALTHY", `The journal failed: ${detail}. Try again`, { cause }));
  }

  /** Resolves when this object no longer touches the storage. */
  async stop(reason: ConcordError): Promise<void> {
    this.#failure ??= reason;
    for (const person of this.#people.pinned.values()) for (const follower of person.followers) follower.wake();
    await Promise.allSettled([...this.#fileWork, this.trim()]);
  }
}

const confirmationKey = ({ prefix }: Services, { number }: Claim): string => `${prefix}directory/${number}`;

/** Returns the end of the partition, after which no former owner can append. */
async function takeOver(services: Services, claim: Claim): Promise<number> {
  const { journal, store, hubs } = services;
  const name = partitionName(claim.number);
  const end = (await journal.append(name, FENCE)) + 1;
  // If the claim still holds now, the fence of any later owner comes after this one.
  await writeAsOwner(store, claim, []);
  // Requests can arrive before this hub's feed is open.
  if (hubs.isShared) await holdForFeed(services, claim, end);
  return end;
}

const NEVER = new AbortController().signal;
