/**
 * Tracks readers of older states. A pin records which roots its holder may use (those up to its epoch) and the oldest
 * revision it may read. The sweep keeps everything that a pin needs.
 */
export class Pins {
  /** A `Set` would keep released pins alive until the next full garbage collection. */
  readonly #pins: Pin[] = [];

  add(epoch: number, oldestRevision: number): Pin {
    const pin: Pin = {
      epoch,
      oldestRevision,
      release: () => {
        const at = this.#pins.lastIndexOf(pin);
        if (at >= 0) this.#pins.splice(at, 1);
      },
    };
    this.#pins.push(pin);
    return pin;
  }

  get count(): number {
    return this.#pins.length;
  }

  /** Oldest pinned revision; Infinity without pins. */
  get oldestRevision(): number {
    let oldest = Infinity;
    for (const pin of this.#pins) oldest = Math.min(oldest, pin.oldestRevision);
    return oldest;
  }

  /** Oldest pinned epoch; Infinity without pins. */
  get oldestEpoch(): number {
    let oldest = Infinity;
    for (const pin of this.#pins) oldest = Math.min(oldest, pin.epoch);
    return oldest;
  }
}

export interface Pin {
  readonly epoch: number;
  readonly oldestRevision: number;
  /** Idempotent. */
  release(): void;
}
