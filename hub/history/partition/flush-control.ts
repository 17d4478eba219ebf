import type { Partition } from "./partition.ts";
import type { Person } from "./person.ts";

/** The part of the `Flusher` that writes use. It moves their changes into files. */
export interface FlushControl {
  /** Returns whether a partition has so many unflushed changes that writes must call `admit`. */
  isBehind(partition: Partition, person?: Person): boolean;
  /** Resolves when a write may go ahead. */
  admit(partition: Partition, person?: Person, isBulk?: boolean): Promise<void>;
  /**
   * Starts a flush if the write has made one due.
   *
   * @param isAlone - the write is small, its caller waits for the sync, and no other work is running
   */
  afterWrite(person: Person, isAlone?: boolean): void;
  flush(person: Person): Promise<void>;
}
