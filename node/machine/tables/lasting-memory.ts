/** The number of each table's first chunks, which V8 counts. */
const COUNTED_CHUNKS = 8;

/**
 * Allocates a chunk of long-lived memory for keys, values and their tables. Ordinary buffers count towards V8's garbage
 * collection pressure and would trigger useless collections, while shared ones do not. The buffers are never actually
 * shared. The first chunks are ordinary, or a program that opens many small stores would keep hundreds of closed ones.
 *
 * @param chunks - the number of chunks that the table has already
 */
export const lastingMemory = (bytes: number, chunks: number): ArrayBufferLike =>
  chunks < COUNTED_CHUNKS ? new ArrayBuffer(bytes) : new SharedArrayBuffer(bytes);
