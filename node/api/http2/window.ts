import { ConnectionFault, REASON } from "./frames.ts";

/** What a client may send before it hears from us again: RFC 9113, section 5.2. */
export class Window {
  #left: number;
  /** Used, and not yet given back. */
  #used = 0;

  constructor(bytes: number) {
    this.#left = bytes;
  }

  take(bytes: number): void {
    this.#left -= bytes;
    if (this.#left < 0) throw new ConnectionFault(REASON.flowControl, "More data than the window allows");
  }

  /** Bytes that were taken are used. @returns How much to give back to the client now; 0 until that is worth a frame. */
  use(bytes: number): number {
    this.#used += bytes;
    // This is half of the window, or less while paused streams hold a part of it.
    if (this.#used < this.#left) return 0;
    const given = this.#used;
    this.#left += given;
    this.#used = 0;
    return given;
  }
}
