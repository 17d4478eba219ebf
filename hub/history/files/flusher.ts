import { setTimeout as sleep } from "node:timers/promises";
import { ConcordError } from "../../../common/errors.ts";
import { flush } from "./flush.ts";
import type { Groups } from "../partition/groups.ts";
import { ignore, mapInParallel } from "../../../common/concurrency.ts";
import { stepSlice } from "../../load/time-slices.ts";
import { isDamaged } from "../parquet/files.ts";
import type { Partition } from "../partition/partition.ts";
import type { FlushControl, LoadedPeople } from "../partition/loaded-people.ts";
import {
  admission,
  BUSY_BYTES,
  BYSTANDERS_MAX,
  flushNeed,
  isBystander,
  isDueAfterWrite,
  PRESSURE,
  RETRY_MS,
  type Unflushed,
} from "../../load/flush-rules.ts";
import type { Person } from "../partition/person.ts";
import { rowAt } from "../partition/reads.ts";
import { commitPatch } from "../partition/writes.ts";

/** A bucket needs more flushes at a time, because it takes longer to respond. */
const PARALLEL_FLUSHES = { local: 8, remote: 32 } as const;
/** Writers that do not wait for each sync wait when this much of a partition is not durable. */
const UNSYNCED_BYTES = 256 * 1024;

/** A flush that waits for a slot or has one. */
type Job = Pick<Person, "partition" | "pseudonym">;

interface Flushes {
  readonly jobs: Map<string, Job>;
  /** The error of each person's last flush, if it failed. */
  readonly failures: Map<string, Error>;
  /** Present while writers wait. It resolves when the next flush ends. */
  progress?: PromiseWithResolvers<void> | undefined;
}

/** Runs the flushes and holds back the writes that `flush-rules.ts` calls for. */
export class Flusher implements FlushControl {
  readonly #people: LoadedPeople;
  readonly #groups: Groups;
  readonly #partitions = new WeakMap<Partition, Flushes>();
  readonly #due = new Set<Job>();
  /** The flushes that somebody waits for, as in a partition under pressure. They skip `#due`, which can be long. */
  readonly #urgent = new Set<Job>();
  readonly #slots: number;
  #workers = 0;
  #started = 0;
  /** The error of the last flush, if it failed. */
  failure: Error | undefined;

  constructor(people: LoadedPeople, groups: Groups) {
    this.#people = people;
    this.#groups = groups;
    this.#slots = PARALLEL_FLUSHES[people.services.folder.isLocal === true ? "local" : "remote"];
  }

