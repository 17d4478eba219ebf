import type { Environment } from "../environment.ts";

const FULL_ENTRIES_PER_SECOND = 10_000;
/** This is low enough that background work at full speed cannot itself keep a busy member below it. */
const HEAVY_LEVEL = 0.25;
/** A long entry counts as one entry per this many bytes. */
const ENTRY_BYTES = 512;
const DECAY_MS = 250;
/** After this long without an entry, writes have paused. */
const QUIET_MS = 2_000;
/** A burst has this many entries under heavy load, so that a few large values do not count as a burst. */
const BURST_ENTRIES = 20_000;

/** Measures how fast the log has been growing, so that writes can throttle checkpoints, the sweep and backups. */
export class WriteLoad {
  readonly #environment: Pick<Environment, "now">;
  #entries = 0;
  #addedAt = -Infinity;
  /** The entries since the load was last light. */
  #heavyEntries = 0;
  #burstAt = -Infinity;

  constructor(environment: Pick<Environment, "now">) {
    this.#environment = environment;
  }

  /** Ranges from 0 without writes to 1 at 10,000 entries a second or more. */
  get level(): number {
    return Math.min(1, (1000 * this.#recentEntries()) / DECAY_MS / FULL_ENTRIES_PER_SECOND);
  }

  /** Under heavy load, checkpoints and the sweep get only the time that they need to keep up. */
  get isHeavy(): boolean {
    return this.level >= HEAVY_LEVEL;
  }

  /** Whether the load is heavy, or a burst was so recent that it may not be over. */
  get isBursting(): boolean {
    return this.isHeavy || this.#environment.now() - this.#burstAt < QUIET_MS;
  }

  get isQuiet(): boolean {
    return this.idleMs >= QUIET_MS;
  }

  /** The time since the last entry. */
  get idleMs(): number {
    return this.#environment.now() - this.#addedAt;
  }

  add(entries: number, bytes: number): void {
    const added = Math.max(entries, bytes / ENTRY_BYTES);
    this.#heavyEntries = added + (this.isHeavy ? this.#heavyEntries : 0);
    this.#entries = this.#recentEntries() + added;
    this.#addedAt = this.#environment.now();
    if (this.#heavyEntries >= BURST_ENTRIES) this.#burstAt = this.#addedAt;
  }

  #recentEntries(): number {
    return this.#entries * Math.exp(-this.idleMs / DECAY_MS);
  }
}
