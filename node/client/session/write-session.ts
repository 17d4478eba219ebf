import { SESSION_WINDOW, type SessionWrite } from "../../contract/wire/types.ts";

const ID_BYTES = 16;

/** Numbers the writes of a client, so that the cluster does each once and need not remember those that are over. */
export class WriteSession {
  readonly #id: Uint8Array;
  /** Numbers of writes that are not over. */
  readonly #open = new Set<number>();
  #next = 1;
  #acknowledgedBelow = 1;

  constructor(id: Uint8Array = crypto.getRandomValues(new Uint8Array(ID_BYTES))) {
    this.#id = id;
  }

  /** The next number is too far ahead of the oldest write that is not over. */
  get isFull(): boolean {
    return this.#next - this.#acknowledgedBelow >= SESSION_WINDOW;
  }

  /** Begins a write. @returns its number; give it back with `end`. */
  begin(): number {
    const sequence = this.#next;
    this.#next += 1;
    this.#open.add(sequence);
    return sequence;
  }

  /** What an attempt at an open write says. */
  attempt(sequence: number): SessionWrite {
    return { session: this.#id, sequence, acknowledgedBelow: this.#acknowledgedBelow };
  }

  /** Nobody waits for this write any more, and it is not sent again. */
  end(sequence: number): void {
    this.#open.delete(sequence);
    while (this.#acknowledgedBelow < this.#next && !this.#open.has(this.#acknowledgedBelow))
      this.#acknowledgedBelow += 1;
  }
}
