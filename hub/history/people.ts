import { ConcordError } from "../../node/contract/errors.ts";
import type { PersonKey } from "./keys.ts";
import { Partition } from "./partition.ts";
import type { Person } from "./person.ts";
import type { Services } from "./services.ts";

export const closedError = (): ConcordError => new ConcordError("CONCORD_STOPPED", "The history is closed");

/** Finds the partition of a person, and replaces a partition that has failed. */
export class People {
  readonly services: Services;
  readonly partitions: Partition[];
  readonly #recovering = new Map<number, Promise<Partition>>();
  #isStopped = false;

  private constructor(services: Services, partitions: Partition[]) {
    this.services = services;
    this.partitions = partitions;
  }

  static async open(services: Services): Promise<People> {
    const { partitions: length } = services.settings;
    return new People(services, await Promise.all(Array.from({ length }, (_, at) => Partition.open(services, at))));
  }

  numberOf(pseudonym: string): number {
    return Number.parseInt(pseudonym.slice(0, 8), 16) % this.partitions.length;
  }

  /** Returns a person's key without loading their history. */
  async keyOf(pseudonym: string): Promise<PersonKey | undefined> {
    return this.partitions[this.numberOf(pseudonym)]?.peek(pseudonym)?.key ?? this.services.keys.find(pseudonym);
  }

  /** Returns the loaded person. The caller passes it to `partition.release` afterwards. */
  async acquire(pseudonym: string): Promise<Person> {
    const partition = await this.running(this.numberOf(pseudonym));
    const person = partition.acquire(pseudonym);
    try {
      await person.load();
      return person;
    } catch (error) {
      partition.release(person);
      throw error;
    }
  }

  async use<Result>(pseudonym: string, work: (person: Person) => Promise<Result>): Promise<Result> {
    const person = await this.acquire(pseudonym);
    try {
      return await work(person);
    } finally {
      person.partition.release(person);
    }
  }

  async running(number: number): Promise<Partition> {
    const partition = this.partitions[number];
    if (partition === undefined || this.#isStopped) throw closedError();
    if (partition.isRunning) return partition;
    const recovering = this.#recovering.get(number) ?? this.#recover(number, partition);
    this.#recovering.set(number, recovering);
    return recovering;
  }

  allRunning(): Promise<Partition[]> {
    return Promise.all(this.partitions.map((_, number) => this.running(number)));
  }

  async stop(): Promise<void> {
    this.#isStopped = true;
    await Promise.allSettled(this.#recovering.values());
    await Promise.all(this.partitions.map((partition) => partition.stop(closedError())));
  }

  async #recover(number: number, failed: Partition): Promise<Partition> {
    try {
      await failed.stop(closedError());
      return (this.partitions[number] = await Partition.open(this.services, number));
    } finally {
      this.#recovering.delete(number);
    }
  }
}
