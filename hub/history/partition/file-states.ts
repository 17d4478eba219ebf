import { crc32 } from "node:zlib";
import { isStoreFull } from "../../../common/errors.ts";
import { op, when } from "../../../node/client/store/operations.ts";
import type { Compare, TxnOperation } from "../../../node/contract/operations.ts";
import { Mutex } from "../../../common/concurrency.ts";
import { type Claim, writeAsOwner } from "../../cluster/ownership.ts";
import type { FileState, Profile } from "../keys/keys.ts";
import { isIndexOf } from "../parquet/file-index.ts";
import type { Partition } from "./partition.ts";
import type { Person } from "./person.ts";

const BATCH_PEOPLE = 64;
/** The maximum number of people that reads keep in memory just to save their file state. */
const UNSAVED_MAX = 1000;
/** The digits of a pseudonym that select its floor. So many names share each floor that it identifies no one. */
const FLOOR_DIGITS = 4;
/** The people for whom a failed save may still arrive, and replace a newer one. Only the end of the claim prevents that. */
const UNCERTAIN = new WeakMap<Claim, Set<string>>();

/**
 * Saves the state that a person's files cannot provide: which files are the newest, where the change numbers have gaps,
 * and the last number that an erased history of the same name used. It also saves the person's activity, so that the
 * directory can list them without reading a file.
 *
 * File states are saved in batches before the journal is trimmed. Until then, a replay of the journal restores them.
 */
export class FileStates {
  readonly #partition: Partition;
  /** The people whose file state may have changed. Each is acquired, so that they stay in memory. */
  readonly #unsaved = new Set<Person>();
  readonly #saving = new Mutex();

  constructor(partition: Partition) {
    this.#partition = partition;
  }

  /** Changes with a restore, another journal or other partitions, after which files may be newer than their states. */
  get era(): number {
    const { restores, journalPrefix, hubs } = this.#partition.services;
    return crc32(`${restores.floor} ${journalPrefix} ${hubs.ownership.partitions}`);
  }

  /** Returns false if the saved state of this person, or of anyone, may become outdated without a sign. */
  isCertain(pseudonym?: string): boolean {
    const uncertain = UNCERTAIN.get(this.#partition.claim);
    return uncertain === undefined || (pseudonym !== undefined && !uncertain.has(pseudonym));
  }

  /** Like `note`, for people who have not written. Returns false if too many people are waiting for a save. */
  noteIfRoom(person: Person): boolean {
    if (this.#unsaved.size >= UNSAVED_MAX) return this.#unsaved.has(person) || isSaved(person);
    this.note(person);
    return true;
  }

  /** Queues a person for the next `save`, if their file state has changed. */
  note(person: Person): void {
    if (this.#unsaved.has(person) || !this.#partition.isRunning) return;
    if (isSaved(person)) return;
    this.#unsaved.add(this.#partition.acquire(person.pseudonym));
  }

  /** Saves the file states of the people who have been noted so far. */
  async save(): Promise<void> {
    const people = [...this.#unsaved];
    while (people.length > 0) await this.#saving.run(() => this.#save(people.splice(0, BATCH_PEOPLE)));
  }

  /** Like `save`, but returns false if the store is full. */
  async saveUnlessFull(): Promise<boolean> {
    try {
      await this.save();
      return true;
    } catch (error) {
      if (!isStoreFull(error)) throw error;
      return false;
    }
  }

  /** Saves a profile, which shares its entry with the file state. */
  saveProfile(person: Person, profile: Profile): Promise<void> {
    person.assertWriting();
    const { services } = this.#partition;
    const key = person.existingKey;
    return this.#saving.run(async () => {
      await this.#write([person], [services.keys.putFileState(person.pseudonym, key, key.fileState, profile)]);
      key.profile = key.savedProfile = profile;
      this.#partition.outdated.add(person.pseudonym);
    });
  }

  /** Returns the number above which a new history of this pseudonym must start. */
  async floorOf(pseudonym: string): Promise<number> {
    return Number((await this.#partition.services.store.read(this.#floorKey(pseudonym)))?.text() ?? 0);
  }

  /**
   * Prepares an erasure, so that no copy of the person's key is written after it. Returns the write that raises the
   * person's floor, which belongs in the transaction that deletes the key.
   */
  async retire(person: Person): Promise<TxnOperation> {
    this.#drop(person);
    // A running save may have read the key before that.
    await this.#saving.run(() => Promise.resolve());
    const key = this.#floorKey(person.pseudonym);
    // Zero-padding makes the strings compare in numeric order.
    const floor = String(person.tail.changed).padStart(16, "0");
    const isHigher: Compare = { ...when.value(key, floor), result: "greater" };
    return { type: "txn", compares: [isHigher], success: [], failure: [op.put(key, floor)] };
  }

  async #save(people: readonly Person[]): Promise<void> {
    const { services } = this.#partition;
    const batch = people.flatMap((person) =>
      this.#unsaved.has(person) && person.key !== undefined
        ? { person, key: person.key, state: fileStateOf(person), profile: person.key.profile }
        : [],
    );
    const writes = batch.map(({ person, key, state }) => services.keys.putFileState(person.pseudonym, key, state));
    await this.#write(people, writes);
    for (const { key, state, profile } of batch) [key.fileState, key.savedProfile] = [state, profile];
    for (const person of people) {
      if (!this.#unsaved.has(person)) continue;
      this.#drop(person);
      // Another flush may have finished during the write.
      this.note(person);
    }
  }

  async #write(people: readonly Person[], writes: readonly TxnOperation[]): Promise<void> {
    const { services, claim } = this.#partition;
    try {
      await writeAsOwner(services.store, claim, writes);
    } catch (error) {
      if (services.indexesFiles && !isStoreFull(error)) {
        const uncertain = UNCERTAIN.get(claim) ?? new Set();
        for (const { pseudonym } of people) UNCERTAIN.set(claim, uncertain.add(pseudonym));
      }
      throw error;
    }
  }

  #drop(person: Person): void {
    if (this.#unsaved.delete(person)) this.#partition.release(person);
  }

  #floorKey(pseudonym: string): string {
    return `${this.#partition.services.prefix}floors/${pseudonym.slice(-FLOOR_DIGITS)}`;
  }
}

const NO_FILES: FileState = { files: [], gaps: [] };

function isSaved(person: Person): boolean {
  const saved = person.key?.fileState ?? NO_FILES;
  if (person.key?.profile !== person.key?.savedProfile || person.keptActivity?.changed !== saved.activity?.changed)
    return false;
  const state = fileStateOf(person);
  // These are usually the very objects that were loaded or saved, which need not be serialized.
  if (state.activity === saved.activity && state.gaps === saved.gaps && state.index === saved.index)
    return state.files.join() === saved.files.join();
  return JSON.stringify(state) === JSON.stringify(saved);
}

/**
 * Returns the file state to save. It names the last file, which ends the range of positions, and the most recently
 * changed file, whose absence reveals an outdated copy of the folder.
 */
function fileStateOf(person: Person): FileState {
  const { files, tail, keptActivity: activity, index, hasLeftovers } = person;
  const { gaps } = tail;
  const last = files.at(-1);
  if (last === undefined) return { files: [], gaps, activity };
  const newest = files.reduce((found, file) => (file.changed > found.changed ? file : found), last);
  const isIndexed = !hasLeftovers && isIndexOf(index, files);
  return { files: [...new Set([last.name, newest.name])], gaps, activity, ...(isIndexed && { index }) };
}
