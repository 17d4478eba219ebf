import type { WebSocket } from "ws";
import { ConcordError } from "../../contract/errors.ts";

/** Starts what a client sends in the order in which it came, also when a record has to wait for its admission. */
export class Inbox {
  readonly #socket: WebSocket;
  readonly #onBug: (error: unknown) => void;
  /** The steps behind one that waits. The socket is paused meanwhile, which limits their number. */
  #held: (() => void)[] | undefined;
  #isOutboxFull = false;
  #closed = false;

  /** @param onBug - gets what a step throws after it has waited */
  constructor(socket: WebSocket, onBug: (error: unknown) => void) {
    this.#socket = socket;
    this.#onBug = onBug;
  }

  get isHeld(): boolean {
    return this.#held !== undefined;
  }

  /** Runs the step now, or after those that wait. */
  run(step: () => void): void {
    if (this.#closed) return;
    if (this.#held === undefined) step();
    else this.#held.push(step);
  }

  /**
   * Calls `start` once `admit` has succeeded: at once, unless that returns a promise. No later step overtakes it.
   *
   * @param refuse - gets what `admit` or `start` throw
   */
  admit(admit: () => unknown, start: () => void, refuse: (error: unknown) => void): void {
    try {
      const admission = admit();
      if (admission instanceof Promise) this.#startAfter(admission, start, refuse).catch(this.#onBug);
      else start();
    } catch (error) {
      refuse(error);
    }
  }

  async #startAfter(admission: Promise<unknown>, start: () => void, refuse: (error: unknown) => void): Promise<void> {
    const held: (() => void)[] = [];
    this.#hold(held);
    try {
      await admission;
      if (this.#closed) throw new ConcordError("CONCORD_CANCELLED");
      start();
    } catch (error) {
      refuse(error);
    }
    if (this.#held === held) this.#hold(undefined);
    for (const step of held) this.run(step);
  }

  /** Holds back later steps until `turn` resolves, unless they are held back already. */
  wait(turn: Promise<void>): void {
    const nothing = (): void => undefined;
    if (!this.isHeld) this.admit(() => turn, nothing, nothing);
  }

  /** While the client does not read, it is not listened to either. */
  regulate(isOutboxFull: boolean): void {
    this.#isOutboxFull = isOutboxFull;
    if (isOutboxFull || this.isHeld) this.#socket.pause();
    else this.#socket.resume();
  }

  close(): void {
    this.#closed = true;
  }

  #hold(held: (() => void)[] | undefined): void {
    this.#held = held;
    this.regulate(this.#isOutboxFull);
  }
}
