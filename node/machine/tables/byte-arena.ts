/**
 * Makes small byte arrays cheaply: they share buffers, because a buffer of its own costs more than everything else a
 * read does. An array that is kept keeps its entire buffer alive.
 */
export class ByteArena {
  readonly #bufferBytes: number;
  #buffer = new ArrayBuffer(0);
  /** Its length drops to 0 if a program transfers the buffer, and the next allocation then starts a new one. */
  #bytes = new Uint8Array(0);
  #used = 0;

  /** @param bufferBytes - an array of at least half this size gets its own buffer, so with 0 every array does */
  constructor(bufferBytes = 8192) {
    this.#bufferBytes = bufferBytes;
  }

  /** Returns `length` unshared zero bytes. They start at a multiple of 8, so copies move whole words. */
  allocate(length: number): Uint8Array {
    if (2 * length >= this.#bufferBytes) return new Uint8Array(length);
    if (this.#used + length >= this.#bytes.length) {
      this.#buffer = new ArrayBuffer(this.#bufferBytes);
      this.#bytes = new Uint8Array(this.#buffer);
      this.#used = 0;
    }
    const bytes = new Uint8Array(this.#buffer, this.#used, length);
    this.#used += (length + 7) & ~7;
    return bytes;
  }
}
