import { compactsWhenFull } from "./retention-policy.ts";
import type { Member } from "../member/member.ts";

// A default quota that follows a memory limit without shutting out existing data. A member settles it once in each run
// and records it in a note, because a rule by size alone would give a full store the largest quota at its next start.

/** A store counts as full above this share of a quota, because its alarm would not clear there. */
const FULL_SHARE = 0.9;
/** A crash can leave a store slightly over its quota before the alarm is durable. */
const OVERSHOOT = 1.25;

/** The range of a default quota. */
export interface QuotaRange {
  /** The default of a new store, which fits the memory limit. */
  readonly fittingBytes: number;
  /** The default of the releases that ignored this limit. */
  readonly maxBytes: number;
}

/** The state of a store once its member has caught up. */
export interface Usage {
  readonly bytes: number;
  /** The part that idempotency keys take, which may be up to half of the quota. */
  readonly recordBytes: number;
  /** The history that may be compacted early. It can exceed a quota during a burst, without an alarm. @default 0 */
  readonly reclaimableBytes?: number;
  readonly hasAlarm: boolean;
  /** The quota of the member's last run, or undefined if it has started without data. */
  readonly lastQuota: number | undefined;
}

/**
 * Returns the quota of a store that may already have data. If the data would fill the fitting quota, the store keeps
 * the quota under which the data was written.
 */
export function quotaFor({ fittingBytes, maxBytes }: QuotaRange, usage: Usage): number {
  const { bytes, recordBytes, reclaimableBytes = 0, hasAlarm, lastQuota } = usage;
  const countedBytes = bytes - reclaimableBytes;
  if (Math.max(bytes, 2 * recordBytes) < FULL_SHARE * fittingBytes) return fittingBytes;
  // Data beyond a quota without an alarm was admitted elsewhere: by other members, an older release or a setting.
  if (!hasAlarm && countedBytes > (lastQuota === undefined ? fittingBytes : OVERSHOOT * lastQuota)) return maxBytes;
  // The size of a full cluster shows its quota, except for the writes that were in flight when it filled up.
  const earlier = lastQuota ?? Math.floor(FULL_SHARE * countedBytes);
  return Math.min(maxBytes, Math.max(fittingBytes, earlier));
}

/** The quota of one store: a given number, or a default that is settled when its member has caught up. */
export class Quota {
  /** The memory limit, if it has lowered the default quota. */
  readonly memoryBytes: number | undefined;
  readonly #range: QuotaRange;
  #settled: number | undefined;
  #member: Member | undefined;
  #lastQuota: number | undefined;

  constructor(range: QuotaRange, memoryBytes: number, given?: number) {
    this.#range = range;
    this.memoryBytes = given === undefined && range.fittingBytes < range.maxBytes ? memoryBytes : undefined;
    this.#settled = given;
  }

  /** The current quota. Until it is settled, the value neither raises a new alarm nor clears one that still applies. */
  get bytes(): number {
    if (this.#settled !== undefined) return this.#settled;
    const member = this.#member;
    const isAlarmed = member?.replica?.machine.alarms.some((alarm) => alarm.member === member.memberId) === true;
    return isAlarmed ? Math.max(this.#range.fittingBytes, this.#lastQuota ?? 0) : this.#range.maxBytes;
  }

  /** Call this as soon as the member is open. It has a replica at that point only if its disk has one. */
  follow(member: Member): void {
    this.#member = member;
    if (this.#settled === undefined && member.replica !== undefined) this.#lastQuota = this.#recorded(member);
  }

  /** Call this when the member has caught up. */
  settle(): void {
    const member = this.#member;
    if (this.#settled !== undefined || member?.replica === undefined) return;
    const { machine, logger } = member.replica;
    const { bytes, recordBytes, historyBytes } = machine.stats();
    const reclaimableBytes = compactsWhenFull(member.retention.policy) ? historyBytes : 0;
    const hasAlarm = machine.alarms.length > 0;
    const { fittingBytes } = this.#range;
    const usage = { bytes, recordBytes, reclaimableBytes, hasAlarm, lastQuota: this.#lastQuota };
    const quotaBytes = (this.#settled = quotaFor(this.#range, usage));
    if (quotaBytes > fittingBytes)
      logger.warn(
        "The store is too large for the memory limit, so it keeps its earlier quota and may run out of memory. Increase the limit, delete data, or set a quota",
        { event: "quota.above_memory", bytes, quotaBytes, fittingBytes, memoryBytes: this.memoryBytes },
      );
    try {
      if (quotaBytes !== this.#recorded(member)) member.options.notes.write("quota", String(quotaBytes));
    } catch (error) {
      logger.warn("The quota was not recorded", { event: "quota.not_recorded", error: String(error) });
    }
  }

  /** An older release has left no note. A damaged one must not keep the store from opening. */
  #recorded({ options }: Member): number {
    try {
      return Number(options.notes.read("quota")) || this.#range.maxBytes;
    } catch {
      return this.#range.maxBytes;
    }
  }
}
