import type { Socket } from "node:net";
import { LoopShare, WORK } from "../loop-share.ts";

/** Starts the pipelined requests of one HTTP/1.1 connection in order, a share in each iteration of the event loop. */
export class Pipeline {
  readonly #socket: Socket;
  readonly #share = new LoopShare(() => this.#continue());
  readonly #waiting: (() => void)[] = [];

  constructor(socket: Socket) {
    this.#socket = socket;
  }

  add(start: () => void): void {
    this.#waiting.push(start);
    this.#startWaiting();
    // The parser resumes the socket after each request, so the pause has to come after the whole chunk.
    if (this.#waiting.length > 0) process.nextTick(() => this.#socket.pause());
  }

  #continue(): void {
    if (this.#socket.destroyed) return;
    this.#startWaiting();
    if (this.#waiting.length === 0) this.#socket.resume();
  }

  #startWaiting(): void {
    while (this.#waiting.length > 0 && !this.#share.isUsedUp) {
      this.#share.spend(WORK.httpRequest);
      this.#waiting.shift()?.();
    }
  }
}
