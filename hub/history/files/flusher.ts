import { setTimeout as sleep } from "node:timers/promises";
import { ConcordError } from "../../../common/errors.ts";
import type { FlushControl } from "../partition/flush-control.ts";
import { flush } from "./flush.ts";
import type { Groups } from "../partition/groups.ts";
import { ignore, mapInParallel } from "../../../common/concurrency.ts";
import { isDamaged } from "../parquet/files.ts";
import type { Partition } from "../partition/partition.ts";
import type { LoadedPeople } from "../partition/loaded-people.ts";
import type { Person } from "../partition/person.ts";
import { rowAt } from "../partition/reads.ts";
import { commitPatch } from "../partition/writes.ts";

const WAITING_CHANGES = 1000;
/** A flush would delay the next writes of a lone writer, so it waits for a pause, or for this many changes. */
const LONE_WRITER = { pauseMs: 100, changes: 10_000 } as const;
const OLDEST_CHANGE_MS = 15 * 60_000;
const PARALLEL_FLUSHES = 8;
/** After a failure, a flush keeps its slot this long, which bounds the attempts while the storage is down. */
const RETRY_MS = 1000;
/** At this pressure, writers wait for flushes. */
export const PRESSURE_MAX = 2;
/** Bulk writes, and people with this many unflushed bytes, wait at this lower pressure to leave room for others. */
const BUSY = { bytes: 4096, pressureMax: 0.75 * PRESSURE_MAX } as const;
/** Up to these limits, the writes of other people pass while one person waits for a flush. */
const BYSTANDER = { pressureMax: 4 * PRESSURE_MAX, peopleMax: 1000 } as const;
/** Writers that do not wait for each sync wait when this much of a partition is not durable. */
const UNSYNCED_BYTES = 256 * 1024;

/** Decides when people are flushed, and slows writers down when flushes fall behind. */
export class Flusher implements FlushControl {
  readonly #people: LoadedPeople;
  readonly #groups: Groups;
  /** The people who wait for a slot or have one. */
  readonly #scheduled = new Set<Person>();
  readonly #due = new Set<Person>();
  /** The people with the oldest changes in partitions under pressure. They skip the `#due` queue, which can be long. */
  readonly #urgent = new Set<Person>();
  #started = 0;
  readonly #failures = new WeakMap<Person, Error>();
  /** For each partition with waiting writers, a promise that resolves when its next flush ends. */
  readonly #progress = new WeakMap<Partition, PromiseWithResolvers<void>>();
  /** The error of the last flush, if it failed. */
  failure: Error | undefined;

  constructor(people: LoadedPeople, groups: Groups) {
    this.#people = people;
    this.#groups = groups;
  }

