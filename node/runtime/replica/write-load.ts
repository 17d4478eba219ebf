import type { Environment } from "../environment.ts";

const FULL_ENTRIES_PER_SECOND = 10_000;
/** This is low enough that background work at full speed cannot itself keep a busy member below it. */
const HEAVY_LEVEL = 0.25;
/** A long entry counts as one entry per this many bytes. */
const ENTRY_BYTES = 512;
const DECAY_MS = 250;
/** After this long without an entry, writes have paused. */
const QUIET_MS = 2_000;

/** Measures how fast the log has been growing, so that checkpoints, the sweep and backups can give way to writes. */
export class WriteLoad {
  readonly #environment: Pick<Environment, "now">;
  #entries = 0;
  #addedAt = -Infinity;
  #heavyAt = -Infinity;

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

  /** Whether the load is heavy, or was so recently that the burst may not be over. */
  get isBursting(): boolean {
    return this.#environment.now() - this.#heavyAt < QUIET_MS;
  }

  get isQuiet(): boolean {
    return this.idleMs >= QUIET_MS;
  }

  /** The time since the last entry. */
  get idleMs(): number {
    return this.#environment.now() - this.#addedAt;
  }

  add(entries: number, bytes: number): void {
    this.#entries = this.#recentEntries() + Math.max(entries, bytes / ENTRY_BYTES);
    this.#addedAt = this.#environment.now();
    if (this.isHeavy) this.#heavyAt = this.#addedAt;
  }

  #recentEntries(): number {
    return this.#entries * Math.exp(-this.idleMs / DECAY_MS);
  }
}
