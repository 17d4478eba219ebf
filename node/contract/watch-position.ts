/** The JSON value of the key in which a durable watch stores its position. Clients write it; compaction reads it. */
export interface WatchPosition {
  /** All changes up to this revision were processed. */
  readonly revision: number;
  /** A digest of the range and the `where`. */
  readonly of: string;
}

export const POSITION_BYTES_MAX = 256;

/** Returns undefined for an invalid value, since any user who may write the key can store anything in it. */
export function readWatchPosition(value: Uint8Array): WatchPosition | undefined {
  if (value.length > POSITION_BYTES_MAX) return undefined;
  try {
    const { revision, of } = JSON.parse(new TextDecoder().decode(value)) as Record<string, unknown>;
    const isRevision = typeof revision === "number" && Number.isSafeInteger(revision) && revision > 0;
    return isRevision && typeof of === "string" ? { revision, of } : undefined;
  } catch {
    return undefined;
  }
}
