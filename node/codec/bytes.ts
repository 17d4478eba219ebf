import { FieldReader, FieldWriter } from "../machine/fields.ts";

/** The bytes are malformed. This indicates bad data, never a caller bug. */
export class CodecError extends Error {
  constructor(message: string) {
    super(message);
    this.name = "CodecError";
  }
}

/** The data is intact, but a newer release wrote it and this one would misread it. It must be left unchanged. */
export class NewerFormatError extends CodecError {
  constructor(message: string) {
    super(message);
    this.name = "NewerFormatError";
  }
}

/** Default limit on the byte length of a decoded string. */
const STRING_BYTES_MAX = 65_536;

/** Writes the fields of messages and records. */
export class ByteWriter extends FieldWriter {
  constructor(capacity = 256) {
    super(capacity);
  }

  /** An id of 16 hex digits, or empty, in 8 bytes. */
  id(value: string): this {
    return this.u64(value === "" ? 0n : BigInt(`0x${value}`));
  }
}

/** Reads a ByteWriter's output and throws CodecError if it is malformed. */
export class ByteReader extends FieldReader {
  id(): string {
    const value = this.u64();
    return value === 0n ? "" : value.toString(16).padStart(16, "0");
  }

  override string(max = STRING_BYTES_MAX): string {
    return super.string(max);
  }

  override fail(reason: string): never {
    throw new CodecError(reason.charAt(0).toUpperCase() + reason.slice(1));
  }
}
