import { LRUCache } from "lru-cache";
import { invariant } from "../../../common/assert.ts";

/**
 * The kind of records that the journal holds for a person. Only a `flushed` person can leave memory.
 *
 * - `recovered`: changes from before the partition was opened, and none since.
 * - `unflushed`: changes that no finished flush has written to files.
 * - `retained`: no such changes, but other records, such as those of an open message.
 * - `flushed`: nothing.
 */
export type PersonState = "recovered" | "unflushed" | "retained" | "flushed";

interface Resident {
  readonly pseudonym: string;
  state: PersonState;
  /** The operations and followers that use this object. */
  users: number;
}

/** Keeps one object for each person of a partition who is in use or not flushed, and caches the others. */
export class PeopleInMemory<Person extends Resident> {
  readonly #pinned = new Map<string, Person>();
  readonly #cached: LRUCache<string, Person>;
  readonly #retaining = new Set<Person>();
  readonly #unflushed = new Set<Person>();

  constructor(cachedMax: number) {
    this.#cached = new LRUCache({ max: cachedMax });
  }

  get size(): number {
    return this.#pinned.size + this.#cached.size;
  }

  /** The people who are in use or not flushed. */
  get pinned(): ReadonlyMap<string, Person> {
    return this.#pinned;
  }

  /** The people who need journal entries, roughly from the oldest entry to the newest. */
  get retaining(): ReadonlySet<Person> {
    return this.#retaining;
  }

  /** Those of `retaining` whose state is `unflushed`. */
  get unflushed(): ReadonlySet<Person> {
    return this.#unflushed;
  }

  peek(pseudonym: string): Person | undefined {
    return this.#pinned.get(pseudonym) ?? this.#cached.peek(pseudonym);
  }

  /** Keeps a person in memory until `release`. */
  acquire(person: Person): Person {
    if (person.users === 0 && person.state === "flushed") {
      this.#cached.delete(person.pseudonym);
      this.#pinned.set(person.pseudonym, person);
    }
    person.users += 1;
    return person;
  }

  release(person: Person): void {
    person.users -= 1;
    if (person.users > 0 || person.state !== "flushed") return;
    this.#pinned.delete(person.pseudonym);
    this.#cached.set(person.pseudonym, person);
  }

  /** Records a change, which keeps the person's place in the order. */
  changed(person: Person): void {
    this.#setState(person, "unflushed");
  }

  /** Sets the state after a flush or a recovery. Any entries that they need are the newest. */
  reset(person: Person, state: PersonState): void {
    this.#retaining.delete(person);
    this.#unflushed.delete(person);
    this.#setState(person, state);
  }

  #setState(person: Person, state: PersonState): void {
    invariant(person.users > 0, "Only a person who is in use can change");
    person.state = state;
    if (state !== "flushed") this.#retaining.add(person);
    if (state === "unflushed") this.#unflushed.add(person);
  }
}
