import type { CompressedPayload } from "./payload.ts";
import type { EncodedGroup } from "./row-groups.ts";

/** A block of a verified file, decrypted but still compressed. */
export interface StoredBlock {
  readonly group: EncodedGroup;
  /** An unencrypted file has all values in its columns. */
  readonly payload: CompressedPayload | undefined;
}

/** Consecutive blocks of one file. */
export interface StoredBlocks {
  readonly blocks: readonly StoredBlock[];
  /** The size of their messages as JSON. It is an estimate unless these are all blocks of the file. */
  readonly bytes: number;
}

/** The JSON of messages, or blocks with messages. */
export type Part = readonly string[] | StoredBlocks;

/** One person's messages, as SQL reads them. */
export interface MessageSource {
  /** Differs between people, and changes when messages disappear without a change, as they do when they expire. */
  readonly cacheKey: string;
  /** The number of the last change before the source was opened. */
  readonly changed: number;
  /**
   * Yields every message that changed after this number, ordered by position. Each message appears once, at least as
   * new as `changed`. Deleted messages appear with the status `deleted`. Stored blocks have only messages that were
   * added after the number.
   */
  read(after: number): AsyncIterable<Part>;
}
