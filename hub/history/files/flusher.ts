import { setTimeout as sleep } from "node:timers/promises";
import { ConcordError } from "../../../common/errors.ts";
import { flush } from "./flush.ts";
import type { Groups } from "../partition/groups.ts";
import { ignore, mapInParallel } from "../../../common/concurrency.ts";
import { stepSlice } from "../../load/time-slices.ts";
import { isDamaged } from "../parquet/files.ts";
import { BULK_PRESSURE_MAX, type Partition, PRESSURE_MAX } from "../partition/partition.ts";
import type { FlushControl, LoadedPeople } from "../partition/loaded-people.ts";
import { Dormant } from "../partition/dormant.ts";
import type { Person } from "../partition/person.ts";
import { rowAt } from "../partition/reads.ts";
import { commitPatch } from "../partition/writes.ts";

const WAITING_CHANGES = 1000;
/** A flush would delay the next writes of a lone writer, so it waits for a pause, or for this many changes. */
const LONE_WRITER = { pauseMs: 100, changes: 10_000 } as const;
const OLDEST_CHANGE_MS = 15 * 60_000;
/** The oldest changes are due earlier by this much for each waiting person, so that the last flush is still in time. */
const FLUSH_MS = 3;
const PARALLEL_FLUSHES = 8;
/**
 * The recipients of bulk messages have their own queue and slots, so that no other flush waits behind a campaign. A
 * bucket needs more slots, because it takes longer to respond. Those beyond `queued` wait for the next tick.
 */
const BULK = { parallel: 8, parallelInBucket: 32, queued: 4096 } as const;
/** After a failure, a flush keeps its slot this long, which bounds the attempts while the storage is down. */
const RETRY_MS = 1000;
/** A person with this many unflushed bytes is busy. */
const BUSY_BYTES = 4096;
/** Up to these limits, the writes of other people pass while one person waits for a flush. */
const BYSTANDER = { pressureMax: 4 * PRESSURE_MAX, peopleMax: 1000 } as const;
/** Writers that do not wait for each sync wait when this much of a partition is not durable. */
const UNSYNCED_BYTES = 256 * 1024;

/** A flush that waits for a slot or has one. */
type Job = Pick<Person, "partition" | "pseudonym">;

type Kind = "bulk" | "other";

interface Flushes {
  readonly jobs: Map<string, Job>;
  /** The error of each person's last flush, if it failed. */
  readonly failures: Map<string, Error>;
  /** Present while writers wait. It resolves when the next flush ends. */
  progress?: PromiseWithResolvers<void> | undefined;
}

/** Decides when people are flushed, and slows writers down when flushes fall behind. */
export class Flusher implements FlushControl {
  readonly #people: LoadedPeople;
  readonly #groups: Groups;
  readonly #partitions = new WeakMap<Partition, Flushes>();
  readonly #due = new Set<Job>();
  /** The people with the oldest changes in partitions under pressure. They skip the `#due` queue, which can be long. */
  readonly #urgent = new Set<Job>();
  readonly #bulk = new Set<Job>();
  readonly #workers: Record<Kind, number> = { bulk: 0, other: 0 };
  #started = 0;
  /** The error of the last flush, if it failed. */
  failure: Error | undefined;

  constructor(people: LoadedPeople, groups: Groups) {
    this.#people = people;
    this.#groups = groups;
  }

