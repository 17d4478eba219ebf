import type { CheckpointFactory, CheckpointStore } from "../../storage/checkpoint-store.ts";

/** An open checkpoint store and its directory. */
export interface CheckpointSlot {
  readonly directory: string;
  readonly store: CheckpointStore;
}

const numberOf = (directory: string): number => Number(/^checkpoint-(\d+)/.exec(directory)?.[1] ?? 0);

/**
 * The checkpoint directories of one member. The current one is named by the log. Bootstrap and snapshot installs write
 * to a new one. The log record that names it is the commit point, and only then is the old one removed, intact or
 * damaged.
 */
export class CheckpointSlots {
  readonly #factory: CheckpointFactory;
  #current: CheckpointSlot | undefined;
  #nextNumber: number;

  constructor(factory: CheckpointFactory) {
    this.#factory = factory;
    this.#nextNumber = Math.max(0, ...factory.list().map(numberOf)) + 1;
  }

  get current(): CheckpointSlot | undefined {
    return this.#current;
  }

  /**
   * Opens the directory that the log names. Its number is never reused, even if the directory is gone: otherwise a
   * partly received snapshot could end up where the log expects the state.
   */
  open(directory: string, done: (error: Error | undefined, slot: CheckpointSlot | undefined) => void): void {
    this.#nextNumber = Math.max(this.#nextNumber, numberOf(directory) + 1);
    this.#factory.open(directory, (error, store) => {
      done(error, store === undefined ? undefined : { directory, store });
    });
  }

  openNew(done: (error: Error | undefined, slot: CheckpointSlot | undefined) => void): void {
    this.open(`checkpoint-${this.#nextNumber}`, done);
  }

  /** Makes a slot current, and removes all others: the log does not name them. */
  switchTo(slot: CheckpointSlot, done: () => void): void {
    const old = this.#current;
    this.#current = slot;
    const removeOthers = (): void => {
      const others = this.#factory.list().filter((name) => name !== slot.directory);
      this.#destroy(others, () => this.#current === slot, done);
    };
    if (old === undefined || old.directory === slot.directory) removeOthers();
    else old.store.close(removeOthers);
  }

  /** Closes an unreadable slot and renames its directory, which is kept until `switchTo`. Reports the new path. */
  setAside(slot: CheckpointSlot, done: (error: Error | undefined, place: string | undefined) => void): void {
    slot.store.close(() => this.#factory.setAside(slot.directory, done));
  }

  /** Closes a slot without modifying it. */
  release(slot: CheckpointSlot, done: () => void): void {
    slot.store.close(done);
  }

  /** Removes a slot that never became current. */
  discard(slot: CheckpointSlot, done: () => void): void {
    slot.store.close(() => this.#factory.destroy(slot.directory, () => done()));
  }

  close(done: () => void): void {
    const { current } = this;
    this.#current = undefined;
    if (current === undefined) done();
    else current.store.close(() => done());
  }

  /** Stops once another slot has become current, because that one may be among the directories. */
  #destroy(directories: readonly string[], isCurrent: () => boolean, done: () => void): void {
    const [first, ...rest] = directories;
    if (first === undefined || !isCurrent()) done();
    else this.#factory.destroy(first, () => this.#destroy(rest, isCurrent, done));
  }
}
