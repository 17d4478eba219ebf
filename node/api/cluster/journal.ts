import { randomUUID } from "node:crypto";

/** Numbers journal entries, so that a reader can request only new ones. */
export class Cursors {
  /** Invalidates cursors from other members and from before a restart. */
  readonly #run = randomUUID().slice(0, 8);
  #last = 0;

  get current(): string {
    return `${this.#run}.${this.#last}`;
  }

  next(): number {
    return (this.#last += 1);
  }

  /** Returns undefined if the cursor was not issued by this instance. */
  positionOf(cursor: string): number | undefined {
    const [run, digits = ""] = cursor.split(".");
    return run === this.#run && /^\d+$/.test(digits) && Number(digits) <= this.#last ? Number(digits) : undefined;
  }
}

/** A bounded list of the newest entries, in chronological order. */
export class Journal<Entry extends { readonly atMs: number }> {
  readonly #cursors: Cursors;
  readonly #lengthMax: number;
  #lines: { readonly position: number; readonly entry: Entry }[] = [];

  constructor(cursors: Cursors, lengthMax: number) {
    this.#cursors = cursors;
    this.#lengthMax = lengthMax;
  }

  add(entry: Entry): void {
    const before = this.#lines.findLastIndex((line) => line.entry.atMs <= entry.atMs);
    this.#lines.splice(before + 1, 0, { position: this.#cursors.next(), entry });
    if (this.#lines.length > this.#lengthMax) this.#lines.shift();
  }

  /** Replaces the entry at this time, if any, with the result of `change`. */
  update(atMs: number, change: (entry: Entry | undefined) => Entry): void {
    const at = this.#lines.findLastIndex(({ entry }) => entry.atMs === atMs);
    this.add(change(at < 0 ? undefined : this.#lines.splice(at, 1)[0]?.entry));
  }

  /** @param position - undefined returns all entries */
  after(position: number | undefined = 0): Entry[] {
    return this.#lines.filter((line) => line.position > position).map(({ entry }) => entry);
  }
}