  /** Starts the flushes that are due, and trims the journal. */
  async tick(): Promise<void> {
    const nowMs = Date.now();
    const waiting = this.#people.partitions.reduce((sum, { retainingPeople }) => sum + retainingPeople, 0);
    const oldestMs = Math.max(OLDEST_CHANGE_MS - FLUSH_MS * waiting, this.#people.services.settings.flushAfterMs);
    await Promise.allSettled(
      this.#people.numbers.map(async (number) => {
        const partition = await this.#people.running(number);
        const slice = stepSlice("flushes");
        if (slice !== undefined) await slice;
        this.#scheduleDue(partition, nowMs, oldestMs);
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
      writer.offset - writer.durableEnd.offset > UNSYNCED_BYTES || partition.pressureFor(pseudonym) >= BULK_PRESSURE_MAX
    );
  }

  /** Resolves when the partition can accept a write. With `pseudonym`, it also considers that person's backlog. */
  async admit(partition: Partition, pseudonym?: string, isBulk = false): Promise<void> {
    const { writer } = partition;
    if (writer.offset - writer.durableEnd.offset > UNSYNCED_BYTES) await writer.durable.catch(ignore);
    while (partition.isRunning && partition.pressureFor(pseudonym) >= BULK_PRESSURE_MAX) {
      this.#relieve(partition);
      const flushes = this.#flushesOf(partition);
      const [oldest] = partition.pressing;
      const cause = oldest && flushes.failures.get(oldest.pseudonym);
      const person = pseudonym === undefined ? undefined : partition.peek(pseudonym);
      const isHeldEarly = isBulk || (person !== undefined && isBusy(person));
      if (partition.pressureFor(pseudonym) < PRESSURE_MAX && (cause !== undefined || !isHeldEarly)) return;
      if (cause !== undefined)
        throw new ConcordError(
          "CONCORD_UNHEALTHY",
          "The history cannot write its files, and too many changes are waiting. Check the storage, then try again",
          { cause },
        );
      if (!isBulk && person !== undefined && isBystander(person)) return;
      await (flushes.progress ??= Promise.withResolvers()).promise;
    }
  }

  afterWrite(person: Person, isAlone = false): void {
    if (person.waiting >= (isAlone ? LONE_WRITER.changes : WAITING_CHANGES))
      this.#schedule(person.partition, person.pseudonym, this.#due);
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
    const flushes = this.#partitions.get(partition) ?? { jobs: new Map(), failures: new Map() };
    this.#partitions.set(partition, flushes);
    return flushes;
  }

  #scheduleDue(partition: Partition, nowMs: number, oldestMs: number): void {
    const { failures } = this.#flushesOf(partition);
    // Those who are queued already count too, so each partition has an equal share of the queue.
    let room = BULK.queued / this.#people.services.hubs.ownership.claims.size;
    for (const person of failures.size > 0 ? partition.retaining : this.#mayBeDue(partition, nowMs)) {
      if (!this.#isDue(person, nowMs, oldestMs) && !failures.has(person.pseudonym)) continue;
      const isBulk = person instanceof Dormant || person.hasOnlyBulkMessages;
      if (!isBulk || (room -= 1) >= 0) this.#schedule(partition, person.pseudonym, isBulk ? this.#bulk : this.#due);
    }
  }

  /** Yields the people who may be due. The dormant ones are in order, so the first that is too recent ends the scan. */
  *#mayBeDue(partition: Partition, nowMs: number): Generator<Person | Dormant> {
    yield* partition.retainingAwake;
    for (const person of partition.retaining) {
      if (!(person instanceof Dormant)) continue;
      if (Math.abs(nowMs - person.needs.timeMs) < this.#people.services.settings.flushAfterMs) return;
      yield person;
    }
  }

  #isDue(person: Person | Dormant, nowMs: number, oldestMs: number): boolean {
    const { flushAfterMs } = this.#people.services.settings;
    const { needs, tail, lastChangeMs } = person;
    // A time in the future means that the clock was set back, which must not postpone a flush.
    const since = (timeMs: number): number => Math.abs(nowMs - timeMs);
    if (since(needs?.timeMs ?? nowMs) >= oldestMs) return true;
    if (person.waitingMessages > 0 && since(lastChangeMs) >= flushAfterMs) return true;
    if (person instanceof Dormant) return false;
    return (
      (person.waiting >= WAITING_CHANGES && since(lastChangeMs) >= LONE_WRITER.pauseMs) ||
      (tail.copies.length > 0 && since(lastChangeMs) >= RETRY_MS) ||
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
    for (const { pseudonym } of partition.pressing) {
      if ((count += 1) > PARALLEL_FLUSHES) return;
      this.#schedule(partition, pseudonym, this.#urgent);
    }
  }

  #schedule(partition: Partition, pseudonym: string, queue: Set<Job>): void {
    const { jobs } = this.#flushesOf(partition);
    let job = jobs.get(pseudonym);
    if (job === undefined) jobs.set(pseudonym, (job = { partition, pseudonym }));
    // A job that waits can move to a more urgent queue.
    else if (queue === this.#bulk || !(this.#bulk.delete(job) || (queue === this.#urgent && this.#due.delete(job))))
      return;
    queue.add(job);
    const bulkSlots = partition.services.folder.isLocal === true ? BULK.parallel : BULK.parallelInBucket;
    const [kind, slots] =
      queue === this.#bulk ? (["bulk", bulkSlots] as const) : (["other", PARALLEL_FLUSHES] as const);
    if (this.#workers[kind] < slots) void this.#work(kind);
  }

  /** Takes the next job. Every fourth of the others comes from `#due`, so that constant pressure cannot starve it. */
  #next(kind: Kind): Job | undefined {
    const isDueNext = (): boolean => this.#urgent.size === 0 || ((this.#started += 1) % 4 === 0 && this.#due.size > 0);
    const queue = kind === "bulk" ? this.#bulk : isDueNext() ? this.#due : this.#urgent;
    const [job] = queue;
    if (job !== undefined) queue.delete(job);
    return job;
  }

  #wake(partition: Partition): void {
    const flushes = this.#flushesOf(partition);
    flushes.progress?.resolve();
    flushes.progress = undefined;
  }

  async #work(kind: Kind): Promise<void> {
    this.#workers[kind] += 1;
    for (let job = this.#next(kind); job !== undefined; job = this.#next(kind)) {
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
    this.#workers[kind] -= 1;
  }

  async #failed({ partition, pseudonym }: Job, error: Error): Promise<void> {
    this.#flushesOf(partition).failures.set(pseudonym, (this.failure = error));
    this.#people.services.logger?.error("A flush failed and will be retried", {
      event: "history.flush_failed",
      detail: error.message,
    });
    this.#wake(partition);
    await sleep(RETRY_MS, undefined, { ref: false });
  }
}

const bytesOf = ({ tail }: Person | Dormant): number =>
  [...tail.rows.values()].reduce((sum, { json }) => sum + json.length, 0);

function isBusy({ tail }: Person): boolean {
  let bytes = 0;
  for (const { json } of tail.rows.values()) if ((bytes += json.length) >= BUSY_BYTES) return true;
  return false;
}

/** Caches the size of each partition's largest tail, because every waiting write needs it after every flush. */
const LARGEST_TAILS = new WeakMap<Partition, { readonly state: string; readonly bytes: number }>();

/** Returns whether a single other person has filled the partition, while this one has written little. */
function isBystander(person: Person): boolean {
  const { partition } = person;
  const { retainingPeople, journalBytes, pressure } = partition;
  if (pressure >= BYSTANDER.pressureMax || retainingPeople > BYSTANDER.peopleMax) return false;
  const state = `${journalBytes} ${retainingPeople}`;
  let largest = LARGEST_TAILS.get(partition);
  if (largest?.state !== state) {
    largest = { state, bytes: Math.max(...Array.from(partition.retaining, bytesOf)) };
    LARGEST_TAILS.set(partition, largest);
  }
  return largest.bytes > journalBytes / 4 && bytesOf(person) < journalBytes / 64;
}