  /** Starts the flushes that are due, and trims the journal. */
  async tick(): Promise<void> {
    const nowMs = Date.now();
    const waiting = this.#people.partitions.reduce((sum, { retaining }) => sum + retaining.size, 0);
    await Promise.allSettled(
      this.#people.numbers.map(async (number) => {
        const partition = await this.#people.running(number);
        const slice = stepSlice("flushes");
        if (slice !== undefined) await slice;
        this.#scheduleDue(partition, nowMs, waiting);
        this.#relieve(partition);
        partition.renew(nowMs);
        await partition.trim();
      }),
    );
  }

  /** Returns whether `admit` could make a write wait. */
  isBehind(partition: Partition, pseudonym?: string): boolean {
    const { writer } = partition;
    return (
      writer.offset - writer.durableEnd.offset > UNSYNCED_BYTES || partition.pressureFor(pseudonym) >= PRESSURE.throttle
    );
  }

  /** Resolves when the partition can accept a write. With `pseudonym`, it also considers that person's backlog. */
  async admit(partition: Partition, pseudonym?: string, isBulk = false): Promise<void> {
    const { writer } = partition;
    if (writer.offset - writer.durableEnd.offset > UNSYNCED_BYTES) await writer.durable.catch(ignore);
    while (partition.isRunning && partition.pressureFor(pseudonym) >= PRESSURE.throttle) {
      this.#relieve(partition);
      const flushes = this.#flushesOf(partition);
      const [oldest] = partition.pressing;
      const cause = oldest && flushes.failures.get(oldest.pseudonym);
      const person = pseudonym === undefined ? undefined : partition.peek(pseudonym);
      const decision = admission({
        pressure: partition.pressureFor(pseudonym, cause !== undefined && !isBulk),
        isBulk,
        isBusy: person !== undefined && bytesOf(person, BUSY_BYTES) >= BUSY_BYTES,
        isFlushFailing: cause !== undefined,
        isBystander: () => person !== undefined && standsBy(person),
      });
      if (decision === "accept") return;
      if (decision === "reject")
        throw new ConcordError(
          "CONCORD_UNHEALTHY",
          "The history cannot write its files, and too many changes are waiting. Check the storage, then try again",
          { cause },
        );
      await (flushes.progress ??= Promise.withResolvers()).promise;
    }
  }

  afterWrite(person: Person, isAlone = false): void {
    if (isDueAfterWrite(person.waiting, isAlone)) this.#schedule(person.partition, person.pseudonym, this.#due);
    this.#relieve(person.partition);
  }

  /** Flushes all people in these partitions who have changes now, unless the deadline passes first. */
  async flushAll(partitions: readonly Partition[], deadlineMs = Infinity): Promise<void> {
    let failure: Error | undefined;
    const people = partitions.flatMap((partition) =>
      Array.from(partition.retaining, ({ pseudonym }) => ({ partition, pseudonym })),
    );
    await mapInParallel(people, async (person) => {
      // One person's problem must not keep the others from being flushed.
      if (Date.now() < deadlineMs) await this.flush(person).catch((error: unknown) => (failure ??= error as Error));
    });
    if (failure !== undefined) throw failure;
    await Promise.all(partitions.map((partition) => partition.trim()));
  }

  async flush({ partition, pseudonym }: Job): Promise<void> {
    const person = partition.acquire(pseudonym);
    try {
      await person.load();
      await person.filing.run(async () => {
        if (person.needs === undefined) return;
        await this.#interruptAbandoned(person);
        await flush(this.#groups, person);
      });
      this.#flushesOf(partition).failures.delete(pseudonym);
    } finally {
      partition.release(person);
    }
  }

  #flushesOf(partition: Partition): Flushes {
    return this.#partitions.getOrInsertComputed(partition, () => ({ jobs: new Map(), failures: new Map() }));
  }

  #scheduleDue(partition: Partition, nowMs: number, waitingPeople: number): void {
    const { failures } = this.#flushesOf(partition);
    const { flushAfterMs } = this.#people.services.settings;
    for (const person of partition.retaining) {
      const need = flushNeed(this.#unflushedOf(person, nowMs), flushAfterMs, waitingPeople);
      if (need !== "none" || failures.has(person.pseudonym))
        this.#schedule(partition, person.pseudonym, need === "urgent" ? this.#urgent : this.#due);
    }
  }

  #unflushedOf(person: Person, nowMs: number): Unflushed {
    const { needs, tail, lastChangeMs } = person;
    return {
      // A time in the future means that the clock was set back, which must not postpone a flush.
      ageMs: Math.abs(nowMs - (needs?.timeMs ?? nowMs)),
      idleMs: Math.abs(nowMs - lastChangeMs),
      changes: person.waiting,
      messages: person.waitingMessages,
      hasCopies: tail.copies.length > 0,
      hasAbandoned: tail.open.size > 0 && this.#abandoned(person, nowMs).length > 0,
    };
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
    if (!partition.isRunning || partition.pressure < PRESSURE.flush) return;
    let count = 0;
    for (const { pseudonym } of partition.pressing) {
      if ((count += 1) > this.#slots) return;
      this.#schedule(partition, pseudonym, this.#urgent);
    }
  }

  #schedule(partition: Partition, pseudonym: string, queue: Set<Job>): void {
    const { jobs } = this.#flushesOf(partition);
    let job = jobs.get(pseudonym);
    if (job === undefined) jobs.set(pseudonym, (job = { partition, pseudonym }));
    // A job that waits can move to the urgent queue.
    else if (queue === this.#due || !this.#due.delete(job)) return;
    queue.add(job);
    if (this.#workers < this.#slots) void this.#work();
  }

  /** Takes the next job. Every fourth one comes from `#due`, so that constant pressure cannot starve it. */
  #next(): Job | undefined {
    const isDueNext = this.#urgent.size === 0 || ((this.#started += 1) % 4 === 0 && this.#due.size > 0);
    const queue = isDueNext ? this.#due : this.#urgent;
    const [job] = queue;
    if (job !== undefined) queue.delete(job);
    return job;
  }

  #wake(partition: Partition): void {
    const flushes = this.#flushesOf(partition);
    flushes.progress?.resolve();
    flushes.progress = undefined;
  }

  async #work(): Promise<void> {
    this.#workers += 1;
    for (let job = this.#next(); job !== undefined; job = this.#next()) {
      const { partition, pseudonym } = job;
      try {
        await this.flush(job);
        this.failure = undefined;
      } catch (error) {
        if (partition.isRunning) await this.#failed(job, error as Error);
      }
      this.#flushesOf(partition).jobs.delete(pseudonym);
      this.#wake(partition);
      this.#relieve(partition);
    }
    this.#workers -= 1;
  }

  async #failed({ partition, pseudonym }: Job, error: Error): Promise<void> {
    this.#flushesOf(partition).failures.set(pseudonym, (this.failure = error));
    this.#people.services.logger?.error("A flush failed and will be retried", {
      event: "history.flush_failed",
      detail: error.message,
    });
    this.#wake(partition);
    // The flush keeps its slot, which bounds the attempts while the storage is down.
    await sleep(RETRY_MS, undefined, { ref: false });
  }
}

/** Returns the size of a person's tail. The count stops when it reaches `enough`. */
function bytesOf({ tail }: Person, enough = Infinity): number {
  let bytes = 0;
  for (const { json } of tail.rows.values()) if ((bytes += json.length) >= enough) break;
  return bytes;
}

/** Caches the size of each partition's largest tail, because every waiting write needs it after every flush. */
const LARGEST_TAILS = new WeakMap<Partition, { readonly state: string; readonly bytes: number }>();

function standsBy(person: Person): boolean {
  const { partition } = person;
  const { retaining, journalBytes } = partition;
  if (retaining.size > BYSTANDERS_MAX) return false;
  const state = `${journalBytes} ${retaining.size}`;
  let largest = LARGEST_TAILS.get(partition);
  if (largest?.state !== state) {
    largest = { state, bytes: Math.max(...Array.from(retaining, (each) => bytesOf(each))) };
    LARGEST_TAILS.set(partition, largest);
  }
  return isBystander(bytesOf(person), largest.bytes, journalBytes);
}
