import { ConcordError } from "../../common/errors.ts";

/** A disk or store with less free space than this counts as full. */
export const FULL_BYTES = 64 * 1024;
/** How long a failed or rejected write counts, unless a later one succeeds. */
export const FAILURE_MS = 10_000;
/** The fraction of the hub's reserved space that incoming channel events may use. */
export const CHANNEL_RESERVE_FRACTION = 0.25;
/** An account's hooks and polls count as a caller whose name is this prefix followed by the account's name. */
export const CHANNEL_CALLER = "hook ";

/**
 * Tracks the free space on a disk or in the store, excluding the hub's reserve. Within the last `margin` bytes, a
 * caller may write only as much as remains free for the others.
 */
export class FreeSpace {
  readonly #name: string;
  /** The bytes that were written since the last measurement began. */
  unmeasured = 0;
  free = Infinity;
  kept = 0;
  #margin = 0;
  /** What each caller has written within the margin. */
  readonly #taken = new Map<string, number>();
  #rejectedMs = -Infinity;

  constructor(name: string) {
    this.#name = name;
  }

  get problem(): string | undefined {
    const isRejecting = this.free < this.#margin && performance.now() - this.#rejectedMs < FAILURE_MS;
    return this.free < FULL_BYTES || isRejecting ? `${this.#name} is nearly full` : undefined;
  }

  measured(available: number, kept: number, margin: number): void {
    [this.free, this.kept, this.#margin] = [available - kept - this.unmeasured, kept, margin];
    if (this.free >= margin) this.#taken.clear();
  }

  check(caller: string, bytes: number): void {
    const free = this.free + (caller.startsWith(CHANNEL_CALLER) ? CHANNEL_RESERVE_FRACTION * this.kept : 0);
    if (free - bytes >= Math.min(this.#margin, (this.#taken.get(caller) ?? 0) + bytes)) return;
    this.#rejectedMs = performance.now();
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

  take(caller: string | undefined, bytes: number): void {
    this.free -= bytes;
    this.unmeasured += bytes;
    if (caller === undefined) return;
    this.#rejectedMs = -Infinity;
    if (this.free < this.#margin) this.#taken.set(caller, (this.#taken.get(caller) ?? 0) + bytes);
  }
}