  /** Starts the flushes that are due, and trims the journal. */
  async tick(): Promise<void> {
    const nowMs = Date.now();
    await Promise.allSettled(
      this.#people.numbers.map(async (number) => {
        const partition = await this.#people.running(number);
        for (const person of partition.retaining) if (this.#isDue(person, nowMs)) this.#schedule(person);
        this.#relieve(partition);
        partition.renew(nowMs);
        await partition.trim();
      }),
    );
  }

  /** Returns whether `admit` could make a write wait. */
  isBehind(partition: Partition, person?: Person): boolean {
    const { writer } = partition;
    return (
      writer.offset - writer.durableEnd.offset > UNSYNCED_BYTES || partition.pressureFor(person) >= BUSY.pressureMax
    );
  }

  /** Resolves when the partition can accept a write. With `person`, it also considers that person's backlog. */
  async admit(partition: Partition, person?: Person, isBulk = false): Promise<void> {
    const { writer } = partition;
    if (writer.offset - writer.durableEnd.offset > UNSYNCED_BYTES) await writer.durable.catch(ignore);
    while (partition.isRunning && partition.pressureFor(person) >= BUSY.pressureMax) {
      this.#relieve(partition);
      const [oldest] = partition.retaining;
      const cause = oldest && this.#failures.get(oldest);
      const isHeldEarly = isBulk || (person !== undefined && isBusy(person));
      if (partition.pressureFor(person) < PRESSURE_MAX && (cause !== undefined || !isHeldEarly)) return;
      if (cause !== undefined)
        throw new ConcordError(
          "CONCORD_UNHEALTHY",
          "The history cannot write its files, and too many changes are waiting. Check the storage, then try again",
          { cause },
        );
      if (!isBulk && person !== undefined && isBystander(person)) return;
      const progress = this.#progress.get(partition) ?? Promise.withResolvers();
      this.#progress.set(partition, progress);
      await progress.promise;
    }
  }

  afterWrite(person: Person, isAlone = false): void {
    if (person.waiting >= (isAlone ? LONE_WRITER.changes : WAITING_CHANGES)) this.#schedule(person);
    this.#relieve(person.partition);
  }

  /** Flushes all people in these partitions who have changes now, unless the deadline passes first. */
  async flushAll(partitions: readonly Partition[], deadlineMs = Infinity): Promise<void> {
    let failure: Error | undefined;
    const people = partitions.flatMap(({ retaining }) => [...retaining]);
    await mapInParallel(people, async (person) => {
      // One person's problem must not keep the others from being flushed.
      if (Date.now() < deadlineMs) await this.flush(person).catch((error: unknown) => (failure ??= error as Error));
    });
    if (failure !== undefined) throw failure;
    await Promise.all(partitions.map((partition) => partition.trim()));
  }

  async flush({ partition, pseudonym }: Person): Promise<void> {
    const person = partition.acquire(pseudonym);
    try {
      await person.load();
      await person.filing.run(async () => {
        if (person.needs === undefined) return;
        await this.#interruptAbandoned(person);
        await flush(this.#groups, person);
      });
    } finally {
      partition.release(person);
    }
  }

  #isDue(person: Person, nowMs: number): boolean {
    const { flushAfterMs } = this.#people.services.settings;
    const { needs, tail, lastChangeMs } = person;
    // A time in the future means that the clock was set back, which must not postpone a flush.
    const since = (timeMs: number): number => Math.abs(nowMs - timeMs);
    return (
      this.#failures.has(person) ||
      (person.waiting >= WAITING_CHANGES && since(lastChangeMs) >= LONE_WRITER.pauseMs) ||
      (tail.copies.length > 0 && since(lastChangeMs) >= RETRY_MS) ||
      (tail.rows.size > 0 && since(lastChangeMs) >= flushAfterMs) ||
      since(needs?.timeMs ?? nowMs) >= Math.max(OLDEST_CHANGE_MS, flushAfterMs) ||
      (tail.open.size > 0 && this.#abandoned(person, nowMs).length > 0)
    );
  }

  #abandoned({ tail }: Person, nowMs: number): number[] {
    const { interruptAfterMs } = this.#people.services.settings;
    return [...tail.open].flatMap(([position, timeMs]) =>
      Math.abs(nowMs - timeMs) >= interruptAfterMs ? position : [],
    );
  }

  /** Closes the open messages whose writer has gone. */
  #interruptAbandoned(person: Person): Promise<void> {
    return person.writing.run(async () => {
      for (const position of this.#abandoned(person, Date.now())) {
        const row = await rowAt(person, position).catch((error: unknown) => {
          if (!isDamaged(error)) throw error;
        });
        if (row?.status === "open") commitPatch(person, row, { status: "interrupted" });
        else person.tail.open.delete(position);
      }
    });
  }

  #relieve(partition: Partition): void {
    if (!partition.isRunning || partition.pressure < 1) return;
    let count = 0;
    for (const person of partition.retaining) {
      if ((count += 1) > PARALLEL_FLUSHES) return;
      this.#schedule(person, this.#urgent);
    }
  }

  #schedule(person: Person, queue = this.#due): void {
    if (this.#scheduled.has(person)) {
      if (queue === this.#urgent && this.#due.delete(person)) queue.add(person);
      return;
    }
    this.#scheduled.add(person);
    queue.add(person);
    if (this.#scheduled.size - this.#due.size - this.#urgent.size < PARALLEL_FLUSHES) void this.#work();
  }

  /**
   * Takes the next person from the queues. Every fourth comes from `#due`, so that constant pressure cannot starve it.
   */
  #next(): Person | undefined {
    const isDueNext = this.#urgent.size === 0 || ((this.#started += 1) % 4 === 0 && this.#due.size > 0);
    const queue = isDueNext ? this.#due : this.#urgent;
    const [person] = queue;
    if (person !== undefined) queue.delete(person);
    return person;
  }

  #wake(partition: Partition): void {
    this.#progress.get(partition)?.resolve();
    this.#progress.delete(partition);
  }

  async #work(): Promise<void> {
    for (let next = this.#next(); next !== undefined; next = this.#next()) {
      const person = next;
      try {
        await this.flush(person);
        this.#failures.delete(person);
        this.failure = undefined;
      } catch (error) {
        if (person.partition.isRunning) await this.#failed(person, error as Error);
      }
      this.#scheduled.delete(person);
      this.#wake(person.partition);
      // This runs after the loop has taken its next person, so that the number of running flushes is right.
      queueMicrotask(() => this.#relieve(person.partition));
    }
  }

  async #failed(person: Person, error: Error): Promise<void> {
    this.#failures.set(person, (this.failure = error));
    this.#people.services.logger?.error("A flush failed and will be retried", {
      event: "history.flush_failed",
      detail: error.message,
    });
    this.#wake(person.partition);
    await sleep(RETRY_MS, undefined, { ref: false });
  }
}

const bytesOf = ({ tail }: Person): number => [...tail.rows.values()].reduce((sum, { json }) => sum + json.length, 0);

function isBusy({ tail }: Person): boolean {
  let bytes = 0;
  for (const { json } of tail.rows.values()) if ((bytes += json.length) >= BUSY.bytes) return true;
  return false;
}

/** Caches the size of each partition's largest tail, because every waiting write needs it after every flush. */
const LARGEST_TAILS = new WeakMap<Partition, { readonly state: string; readonly bytes: number }>();

/** Returns whether a single other person has filled the partition, while this one has written little. */
function isBystander(person: Person): boolean {
  const { partition } = person;
  const { retaining, journalBytes, pressure } = partition;
  if (pressure >= BYSTANDER.pressureMax || retaining.size > BYSTANDER.peopleMax) return false;
  const state = `${journalBytes} ${retaining.size}`;
  let largest = LARGEST_TAILS.get(partition);
  if (largest?.state !== state)
    LARGEST_TAILS.set(partition, (largest = { state, bytes: Math.max(...[...retaining].map(bytesOf)) }));
  return largest.bytes > journalBytes / 4 && bytesOf(person) < journalBytes / 64;
}
