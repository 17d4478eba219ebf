export interface JournalEntry {
  /** The entry's number in its partition, counted from 0. */
  readonly at: number;
  readonly entry: Uint8Array;
}

/** Durable, numbered entries in named partitions. Every change to a history is written here first. */
export interface Journal {
  /**
   * Resolves with the entry's number once it is durable. With `at`, it fails with `CONCORD_CONDITION_FAILED` unless the
   * entry gets exactly this number, which stops a writer that another one has overtaken. A failed append
   * may use up a number, so the numbers of a partition can have gaps, also at its end.
   */
  append(partition: string, entry: Uint8Array, at?: number): Promise<number>;
  /** Yields the entries from a number on, and waits for new ones until the signal is aborted. */
  read(partition: string, from: number, signal: AbortSignal): AsyncIterable<JournalEntry>;
  /** Returns the number that the next entry will get. */
  end(partition: string): Promise<number>;
  /** Allows the journal to discard the entries before a number. */
  trim(partition: string, before: number): Promise<void>;
}
