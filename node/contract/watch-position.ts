/** The value of the row in which a durable watch keeps its position, as JSON. Clients write it; compaction reads it. */
export interface WatchPosition {
  /** Everything up to this revision is done. */
  readonly revision: number;
  /** A digest of the range and the `where`. */
  readonly of: string;
}

export const POSITION_BYTES_MAX = 256;

/** Undefined for any other value: everybody who may write the row can put anything there. */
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
