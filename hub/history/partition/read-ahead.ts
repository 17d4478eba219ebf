import { LRUCache } from "lru-cache";
import { fitted } from "../../load/memory.ts";
import type { Row } from "../model/row.ts";
import type { StoredFile } from "../parquet/layout.ts";

/** The memory limit for read-ahead rows, across all partitions of a hub. */
const READ_AHEAD_BYTES = 96 * 1024 * 1024;
/** The memory that a row takes besides its JSON. */
const ROW_BYTES = 250;

/** The person whose rows are kept. */
interface Reader {
  readonly pseudonym: string;
  readonly files: readonly StoredFile[];
}

interface Kept {
  /** The rows are valid for as long as the person has these files. */
  readonly files: readonly StoredFile[];
  readonly rows: Map<number, Row>;
}

/**
 * Keeps rows from files that are about to be changed. A queue takes one message from each person in turn, so with more
 * people than the cache of files holds, it would otherwise read a whole file for each message.
 */
export class ReadAhead {
  readonly #people: LRUCache<string, Kept>;

  /** Creates the cache of one partition. `partitions` is the number of partitions that share the hub's limit. */
  constructor(partitions: number) {
    this.#people = new LRUCache({ maxSize: Math.ceil(fitted(READ_AHEAD_BYTES) / partitions) });
  }

  /** Returns a cached row. The caller must check the person's tail first, which may have a newer version. */
  find({ pseudonym, files }: Reader, position: number): Row | undefined {
    const kept = this.#people.get(pseudonym);
    return kept?.files === files ? kept.rows.get(position) : undefined;
  }

  /**
   * Keeps as many of the first rows as fit into the person's share.
   *
   * @param files - the person's files before the rows were read
   * @param readers - the number of people who share the hub's limit
   */
  keep({ pseudonym }: Reader, files: Kept["files"], rows: readonly Row[], readers: number): void {
    // People are not spread evenly over the partitions, so the shares add up to half of the limit.
    const shareBytes = Math.min(fitted(READ_AHEAD_BYTES) / readers, this.#people.maxSize) / 2;
    const copies = new Map<number, Row>();
    let size = 0;
    for (const { id, conversation, position, changed, status, origin, mark, json } of rows) {
      // A file's own row would keep its whole block in memory.
      copies.set(position, { id, conversation, position, changed, status, origin, mark, json });
      // Measuring a string also flattens it, which saves the memory of the pieces that it was concatenated from.
      if ((size += ROW_BYTES + Buffer.byteLength(json)) >= shareBytes) break;
    }
    if (size > 0) this.#people.set(pseudonym, { files, rows: copies }, { size });
  }

  /** Releases a row that has changed. */
  drop({ pseudonym }: Reader, position: number): void {
    const rows = this.#people.peek(pseudonym)?.rows;
    if (rows?.delete(position) === true && rows.size === 0) this.#people.delete(pseudonym);
  }

  forget({ pseudonym }: Reader): void {
    this.#people.delete(pseudonym);
  }
}
