import { type ByteReader, type ByteWriter, CodecError } from "./bytes.ts";

/** Bounds the codec's recursion. The machine enforces a lower nesting limit. */
export const TXN_DEPTH_MAX = 64;

const TWO_32 = 0x1_0000_0000;

/** Every element takes at least one byte, so a count above the remaining bytes is rejected before allocating. */
export function readList<T>(reader: ByteReader, readOne: (reader: ByteReader) => T, max = reader.remaining): T[] {
  const count = reader.u32();
  if (count > max || count > reader.remaining)
    throw new CodecError(
      `List has ${count} elements, but ${reader.remaining} bytes remain and the limit is ${max} elements`,
    );
  const list: T[] = [];
  for (let i = 0; i < count; i += 1) list.push(readOne(reader));
  return list;
}

/** Writes a safe integer as 64-bit two's complement. Clients may send negative values. */
export function writeInteger(writer: ByteWriter, value: number): void {
  if (!Number.isSafeInteger(value)) throw new CodecError(`${value} is not an integer below 2^53`);
  const high = Math.floor(value / TWO_32);
  writer.u32(value - high * TWO_32).u32(high >>> 0);
}

export function readInteger(reader: ByteReader): number {
  const low = reader.u32();
  const value = (reader.u32() | 0) * TWO_32 + low;
  if (!Number.isSafeInteger(value)) throw new CodecError(`Number at byte ${reader.offset - 8} exceeds 2^53`);
  return value;
}

/** Reads a byte of flags. Unknown flags are rejected, since they could mean anything. */
export function readFlags(reader: ByteReader, known: number): number {
  const flags = reader.u8();
  if ((flags & ~known) !== 0)
    throw new CodecError(`Unknown flags ${flags} at byte ${reader.offset - 1}; the known flags are ${known}`);
  return flags;
}

/** Reads one byte as an index into `codes`. */
export function readCode<T>(reader: ByteReader, codes: readonly T[]): T {
  const code = reader.u8();
  const value = codes[code];
  if (value === undefined)
    throw new CodecError(`Unknown code ${code} at byte ${reader.offset - 1}, expected 0 to ${codes.length - 1}`);
  return value;
}
