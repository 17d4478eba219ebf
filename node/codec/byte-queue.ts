/** Buffers incoming chunks and exposes the unread bytes as one contiguous array. */
export class ByteQueue {
  #buffer = new Uint8Array(0);
  #start = 0;
  #end = 0;

  /** Valid until the next `push`. */
  get bytes(): Uint8Array {
    return this.#buffer.subarray(this.#start, this.#end);
  }

  /** Copies the chunk: it may be reused after the call. */
  push(chunk: Uint8Array): void {
    const kept = this.#end - this.#start;
    if (this.#end + chunk.length > this.#buffer.length) {
      const space = kept + chunk.length;
      const buffer = space > this.#buffer.length ? new Uint8Array(2 * space) : this.#buffer;
      buffer.set(this.bytes);
      this.#buffer = buffer;
      this.#start = 0;
      this.#end = kept;
    }
    this.#buffer.set(chunk, this.#end);
    this.#end += chunk.length;
  }

  /** Consumes the first `length` bytes. */
  drop(length: number): void {
    this.#start += length;
  }
}
