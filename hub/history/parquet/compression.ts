import { constants, zstdCompressSync, zstdDecompressSync } from "node:zlib";

/**
 * The most that the columns and blocks of one file may decompress to, and also its summary. The messages of a file have
 * at most `FILE_BYTES`, and an unencrypted file stores them twice.
 */
export const DECOMPRESSED_BYTES_MAX = 32 * 1024 * 1024;

export function compress(bytes: Uint8Array, level = 3): Buffer {
  // With the size, zstd allocates tables that fit the input, which saves most of the time for a small one.
  const options = { pledgedSrcSize: bytes.length, params: { [constants.ZSTD_c_compressionLevel]: level } };
  return zstdCompressSync(bytes, options);
}

/** Decompresses a zstd frame whose size is known. It stops as soon as the frame exceeds that size. */
export function decompress(frame: Uint8Array, size: number): Buffer {
  checkDecompressedSize(size);
  // The spare byte keeps Node.js from allocating a second chunk.
  const bytes = decompressUpTo(frame, size, Math.max(constants.Z_MIN_CHUNK, size + 1));
  if (bytes.length !== size) throw new Error("a part of it decompresses to less than its stated size");
  return bytes;
}

export function decompressUpTo(frame: Uint8Array, limit: number, chunkSize = constants.Z_DEFAULT_CHUNK): Buffer {
  try {
    return zstdDecompressSync(frame, { maxOutputLength: Math.max(1, limit), chunkSize });
  } catch (cause) {
    if ((cause as NodeJS.ErrnoException).code !== "ERR_BUFFER_TOO_LARGE") throw cause;
    throw new Error(`a part of it decompresses to more than its limit of ${limit} bytes`, { cause });
  }
}

export function checkDecompressedSize(size: number): void {
  if (!(size <= DECOMPRESSED_BYTES_MAX))
    throw new Error(`it decompresses to more than the limit of ${DECOMPRESSED_BYTES_MAX / 2 ** 20} MiB`);
}
