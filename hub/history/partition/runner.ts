import { ConcordError, isStoreFull } from "../../../common/errors.ts";
import type { Routing } from "../../cluster/hubs.ts";
import { personSlice } from "../../load/time-slices.ts";
import type { Groups } from "./groups.ts";
import { closedError, type FlushControl, type LoadedPeople } from "./loaded-people.ts";
import type { Person } from "./person.ts";
import { removeReleased } from "./writes.ts";

/** Work on one person's history. It can be called at any hub, and runs at the person's owner. */
export type ForPerson<Args, Result> = (pseudonym: string, args: Args, signal?: AbortSignal) => Promise<Result>;
type Work<Args, Result> = (person: Person, args: Args, signal?: AbortSignal) => Result | Promise<Result>;
type Step<Result> = (person: Person) => Result | Promise<Result>;

/** A job is the form in which a `ForPerson` call is sent to the person's owner. */
export interface Job<Args> {
  readonly pseudonym: string;
  readonly args: Args;
}

/** Up to this many requests for one person run without waiting for a time slice. */
const BURST_WRITES = 4;
const SMALL_WRITE_BYTES = 4096;

/** Runs work on people's histories, and responds only with what is durable. */
export class Runner {
  readonly #people: LoadedPeople;
  readonly #flusher: FlushControl;
  readonly #groups: Groups;
  #running = 0;
  /** Present once `stop` has been called. It resolves when no work is running. */
  #stopped: PromiseWithResolvers<void> | undefined;
  /** The error of a write that was acknowledged before it was durable. */
  #lostWrite: Error | undefined;

  constructor(people: LoadedPeople, flusher: FlushControl, groups: Groups) {
    this.#people = people;
    this.#flusher = flusher;
    this.#groups = groups;
  }

  /** Defines work that needs to run at the owner of a pseudonym. See `Hubs.atOwner`. */
  define<Args, Result>(name: string, work: ForPerson<Args, Result>, routing?: Routing): ForPerson<Args, Result> {
    const { hubs } = this.#people.services;
    const call = hubs.atOwner(name, (job: Job<Args>, signal) => work(job.pseudonym, job.args, signal), routing);
    return (pseudonym, args, signal) => call(hubs.partitionOf(pseudonym), { pseudonym, args }, signal);
  }

  /** Defines work that does its own locking, and that may be repeated. */
  defineUse<Args, Result>(name: string, work: Work<Args, Result>): ForPerson<Args, Result> {
    const run: ForPerson<Args, Result> = (pseudonym, args, signal) =>
      this.use(pseudonym, (person) => work(person, args, signal));
    return this.define(name, run, { isRepeatable: true });
  }

  defineRead<Args, Result>(name: string, read: Work<Args, Result>): ForPerson<Args, Result> {
    const run: ForPerson<Args, Result> = (pseudonym, args) => this.read(pseudonym, (person) => read(person, args));
    return this.define(name, run, { isRepeatable: true });
  }

  defineWrite<Args, Result>(name: string, write: Work<Args, Result>, routing?: Routing): ForPerson<Args, Result> {
    return this.define(name, (pseudonym, args) => this.write(pseudonym, (person) => write(person, args)), routing);
  }

  /** Like `read` and `write`, this fails unless this hub owns the person. */
  use<Result>(pseudonym: string, work: Step<Result>): Promise<Result> {
    return this.#run("use", pseudonym, work);
  }

  /** Runs a read, and resolves when everything that it saw is durable. */
  read<Result>(pseudonym: string, read: Step<Result>): Promise<Result> {
    return this.#run("read", pseudonym, read);
  }

  /** Runs a write under the person's lock, and resolves when it is durable. */
  write<Result>(pseudonym: string, write: Step<Result>): Promise<Result> {
    return this.#run("write", pseudonym, write);
  }

  /** Applies backpressure to bulk work while flushes are behind. It waits at a lower pressure than ordinary writes. */
  admitBulk(pseudonym: string): Promise<void> | undefined {
    const partition = this.#people.ifRunning(this.#people.services.hubs.partitionOf(pseudonym));
    return partition && this.#flusher.isBehind(partition, pseudonym)
      ? this.#flusher.admit(partition, pseudonym, true)
      : undefined;
  }

