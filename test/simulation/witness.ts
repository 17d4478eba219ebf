import type { Entry, Index, Term } from "../../node/raft/types.ts";
import type { LogGroup, LogStore, RecoveredLog } from "../../node/storage/log-store.ts";

/**
 * Records the terms of the entries that one log has reported as durable. It lives outside the member and survives
 * restarts, so that the log's claims can be checked later.
 */
export class LogWitness {
  #base: Index = 0;
  #terms: Term[] = [];

  /** Reports whether the log holds the entry, or has a checkpoint that covers it. */
  holds(index: Index, term: Term): boolean {
    return index <= this.#base || this.#terms[index] === term;
  }

  /** Discards all claims, because the disk was replaced or damaged. */
  forget(): void {
    this.#base = 0;
    this.#terms = [];
  }

  recovered({ checkpoint, entries }: RecoveredLog): void {
    this.#base = checkpoint.meta.index;
    this.#terms = [];
    this.#add(entries);
  }

  durable({ checkpoint, resetLog = false, entries = [] }: LogGroup): void {
    if (checkpoint !== undefined) this.#base = Math.max(this.#base, checkpoint.meta.index);
    if (resetLog) this.#terms = [];
    this.#add(entries);
  }

  #add(entries: readonly Entry[]): void {
    const first = entries[0];
    if (first === undefined) return;
    this.#terms.length = Math.min(this.#terms.length, first.index);
    for (const { index, term } of entries) this.#terms[index] = term;
  }
}

/** Wraps a log. It calls `appended` when a group is submitted, and the witness when the group is durable. */
export function witnessed(
  store: LogStore,
  witness: LogWitness,
  appended: (entries: readonly Entry[]) => void,
): LogStore {
  return {
    append: (group, done) => {
      store.append(group, (error) => {
        if (error === undefined) witness.durable(group);
        done(error);
      });
      if (group.entries !== undefined && group.entries.length > 0) appended(group.entries);
    },
    raiseFormat: (format) => store.raiseFormat(format),
    get format() {
      return store.format;
    },
    release: (index) => store.release(index),
    prepareSegment: () => store.prepareSegment(),
    get mayEndSegment() {
      return store.mayEndSegment;
    },
    endSegment: (done) => store.endSegment(done),
    removeReleased: () => store.removeReleased(),
    get full() {
      return store.full;
    },
    exceedLimit: () => store.exceedLimit(),
    stats: () => store.stats(),
    close: (done) => store.close(done),
  };
}
