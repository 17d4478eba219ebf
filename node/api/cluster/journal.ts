import { randomUUID } from "node:crypto";

/** Numbers what is written to journals, so that a reader can ask for what is new. */
export class Cursors {
  /** A cursor of another member, or of this one before a restart, means nothing here. */
  readonly #run = randomUUID().slice(0, 8);
  #last = 0;

  get current(): string {
    return `${this.#run}.${this.#last}`;
  }

  next(): number {
    return (this.#last += 1);
  }

  /** Undefined: not a cursor of these journals. */
  positionOf(cursor: string): number | undefined {
    const [run, digits = ""] = cursor.split(".");
    return run === this.#run && /^\d+$/.test(digits) && Number(digits) <= this.#last ? Number(digits) : undefined;
  }
}

/** The newest entries, in the order of their times. */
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

  /** Adds what `change` makes of the entry with this time, in its place. */
  update(atMs: number, change: (entry: Entry | undefined) => Entry): void {
    const at = this.#lines.findLastIndex(({ entry }) => entry.atMs === atMs);
    this.add(change(at < 0 ? undefined : this.#lines.splice(at, 1)[0]?.entry));
  }

  /** @param position - undefined: everything */
  after(position: number | undefined = 0): Entry[] {
    return this.#lines.filter((line) => line.position > position).map(({ entry }) => entry);
  }
}