  /**
   * Waits until a write is durable and has reached the members of a group and the attachments.
   *
   * @param startOffset - the offset of the partition's writer before the write added its first record
   */
  async finishWrite(person: Person, startOffset: number, mayReturnEarly: boolean): Promise<void> {
    const isSmall = person.partition.writer.offset - startOffset <= SMALL_WRITE_BYTES;
    this.#flusher.afterWrite(person, isSmall && !mayReturnEarly && this.#running === 1);
    const hasEffects = person.tail.copies.length > 0 || person.tail.released.size > 0;
    if (mayReturnEarly && !hasEffects) {
      person.durable.catch((error: unknown) => (this.#lostWrite ??= error as Error));
      return;
    }
    try {
      await person.durable;
    } catch (cause) {
      // The entry that a full store rejected was not written, but a large write may have begun in an earlier entry.
      const isNoneDurable = person.partition.writer.durableEnd.offset <= startOffset;
      throw isStoreFull(cause) && isNoneDurable ? cause : unknownOutcome(cause as Error);
    }
    if (person.withdrawing !== undefined) await person.withdrawing;
    // The write has succeeded. If one of these steps fails, the next flush repeats it and reports the error.
    if (hasEffects) await Promise.allSettled([this.#groups.copyAfterWrite(person), removeReleased(person)]);
  }

  /** Rejects new work, and resolves when the running work has ended. */
  async stop(): Promise<void> {
    this.#stopped ??= Promise.withResolvers();
    this.#noteIdle();
    await this.#stopped.promise;
  }

  checkNoneLost(): void {
    if (this.#lostWrite !== undefined) throw unknownOutcome(this.#lostWrite);
  }

  /**
   * Runs a use, a read or a write. They share one function because every send runs three of them, and each async call
   * allocates a frame.
   */
  async #run<Result>(kind: "use" | "read" | "write", pseudonym: string, work: Step<Result>): Promise<Result> {
    if (this.#stopped !== undefined) throw closedError();
    const { hubs, settings } = this.#people.services;
    let person: Person | undefined;
    this.#running += 1;
    try {
      const number = hubs.partitionOf(pseudonym);
      const partition = this.#people.ifRunning(number) ?? (await this.#people.running(number));
      person = partition.acquire(pseudonym);
      if (!person.isLoaded) await person.load();
      // Work that does its own locking, such as a backup, may use the files directly.
      if (kind === "use" && !person.isListed) await person.list();
      if (kind !== "write") {
        const result = await work(person);
        if (kind === "read") await person.settled();
        return result;
      }
      if (
        person.admitting.isLocked ||
        isBurst(person) ||
        partition.mayBeFull ||
        this.#flusher.isBehind(partition, pseudonym)
      )
        await this.#admit(person);
      const startOffset = partition.writer.offset;
      let result: Result;
      try {
        result = await person.writing.run(work.bind(undefined, person));
      } catch (error) {
        // A rejection reveals the state of the history too.
        await person.settled();
        throw error;
      }
      await this.finishWrite(person, startOffset, !settings.sync);
      return result;
    } finally {
      person?.partition.release(person);
      this.#running -= 1;
      this.#noteIdle();
    }
  }

  /** Backpressure has its own queue, so that writes keep their order while flushes continue. */
  #admit(person: Person): Promise<void> {
    return person.admitting.run(async () => {
      // A long queue of writes would otherwise pass the check together, and then run as one step.
      if (isBurst(person)) await person.writing.run(() => personSlice(person.pseudonym));
      await person.partition.checkSpace();
      await this.#flusher.admit(person.partition, person.pseudonym);
    });
  }

  #noteIdle(): void {
    if (this.#running === 0) this.#stopped?.resolve();
  }
}

const isBurst = ({ users, followers }: Person): boolean => users > followers.size + BURST_WRITES;

const unknownOutcome = (cause: Error): ConcordError =>
  new ConcordError(
    "CONCORD_OUTCOME_UNKNOWN",
    `The journal did not confirm a write: ${cause.message}. Repeat it with the same id or idempotency key`,
    { cause },
  );
