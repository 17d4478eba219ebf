import { checkPeriodically } from "./periodic.ts";
import { FIRST_UNITS, type Work } from "../read-scheduler.ts";
import type { Replica } from "../replica/replica.ts";
import { oldestPosition } from "./watch-positions.ts";

/** History retention policy. The leader evaluates it and writes the compaction to the log. */
export type AutoCompactionPolicy =
  | { readonly mode: "off" }
  | { readonly mode: "periodic"; readonly retentionMs: number }
  | { readonly mode: "revision"; readonly revisions: number };

/** Samples per retention period. A compaction is late by at most one sampling interval. */
const SAMPLES = 10;
const REVISION_PERIOD_MS = 60_000;
const POLL_MS = 1_000;
const TIMEOUT_MS = 5_000;
/**
 * Beyond this share of the quota no history is kept for durable watches: they can resync, but a full store stops all
 * writers.
 */
const KEEPING_SHARE = 0.8;

interface Settings {
  readonly autoCompaction: AutoCompactionPolicy;
  readonly machine: { readonly quotaBytes: number };
}

interface Sample {
  readonly at: number;
  readonly revision: number;
}

/**
 * Compacts old history while this member leads. Its clock only chooses the revision; that revision goes through the
 * log. A new leader restarts the measurement, so history is kept longer after a change of leader, never shorter.
 */
export class AutoCompaction {
  readonly #replica: Replica;
  readonly #options: Settings;
  #samples: Sample[] = [];
  /** When history was last measured, or compacted by its number of revisions. */
  #checkedAt: number;
  readonly stop: () => void;

  /** @param options.autoCompaction - read on every poll, because it can change at runtime */
  constructor(replica: Replica, options: Settings) {
    this.#replica = replica;
    this.#options = options;
    this.#checkedAt = replica.environment.now();
    this.stop = checkPeriodically(replica, POLL_MS, () => this.#check());
  }

  #check(): void {
    const { machine, inOffice, environment } = this.#replica;
    const { autoCompaction: policy } = this.#options;
    if (!inOffice || policy.mode === "off") {
      this.#samples = [];
      return;
    }
    const now = environment.now();
    const periodMs = policy.mode === "periodic" ? policy.retentionMs / SAMPLES : REVISION_PERIOD_MS;
    // Accept half a poll interval early, because delays of a full interval would accumulate.
    if (now - this.#checkedAt < periodMs - POLL_MS / 2) return;
    this.#checkedAt = now;
    const revision = this.#due(policy, now, machine.revision);
    if (revision === undefined) return;
    if (machine.stats().bytes >= KEEPING_SHARE * this.#options.machine.quotaBytes) this.#compact(revision);
    else this.#compactBehindWatches(revision);
  }

  #compactBehindWatches(revision: number): void {
    const task = oldestPosition(this.#replica.machine, this.#options.machine.quotaBytes);
    const work: Work = (units) => {
      const oldest = task.advance(units);
      if (oldest !== undefined) this.#compact(Math.min(revision, oldest));
      return oldest !== undefined;
    };
    if (!work(FIRST_UNITS)) this.#replica.scheduler.add(work, "background");
  }

  #compact(revision: number): void {
    const { machine, logger } = this.#replica;
    if (revision <= Math.max(machine.compactRevision, 1)) return;
    this.#replica.propose({ type: "compact", revision }, TIMEOUT_MS, (result) => {
      if (result.ok && result.value.ok) logger.info("Compacted history", { event: "compaction.finished", revision });
      else logger.warn("Compaction failed and will be retried", { event: "compaction.failed", revision });
    });
  }

  #due(
    policy: Exclude<AutoCompactionPolicy, { readonly mode: "off" }>,
    now: number,
    revision: number,
  ): number | undefined {
    if (policy.mode === "revision") return revision - policy.revisions;
    const { retentionMs } = policy;
    this.#samples.push({ at: now, revision });
    const old = this.#samples.filter((sample) => sample.at <= now - retentionMs);
    this.#samples = this.#samples.slice(Math.max(0, old.length - 1));
    return old.at(-1)?.revision;
  }
}
