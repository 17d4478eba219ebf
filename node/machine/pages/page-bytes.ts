import type { Bytes } from "../../contract/operations.ts";
import { FieldReader, FieldWriter } from "../fields.ts";

/** A page of the machine's state: a leaf of its tree, under a number that the leaf keeps for life. Or a part of one. */
export interface PageBytes {
  readonly number: number;
  readonly bytes: Bytes;
}

/** A page or the meta is malformed or inconsistent. */
export class CorruptPageError extends Error {
  constructor(message: string) {
    super(message);
    this.name = "CorruptPageError";
  }
}

/** The data is intact, but a newer release wrote it and this one would misread it. */
export class NewerStateError extends CorruptPageError {
  constructor(message: string) {
    super(message);
    this.name = "NewerStateError";
  }
}

/** The bytes end in the middle of a field. */
export class TruncatedPageError extends CorruptPageError {}

/** Twice the size of a typical page. */
const CAPACITY_BYTES = 32_768;

/** Writes the fields of pages and of the meta. */
export class PageWriter extends FieldWriter {
  constructor(capacity = CAPACITY_BYTES) {
    super(capacity);
  }

  strings(values: readonly string[]): void {
    this.u32(values.length);
    for (const value of values) this.string(value);
  }

  /** The bytes so far, copied; the writer is empty again. */
  take(): Uint8Array {
    const taken = this.finish();
    this.reset();
    return taken;
  }
}

/** Reads a PageWriter's output and throws CorruptPageError if it is malformed. */
export class PageReader extends FieldReader {
  /** Name of the data being read, for error messages. */
  readonly #what: string;

  constructor(bytes: Uint8Array, what: string) {
    super(bytes);
    this.#what = what;
  }

  /** Reads and checks the leading format version. */
  version(known: number, oldest = known): number {
    const format = this.u8();
    const reason = `has format version ${format}; this member supports ${known}`;
    if (format > known) throw new NewerStateError(`${this.#what}: ${reason}`);
    if (format < oldest) this.fail(reason);
    return format;
  }

  strings(): string[] {
    return this.list(() => this.string());
  }

  /** A count and as many elements of at least 4 bytes each. */
  list<T>(readOne: () => T): T[] {
    const count = this.u32();
    if (count * 4 > this.remaining) this.fail(`list of ${count} elements exceeds the remaining bytes`);
    return Array.from({ length: count }, readOne);
  }

  override fail(reason: string): never {
    throw new CorruptPageError(`${this.#what}: ${reason}`);
  }

  protected override truncated(reason: string): never {
    throw new TruncatedPageError(`${this.#what}: ${reason}`);
  }
}
