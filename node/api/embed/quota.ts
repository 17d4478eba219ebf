import { availableMemory } from "../../config/memory.ts";
import { type EmbeddedAdvice, sizeText } from "../../contract/health/space.ts";
import type { Member } from "../../runtime/member/member.ts";

// The quota of an embedded store. ADR 69 has the measurements and the reasons for these rules.

/** The largest default, which was the only one until 0.3.0. */
export const DEFAULT_QUOTA_MAX = 1024 ** 3;
/** Node.js, the log, uncollected garbage and a small program need this much beside the data. */
const RESERVED_BYTES = 192 * 1024 ** 2;
/** A member of a cluster has its data twice while it receives a snapshot. */
const SHARES = { standalone: 0.6, cluster: 0.35, least: 1 / 8 } as const;
/** A store counts as full above this share of a quota, because its alarm would not clear there. */
const FULL_SHARE = 0.9;
/** A crash can leave a store slightly over its quota before the alarm is durable. */
const OVERSHOOT = 1.25;

/** The state of a store once its member has caught up. */
export interface Usage {
  readonly bytes: number;
  /** The part that idempotency keys take, which may be up to half of the quota. */
  readonly recordBytes: number;
  readonly hasAlarm: boolean;
  /** The quota of the member's last run, or undefined if it has started without data. */
  readonly lastQuota: number | undefined;
}

/** Returns the default quota of a new store. */
export function fittingQuota(memoryBytes: number, isInCluster: boolean): number {
  const bytes = (isInCluster ? SHARES.cluster : SHARES.standalone) * (memoryBytes - RESERVED_BYTES);
  return Math.min(DEFAULT_QUOTA_MAX, Math.floor(Math.max(bytes, SHARES.least * memoryBytes)));
}

/**
 * Returns the quota of a store that may already have data. If the data would fill the `fitting` quota, the store keeps
 * the quota under which the data was written.
 */
export function quotaFor(fitting: number, { bytes, recordBytes, hasAlarm, lastQuota }: Usage): number {
  if (Math.max(bytes, 2 * recordBytes) < FULL_SHARE * fitting) return fitting;
  // Data beyond a quota without an alarm was admitted elsewhere: by other members, an older release or `quotaBytes`.
  if (!hasAlarm && bytes > (lastQuota === undefined ? fitting : OVERSHOOT * lastQuota)) return DEFAULT_QUOTA_MAX;
  // The size of a full cluster shows its quota, except for the writes that were in flight when it filled up.
  const earlier = lastQuota ?? Math.floor(FULL_SHARE * bytes);
  return Math.min(DEFAULT_QUOTA_MAX, Math.max(fitting, earlier));
}

/** The quota of one store: `quotaBytes`, or a default that is settled when its member has caught up. */
export class Quota {
  /** The memory limit, if it has lowered the default quota. */
  readonly memoryBytes: number | undefined;
  readonly #fitting: number;
  #settled: number | undefined;
  #member: Member | undefined;
  #lastQuota: number | undefined;

  constructor(given: number | undefined, isInCluster: boolean) {
    const memoryBytes = availableMemory();
    this.#fitting = fittingQuota(memoryBytes, isInCluster);
    this.memoryBytes = given === undefined && this.#fitting < DEFAULT_QUOTA_MAX ? memoryBytes : undefined;
    this.#settled = given;
  }

  /** The current quota. Until it is settled, the value neither raises a new alarm nor clears one that still applies. */
  get bytes(): number {
    if (this.#settled !== undefined) return this.#settled;
    const member = this.#member;
    const isAlarmed = member?.replica?.machine.alarms.some((alarm) => alarm.member === member.memberId) === true;
    return isAlarmed ? Math.max(this.#fitting, this.#lastQuota ?? 0) : DEFAULT_QUOTA_MAX;
  }

  /** @param hasListeners - whether the command line can reach the store */
  advice(hasListeners: boolean): EmbeddedAdvice {
    const { memoryBytes } = this;
    const raise =
      memoryBytes === undefined
        ? "Increase quotaBytes"
        : `Increase the memory limit of ${sizeText(memoryBytes)}, which determines the default of quotaBytes`;
    return { raise, hasListeners };
  }

  /** Call this as soon as the member is open. It has a replica at that point only if its disk has one. */
  follow(member: Member): void {
    this.#member = member;
    if (this.#settled === undefined && member.replica !== undefined) this.#lastQuota = recordedQuota(member);
  }

  /** Call this when the member has caught up. */
  settle(): void {
    const member = this.#member;
    if (this.#settled !== undefined || member?.replica === undefined) return;
    const { machine, logger } = member.replica;
    const { bytes, recordBytes } = machine.stats();
    const usage = { bytes, recordBytes, hasAlarm: machine.alarms.length > 0, lastQuota: this.#lastQuota };
    const quotaBytes = (this.#settled = quotaFor(this.#fitting, usage));
    if (quotaBytes > this.#fitting)
      logger.warn(
        "The store is too large for the memory limit, so it keeps its earlier quota and may run out of memory. Increase the limit, delete data, or set quotaBytes",
        { event: "quota.above_memory", bytes, quotaBytes, fittingBytes: this.#fitting, memoryBytes: this.memoryBytes },
      );
    try {
      if (quotaBytes !== recordedQuota(member)) member.options.notes.write("quota", String(quotaBytes));
    } catch (error) {
      logger.warn("The quota was not recorded", { event: "quota.not_recorded", error: String(error) });
    }
  }
}

/** An older release has left no note. A damaged one must not keep the store from opening. */
function recordedQuota({ options }: Member): number {
  try {
    return Number(options.notes.read("quota")) || DEFAULT_QUOTA_MAX;
  } catch {
    return DEFAULT_QUOTA_MAX;
  }
}
