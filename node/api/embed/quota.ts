import { availableMemory } from "../../../common/memory-limit.ts";
import { type EmbeddedAdvice, sizeText } from "../../contract/health/space.ts";
import { Quota } from "../../runtime/space/quota.ts";

// The default quota of an embedded store follows the memory limit, so that a full store rejects writes instead of being
// killed. Data takes up to 1.3 times its size, and the rest of the process was measured at 60 to 190 MiB. The program's
// own memory is not measured, because a quota that varies between starts would be unpredictable.

/** The largest default quota. */
export const DEFAULT_QUOTA_MAX = 1024 ** 3;
/** Node.js, the log, uncollected garbage and a small program need this much beside the data. */
const RESERVED_BYTES = 192 * 1024 ** 2;
/** A member of a cluster has its data twice while it receives a snapshot. */
const SHARES = { standalone: 0.6, cluster: 0.35, least: 1 / 8 } as const;

/** Returns the default quota of a new store. */
export function fittingQuota(memoryBytes: number, isInCluster: boolean): number {
  const bytes = (isInCluster ? SHARES.cluster : SHARES.standalone) * (memoryBytes - RESERVED_BYTES);
  return Math.min(DEFAULT_QUOTA_MAX, Math.floor(Math.max(bytes, SHARES.least * memoryBytes)));
}

/** @param given - the option `quotaBytes` */
export function embeddedQuota(given: number | undefined, isInCluster: boolean): Quota {
  const memoryBytes = availableMemory();
  const range = { fittingBytes: fittingQuota(memoryBytes, isInCluster), maxBytes: DEFAULT_QUOTA_MAX };
  return new Quota(range, memoryBytes, given);
}

/** @param hasListeners - whether the command line can reach the store */
export function quotaAdvice({ memoryBytes }: Quota, hasListeners: boolean): EmbeddedAdvice {
  const raise =
    memoryBytes === undefined
      ? "Increase quotaBytes"
      : `Increase the memory limit of ${sizeText(memoryBytes)}, which determines the default of quotaBytes`;
  return { raise, hasListeners };
}
