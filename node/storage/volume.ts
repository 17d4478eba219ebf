import { statfsSync } from "node:fs";
import type { WalOptions } from "./wal/options.ts";

const MIB = 1 << 20;
const SEGMENT_BYTES_MIN = 2 * MIB;
const SEGMENT_BYTES_MAX = 64 * MIB;
const LOG_SHARE = 0.2;
/** Fraction of the log's size limit that triggers a checkpoint. The rest absorbs writes during the checkpoint. */
const CHECKPOINT_SHARE = 0.3;
const CHECKPOINT_LOG_BYTES_MAX = 32 * MIB;
/** The maximum share of the memory limit for one segment, and for the log between checkpoints. A restart loads both. */
const MEMORY_SHARE = 1 / 64;

/**
 * Tests set this internal variable to start every log with the smallest segment, also in child processes. Filling the
 * usual first segments with zeros is most of the cost of opening a store.
 */
const SMALL_LOG_VARIABLE = "_CONCORD_SMALL_LOG";

/** Capacity of a file system. */
export interface Capacity {
  readonly totalBytes: number;
  /** Space available to this process. */
  readonly freeBytes: number;
}

/** Sizes of a log that leaves the rest of its volume to the checkpoints. */
export function logSizes(
  { totalBytes }: Capacity,
  memoryBytes = Infinity,
): Pick<WalOptions, "segmentBytes" | "firstSegmentBytes" | "bytesMax"> & {
  /** Log growth after which a checkpoint is due. */
  readonly checkpointLogBytes: number;
} {
  let segmentBytes = SEGMENT_BYTES_MAX;
  const fittingBytes = Math.min(totalBytes / 32, MEMORY_SHARE * memoryBytes);
  while (segmentBytes > SEGMENT_BYTES_MIN && segmentBytes > fittingBytes) segmentBytes /= 2;
  const bytesMax = LOG_SHARE * totalBytes;
  return {
    segmentBytes,
    ...(process.env[SMALL_LOG_VARIABLE] === "1" && { firstSegmentBytes: SEGMENT_BYTES_MIN }),
    bytesMax,
    checkpointLogBytes: Math.min(checkpointLogBytesMax(memoryBytes), checkpointSpanMax(totalBytes)),
  };
}

/** The log growth after which a checkpoint is due, unless the volume is small. */
export function checkpointLogBytesMax(memoryBytes = Infinity): number {
  return Math.min(CHECKPOINT_LOG_BYTES_MAX, Math.floor(MEMORY_SHARE * memoryBytes));
}

/** The most that the log on a volume of this size should grow from the start of one checkpoint to the next. */
export function checkpointSpanMax(totalBytes: number): number {
  return Math.floor(CHECKPOINT_SHARE * LOG_SHARE * totalBytes);
}

export function capacityAt(path: string): Capacity {
  const { blocks, bavail, bsize } = statfsSync(path);
  return { totalBytes: blocks * bsize, freeBytes: bavail * bsize };
}
