import { LIMITS } from "../model/limits.ts";
import { MEMORY_BYTES } from "../../load/memory.ts";

const SMALL_BYTES = 1024 * 1024;
/** The limit of a result does not count its description of the columns, whose names can be as long as a request. */
const LARGE_BYTES = LIMITS.sqlBytes + 16 * LIMITS.requestBytes;

/** Collects the pieces of a result. Pages that were never written take no memory, so a large one is copied only once. */
export class ResultBuffer {
  #buffer = new Uint8Array();
  #length = 0;

  add(piece: Uint8Array): void {
    const length = this.#length + piece.length;
    if (length > this.#buffer.length) {
      const larger = new Uint8Array(length <= SMALL_BYTES ? 2 * length : Math.max(length, LARGE_BYTES));
      larger.set(this.#buffer.subarray(0, this.#length));
      this.#buffer = larger;
    }
    this.#buffer.set(piece, this.#length);
    this.#length = length;
  }

  /** The result is aligned for Arrow. Its buffer has no spare room, unless a copy would take too much memory. */
  bytes(): Uint8Array {
    return this.#length > MEMORY_BYTES / 16
      ? this.#buffer.subarray(0, this.#length)
      : this.#buffer.slice(0, this.#length);
  }
}
