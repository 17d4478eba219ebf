import { ConcordError } from "../../common/errors.ts";
import { Gathering } from "./gathering.ts";
import type { Journal } from "./journal.ts";

const FORMAT = 1;
const LENGTH_BYTES = 4;
/** Entries stay below the largest value that a Concord store accepts by default. */
const ENTRY_BYTES = 1400 * 1024;
/** Records that belong together are written atomically up to this size. */
const ATOMIC_BYTES = 1200 * 1024;

/** A new owner appends this entry without records. The next append of any former owner then has the wrong number. */
export const FENCE: Uint8Array = Uint8Array.of(FORMAT);

/** All writers of a process share its event loop. */
const GATHERING = new Gathering();

export interface WriterListener {
  /** Runs for each entry, before the writes that wait for it continue. */
  appended(at: number, entry: Uint8Array): void;
  /** Runs once, when an append fails. The writer must not be used afterwards. */
  failed(error: Error): void;
}

/** A point in a partition. */
export interface JournalPoint {
  readonly at: number;
  /** The size of all earlier entries that this writer knows, for measuring distances. */
  readonly offset: number;
}

/** The entry that a record was put into. */
export interface Receipt extends JournalPoint {
  readonly durable: Promise<void>;
}

interface Batch extends Receipt {
  /** The pieces of each record, which are copied only once, into the entry. */
  readonly records: (readonly Uint8Array[])[];
  readonly settle: (error?: Error) => void;
}

/**
 * Writes records to one partition in order. Records that arrive during an append share the next entry.
 *
 *     entry: u8 format │ (u32 length │ record)…
 */
export class JournalWriter {
  readonly #journal: Journal;
  readonly #partition: string;
  readonly #listener: WriterListener;
  readonly #queue: Batch[] = [];
  #open: Batch | undefined;
  #at: number;
  #offset: number;

  constructor(journal: Journal, partition: string, end: JournalPoint, listener: WriterListener) {
    this.#journal = journal;
    this.#partition = partition;
    this.#listener = listener;
    this.#at = end.at;
    this.#offset = end.offset;
  }

  /** The end of the durable entries. */
  get durableEnd(): JournalPoint {
    return this.#queue[0] ?? { at: this.#at, offset: this.#offset };
  }

  /** The end of everything that was added, in the unit of `JournalPoint.offset`. */
  get offset(): number {
    return this.#offset;
  }

  /** Resolves when every record that was added so far is durable. */
  get durable(): Promise<void> {
    return this.#queue.at(-1)?.durable ?? Promise.resolve();
  }

  /** Makes sure that the next records share one entry, unless they are larger than `ATOMIC_BYTES`. */
  keepTogether(): void {
    if (this.#open !== undefined && this.#offset - this.#open.offset > ENTRY_BYTES - ATOMIC_BYTES)
      this.#open = undefined;
  }

  /** Makes sure that one more entry is appended, even if no record is added. */
  touch(): void {
    this.#open ??= this.#startBatch();
  }

  /** Adds one record, which consists of these pieces. */
  add(...pieces: readonly Uint8Array[]): Receipt {
    GATHERING.noteRecord();
    const bytes = sizeOf(pieces);
    if (this.#open === undefined || this.#offset - this.#open.offset + bytes > ENTRY_BYTES)
      this.#open = this.#startBatch();
    this.#open.records.push(pieces);
    this.#offset += LENGTH_BYTES + bytes;
    return this.#open;
  }

  #startBatch(): Batch {
    let settle: Batch["settle"] = () => undefined;
    const durable = new Promise<void>((resolve, reject) => {
      settle = (error) => (error === undefined ? resolve() : reject(error));
    });
    // Not every record has a caller that waits for it. The listener gets the error.
    durable.catch(() => undefined);
    const batch = { at: this.#at, offset: this.#offset, durable, records: [], settle };
    this.#at += 1;
    if (this.#queue.push(batch) === 1) queueMicrotask(() => void this.#drain());
    return batch;
  }

  async #drain(): Promise<void> {
    GATHERING.busyWriters += 1;
    for (let batch = this.#queue[0]; batch !== undefined; batch = this.#queue[0]) {
      // An entry that is full has nothing to wait for.
      if (GATHERING.busyWriters > 1 && batch === this.#open) await GATHERING.next();
      if (batch === this.#open) this.#open = undefined;
      const entry = entryOf(batch.records.splice(0));
      try {
        await this.#journal.append(this.#partition, entry, batch.at);
      } catch (cause) {
        const error = cause instanceof Error ? cause : new Error(String(cause));
        for (const each of this.#queue) each.settle(error);
        this.#listener.failed(error);
        break;
      }
      this.#queue.shift();
      this.#listener.appended(batch.at, entry);
      batch.settle();
    }
    GATHERING.busyWriters -= 1;
  }
}

const sizeOf = (pieces: readonly Uint8Array[]): number => pieces.reduce((sum, { length }) => sum + length, 0);

function entryOf(records: Batch["records"]): Buffer {
  const entry = Buffer.allocUnsafe(records.reduce((sum, pieces) => sum + LENGTH_BYTES + sizeOf(pieces), 1));
  let at = entry.writeUInt8(FORMAT);
  for (const pieces of records) {
    at = entry.writeUInt32LE(sizeOf(pieces), at);
    for (const piece of pieces) {
      entry.set(piece, at);
      at += piece.length;
    }
  }
  return entry;
}

/** A record within its entry. It takes a fraction of the time and memory of a view of those bytes. */
export interface JournalSlice {
  readonly bytes: Buffer;
  readonly start: number;
  readonly end: number;
}

export const bytesOf = ({ bytes, start, end }: JournalSlice): Buffer => bytes.subarray(start, end);

/** Splits an entry that a `JournalWriter` wrote. */
export function* recordsOf(entry: Uint8Array): Generator<JournalSlice> {
  const bytes = Buffer.from(entry.buffer, entry.byteOffset, entry.length);
  if (bytes[0] !== FORMAT)
    throw new ConcordError(
      "CONCORD_DATA_NEWER",
      `The journal has an entry in format ${bytes[0] ?? 0}, but this version reads format ${FORMAT}. Upgrade Concord`,
    );
  for (let at = 1; at < bytes.length;) {
    const end = at + LENGTH_BYTES + bytes.readUInt32LE(at);
    yield { bytes, start: at + LENGTH_BYTES, end };
    at = end;
  }
}
