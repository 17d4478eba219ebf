import { constants, zstdDecompressSync, type ZstdOptions } from "node:zlib";
import { PLAIN_LENGTH_BYTES, plainLength } from "../machine/compressed-value.ts";

/** Limits the zstd window to 2 MiB. Frames that need more memory are rejected. */
const WINDOW_LOG_MAX = 21;
/** Output grows in steps of at most this size, so that a false length cannot force a large allocation. */
const CHUNK_BYTES_MAX = 256 * 1024;
/** The smallest chunk size that zlib accepts. */
const CHUNK_BYTES_MIN = 64;

/** zstd options for values. Each write ends its frame. */
export const COMPRESSION: ZstdOptions = {
  flush: constants.ZSTD_e_end,
  params: {
    [constants.ZSTD_c_compressionLevel]: 1,
    [constants.ZSTD_c_windowLog]: WINDOW_LOG_MAX,
    [constants.ZSTD_c_checksumFlag]: 1,
  },
};

export const DECOMPRESSION: ZstdOptions = { params: { [constants.ZSTD_d_windowLogMax]: WINDOW_LOG_MAX } };

/** The compressed form of a value: its length (u32), and a frame of zstd (RFC 8878) with a checksum. */
export function compressedValue(length: number, frame: Uint8Array): Uint8Array {
  const value = new Uint8Array(PLAIN_LENGTH_BYTES + frame.length);
  new DataView(value.buffer).setUint32(0, length, true);
  value.set(frame, PLAIN_LENGTH_BYTES);
  return value;
}

/** Returns a compressed value's zstd frame, or undefined if it is not exactly one complete frame. */
export function frameOf(compressed: Uint8Array): Uint8Array | undefined {
  const frame = compressed.subarray(PLAIN_LENGTH_BYTES);
  return isComplete(frame) ? frame : undefined;
}

/** Decompresses a value, never beyond its declared length. Returns undefined if it is invalid or the length differs. */
export function decompressValue(compressed: Uint8Array): Uint8Array | undefined {
  const frame = frameOf(compressed);
  if (frame === undefined) return undefined;
  const length = plainLength(compressed);
  // One spare byte lets zlib detect the end of the output.
  const chunkSize = Math.min(Math.max(length + 1, CHUNK_BYTES_MIN), CHUNK_BYTES_MAX);
  try {
    const value = zstdDecompressSync(frame, { ...DECOMPRESSION, chunkSize, maxOutputLength: length });
    return value.length === length ? value : undefined;
  } catch {
    return undefined;
  }
}

const MAGIC = 0xfd2f_b528;
const SINGLE_SEGMENT = 0x20;
const CHECKSUM = 4;
const RUN = 1;

/**
 * Returns whether the frame ends exactly where the bytes do (RFC 8878, section 3.1.1). zlib ignores trailing bytes, and
 * would complete a truncated frame from the next input.
 */
function isComplete(bytes: Uint8Array): boolean {
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
  if (bytes.length < 5 || view.getUint32(0, true) !== MAGIC) return false;
  const descriptor = view.getUint8(4);
  const isSingle = (descriptor & SINGLE_SEGMENT) !== 0;
  const dictionaryBytes = [0, 1, 2, 4][descriptor & 3] as number;
  const sizeBytes = [isSingle ? 1 : 0, 2, 4, 8][descriptor >> 6] as number;
  let at = 5 + (isSingle ? 0 : 1) + dictionaryBytes + sizeBytes;
  for (let isLast = false; !isLast;) {
    if (at + 3 > bytes.length) return false;
    const header = view.getUint16(at, true) + view.getUint8(at + 2) * 0x1_0000;
    isLast = (header & 1) !== 0;
    at += 3 + (((header >> 1) & 3) === RUN ? 1 : header >> 3);
  }
  return at + ((descriptor & CHECKSUM) !== 0 ? 4 : 0) === bytes.length;
}
