import type { Machine } from "../../../node/machine/machine.ts";
import type { World } from "../programs/world.ts";

/** A member samples its revision ten times per retention, so a compaction may be late by two of those intervals. */
const SAMPLING_SHARE = 0.2;
/** A member distrusts its wall clock, so it counts a stop and the interval before it as half a retention at most. */
const STOP_SHARE = 0.4;
/** The clocks of processes drift. */
const DRIFT_SHARE = 0.01;
/** History within the retention may be compacted only in a store that has been fuller than this. */
const PRESSURE_SHARE = 0.5;
const COMPACTION_MS = 5_000;

/** Checks that history is kept for the retention unless the store needs its space, and is compacted after that. */
export class Retention {
  readonly #world: World;
  readonly #retentionMs: number;
  readonly #quotaBytes: number;
  /** The time at which each revision was written, and the part of that time that members must count. */
  readonly #written = [0, 1].map(() => ({ at: 0, countedAt: 0 }));
  /** The counted moments at which the cluster was running, each with the newest revision that it must have sampled by then. */
  readonly #looks: { readonly at: number; readonly revision: number }[] = [];
  #uncountedMs = 0;
  #compactRevision = 1;
  #appliedIndex = 0;
  /** The last time at which the store was under pressure. */
  #pressedAt = -Infinity;

  constructor(world: World, retentionMs: number, quotaBytes: number) {
    this.#world = world;
    this.#retentionMs = retentionMs;
    this.#quotaBytes = quotaBytes;
  }

  applied(machine: Machine): void {
    const world = this.#world;
    const { now } = world.clock;
    const { revision, compactRevision, appliedIndex } = machine;
    if (appliedIndex <= this.#appliedIndex) return;
    this.#appliedIndex = appliedIndex;
    this.#written[revision] ??= { at: now, countedAt: now - this.#uncountedMs };
    if (compactRevision > this.#compactRevision) {
      this.#compactRevision = compactRevision;
      const ageMs = now - (this.#written[compactRevision]?.at ?? now);
      if (ageMs >= (1 - DRIFT_SHARE) * this.#retentionMs) world.count("history is compacted after its retention");
      else if (this.#pressedAt > now - COMPACTION_MS) world.count("history is compacted within its retention");
      else world.fail(`Retention: revision ${compactRevision} was compacted after ${ageMs.toFixed(0)} ms without need`);
    }
    if (machine.stats().bytes > PRESSURE_SHARE * this.#quotaBytes) this.#pressedAt = Infinity;
    else this.#pressedAt = Math.min(this.#pressedAt, now);
  }

  /** Call this at the end of a time in which no member has run. */
  stopped(durationMs: number): void {
    this.#uncountedMs += Math.max(0, durationMs - STOP_SHARE * this.#retentionMs);
  }

  /** Call this while the cluster has a leader. Old history must be compacted within a few seconds. */
  async check(): Promise<void> {
    const world = this.#world;
    const now = world.clock.now - this.#uncountedMs;
    const marginMs = SAMPLING_SHARE * this.#retentionMs;
    this.#looks.push({
      at: now,
      revision: this.#written.findLastIndex(({ countedAt }) => countedAt <= now - marginMs),
    });
    const { revision = 0 } = this.#looks.findLast(({ at }) => at <= now - this.#retentionMs - marginMs) ?? {};
    if (await world.until(COMPACTION_MS, () => this.#compactRevision >= revision)) return;
    const hours = ((world.clock.now - (this.#written[revision]?.at ?? 0)) / 3_600_000).toFixed(1);
    world.fail(`Retention: the history before revision ${revision} is ${hours} hours old, but has not been compacted`);
  }
}
