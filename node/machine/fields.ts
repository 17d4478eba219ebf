const TWO_32 = 0x1_0000_0000;
const textEncoder = new TextEncoder();
const textDecoder = new TextDecoder("utf-8", { fatal: true });

/** Writes little-endian fields into a growing buffer. Used for pages, messages and log records. */
export class FieldWriter {
  #bytes: Uint8Array;
  #view: DataView;
  #length = 0;

  constructor(capacity: number) {
    this.#bytes = new Uint8Array(capacity);
    this.#view = new DataView(this.#bytes.buffer);
  }

  get length(): number {
    return this.#length;
  }

  u8(value: number): this {
    const at = this.#grow(1);
    this.#view.setUint8(at, value);
    return this;
  }

  u16(value: number): this {
    const at = this.#grow(2);
    this.#view.setUint16(at, value, true);
    return this;
  }

  u32(value: number): this {
    const at = this.#grow(4);
    this.#view.setUint32(at, value, true);
    return this;
  }

  /** Writes an integer from −1 to 2^53 − 1 in 8 bytes; −1 is all ones. */
  u53(value: number): this {
    const at = this.#grow(8);
    const high = Math.floor(value / TWO_32);
    this.#view.setUint32(at, value - high * TWO_32, true);
    this.#view.setInt32(at + 4, high, true);
    return this;
  }

  u64(value: bigint): this {
    const at = this.#grow(8);
    this.#view.setBigUint64(at, value, true);
    return this;
  }

  i64(value: bigint): this {
    const at = this.#grow(8);
    this.#view.setBigInt64(at, value, true);
    return this;
  }

  raw(bytes: Uint8Array): this {
    const at = this.#grow(bytes.length);
    this.#bytes.set(bytes, at);
    return this;
  }

  /** Length in 4 bytes, then the bytes. */
  bytes(bytes: Uint8Array): this {
    return this.u32(bytes.length).raw(bytes);
  }

  /** Encodes in place: with auth on, every entry has a string, and allocating would cost more than the auth check. */
  string(value: string): this {
    const at = this.#grow(4 + 3 * value.length);
    const { written } = textEncoder.encodeInto(value, this.#bytes.subarray(at + 4));
    this.#length = at + 4 + written;
    return this.patchU32(at, written);
  }

  /** Reserves `length` bytes, which the caller must fill before the next write. */
  reserve(length: number): { readonly bytes: Uint8Array; readonly offset: number } {
    const offset = this.#grow(length);
    return { bytes: this.#bytes, offset };
  }

  /** Overwrites 4 bytes written before, for counts, lengths and checksums that are known last. */
  patchU32(offset: number, value: number): this {
    this.#view.setUint32(offset, value, true);
    return this;
  }

  /** The bytes so far, without a copy: valid until the next write or `reset`. */
  view(): Uint8Array {
    return this.#bytes.subarray(0, this.#length);
  }

  /** The bytes so far, copied. */
  finish(): Uint8Array {
    return this.#bytes.slice(0, this.#length);
  }

  reset(): this {
    this.#length = 0;
    return this;
  }

  /** Extends the output by `more` bytes and returns their offset. May replace the buffer and the view. */
  #grow(more: number): number {
    const at = this.#length;
    const needed = at + more;
    this.#length = needed;
    if (needed > this.#bytes.length) {
      const larger = new Uint8Array(Math.max(needed, this.#bytes.length * 2));
      larger.set(this.#bytes.subarray(0, at));
      this.#bytes = larger;
      this.#view = new DataView(larger.buffer);
    }
    return at;
  }
}

/**
 * Reads a FieldWriter's output. Every read is bounds-checked, and lengths are validated before use. Violations go to
 * `fail`, which throws the format's error.
 */
export abstract class FieldReader {
  readonly #bytes: Uint8Array;
  #offset = 0;

  constructor(bytes: Uint8Array) {
    this.#bytes = bytes;
  }

  /** `reason` begins in lower case and has no full stop. */
  abstract fail(reason: string): never;

  get offset(): number {
    return this.#offset;
  }

  get remaining(): number {
    return this.#bytes.length - this.#offset;
  }

  u8(): number {
    return this.#bytes[this.#take(1)] as number;
  }

  u16(): number {
    const at = this.#take(2);
    return (this.#bytes[at] as number) | ((this.#bytes[at + 1] as number) << 8);
  }

  u32(): number {
    return this.#int32At(this.#take(4)) >>> 0;
  }

  /** Reads an integer from `min` (0 or −1) to 2^53 − 1. */
  u53(min: 0 | -1 = 0): number {
    const at = this.#take(8);
    const value = this.#int32At(at + 4) * TWO_32 + (this.#int32At(at) >>> 0);
    if (value < min || value > Number.MAX_SAFE_INTEGER)
      this.fail(`number at byte ${at} is out of range, expected ${min} to 2^53 - 1`);
    return value;
  }

  u64(): bigint {
    return BigInt.asUintN(64, this.i64());
  }

  i64(): bigint {
    const at = this.#take(8);
    const low = this.#int32At(at);
    const high = this.#int32At(at + 4);
    return (low | high) === 0 ? 0n : (BigInt(high) << 32n) | BigInt(low >>> 0);
  }

  /** A view, not a copy. */
  raw(length: number): Uint8Array {
    const at = this.#take(length);
    return this.#bytes.subarray(at, at + length);
  }

  /** Passes over `length` bytes and returns their offset, for a caller that cannot afford a view of them. */
  skip(length: number): number {
    return this.#take(length);
  }

  /** Reads a 4-byte length and returns a view of that many bytes. `max` guards against corrupt lengths. */
  bytes(max = Number.MAX_SAFE_INTEGER): Uint8Array {
    const length = this.u32();
    if (length > max) this.fail(`field has ${length} bytes; the limit is ${max}`);
    return this.raw(length);
  }

  string(max?: number): string {
    const bytes = this.bytes(max);
    try {
      return textDecoder.decode(bytes);
    } catch {
      return this.fail("text is not valid UTF-8");
    }
  }

  /** Fails if any bytes remain. */
  end(): void {
    if (this.remaining !== 0) this.fail(`${this.remaining} unexpected bytes after the end`);
  }

  /** Called instead of `fail` when a read goes past the end. */
  protected truncated(reason: string): never {
    return this.fail(reason);
  }

  /** Every log entry gets a reader, and creating a `DataView` would cost more than reading all its fields. */
  #int32At(at: number): number {
    const bytes = this.#bytes;
    return (
      (bytes[at] as number) |
      ((bytes[at + 1] as number) << 8) |
      ((bytes[at + 2] as number) << 16) |
      ((bytes[at + 3] as number) << 24)
    );
  }

  #take(length: number): number {
    const at = this.#offset;
    if (at + length > this.#bytes.length)
      this.truncated(`ends at byte ${this.#bytes.length}, expected ${length} bytes at offset ${at}`);
    this.#offset = at + length;
    return at;
  }
}
