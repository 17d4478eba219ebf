import type { Index } from "../../raft/types.ts";
import type { Environment } from "../environment.ts";

/**
 * Sent entries may be lost in transit, or with a reader that had not stored them yet. So at least the entries sent in
 * this period are retained, for a reader that reconnects or is replaced within the same time.
 */
const HOLD_MS = 60_000;

/** Retains the part of the log that a reader may still need. */
export interface LogHold {
  /** Records that everything up to this entry was sent. */
  sent(index: Index): void;
  /** Records that the reader has disconnected. */
  release(): void;
}

interface Held {
  /** Entries up to here were sent long enough ago to be dropped. */
  after: Index;
  /** Entries up to here had been sent at `notedAt`. */
  noted: Index;
  notedAt: number;
  /** Infinity while the reader is connected. */
  endsAt: number;
}

/** Tracks log readers, so that the log is not truncated just ahead of them. */
export class LogHolds {
  readonly #environment: Pick<Environment, "now">;
  readonly #holds = new Set<Held>();

  constructor(environment: Pick<Environment, "now">) {
    this.#environment = environment;
  }

  open(after: Index): LogHold {
    const held: Held = { after, noted: after, notedAt: this.#environment.now(), endsAt: Infinity };
    this.#holds.add(held);
    return {
      sent: (index) => {
        const now = this.#environment.now();
        if (now - held.notedAt < HOLD_MS) return;
        [held.after, held.noted, held.notedAt] = [held.noted, index, now];
      },
      release: () => {
        held.endsAt = this.#environment.now() + HOLD_MS;
      },
    };
  }

  /** No reader needs entries up to this index. Infinity if there are no readers. */
  get neededAfter(): Index {
    const now = this.#environment.now();
    let lowest = Infinity;
    for (const held of this.#holds) {
      if (held.endsAt <= now) this.#holds.delete(held);
      else lowest = Math.min(lowest, held.after);
    }
    return lowest;
  }
}
