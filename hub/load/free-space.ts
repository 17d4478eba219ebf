import { ConcordError } from "../../common/errors.ts";

/** With less than this, hardly any write fits. */
const FULL_BYTES = 64 * 1024;

/**
 * The free space on a disk or in the store, beyond what the hub keeps for itself. Within the last `margin` of it, a
 * caller may write only as much as they leave for the others.
 */
export class FreeSpace {
  readonly #name: string;
  /** The bytes that were admitted since the last measurement began. */
  unmeasured = 0;
  free = Infinity;
  #margin = 0;
  /** What each caller has written within the margin. */
  readonly #taken = new Map<string, number>();
  #isRefusing = false;

  constructor(name: string) {
    this.#name = name;
  }

  get problem(): string | undefined {
    return this.free < FULL_BYTES || this.#isRefusing ? `${this.#name} is nearly full` : undefined;
  }

  measured(free: number, margin: number): void {
    [this.free, this.#margin] = [free - this.unmeasured, margin];
    if (this.free < margin) return;
    this.#taken.clear();
    this.#isRefusing = false;
  }

  check(caller: string, bytes: number): void {
    const left = this.free - bytes;
    if (bytes === 0 || left >= Math.min(this.#margin, (this.#taken.get(caller) ?? 0) + bytes)) return;
    this.#isRefusing = this.free < this.#margin;
    throw new ConcordError(
      "CONCORD_NO_SPACE",
      `${this.#name} is nearly full, and the rest is kept for the hub and for other callers. Delete data, or add space`,
      { details: { isKept: true } },
    );
  }

  refund(caller: string, bytes: number): void {
    const taken = this.#taken.get(caller);
    if (taken !== undefined) this.#taken.set(caller, Math.max(0, taken - bytes));
  }

  take(caller: string, bytes: number): void {
    if (bytes === 0) return;
    this.free -= bytes;
    this.unmeasured += bytes;
    this.#isRefusing = false;
    if (this.free < this.#margin) this.#taken.set(caller, (this.#taken.get(caller) ?? 0) + bytes);
  }
}
