import type { Part, StoredBlock } from "../parquet/message-source.ts";
import type { ColumnName } from "./table.ts";

/** The JSON of messages in UTF-8. Each one ends with a line break. */
interface Lines {
  readonly lines: Uint8Array[];
}

interface Blocks {
  readonly blocks: StoredBlock[];
}

/** The messages of one request to a SQL process. */
export interface Batch {
  readonly parts: readonly (Lines | Blocks)[];
  /** The size of the messages as JSON. */
  readonly bytes: number;
  /** The size of the parts, which is smaller if they are compressed. */
  readonly sentBytes: number;
}

/** A batch is complete when it has this size, or when its parts decompress to `JSON_BYTES`. */
export const BATCH_BYTES = 4 * 2 ** 20;
const JSON_BYTES = 16 * BATCH_BYTES;
/**
 * The size at which a new part of lines is started, because inserting lines takes several times their size in memory.
 */
const LINES_BYTES = 2 ** 20;

/**
 * Decides from the first batch of a history whether to load only the columns that queries read. All columns are loaded
 * if the history is small, or if its rows would have to be decrypted again for each further column.
 */
export const isWorthPlan = ({ parts, bytes, sentBytes }: Batch): boolean =>
  Math.max(bytes, sentBytes) >= BATCH_BYTES && parts.some((part) => "blocks" in part);

/** Leaves out the stored columns that are not filled. `status` stays, because deleted messages get no row. */
export function narrowed(batch: Batch, columns: readonly ColumnName[]): Batch {
  const names = new Set<string>([...columns, "status"]);
  const narrow = ({ group, payload }: StoredBlock): StoredBlock => ({
    group: { ...group, chunks: group.chunks.filter(({ name }) => names.has(name)) },
    payload,
  });
  return {
    ...batch,
    parts: batch.parts.map((part) => ("blocks" in part ? { blocks: part.blocks.map(narrow) } : part)),
  };
}

const sizeOf = (buffers: readonly Uint8Array[]): number => buffers.reduce((sum, { length }) => sum + length, 0);

/** Groups parts into batches, and joins neighbors of one kind, because each part takes a statement. */
export async function* batchesOf(source: AsyncIterable<Part>): AsyncGenerator<Batch> {
  let batch = { parts: [] as (Lines | Blocks)[], bytes: 0, sentBytes: 0 };
  for await (const part of source) {
    const last = batch.parts.at(-1);
    if ("blocks" in part) {
      if (last !== undefined && "blocks" in last) last.blocks.push(...part.blocks);
      else batch.parts.push({ blocks: [...part.blocks] });
      batch.bytes += part.bytes;
      for (const { group, payload } of part.blocks)
        batch.sentBytes += sizeOf(group.chunks.map(({ bytes }) => bytes)) + (payload?.frame.length ?? 0);
    } else if (part.length > 0) {
      const lines = Buffer.from(`${part.join("\n")}\n`);
      if (last !== undefined && "lines" in last && sizeOf(last.lines) < LINES_BYTES) last.lines.push(lines);
      else batch.parts.push({ lines: [lines] });
      batch.bytes += lines.length;
      batch.sentBytes += lines.length;
    }
    if (batch.sentBytes < BATCH_BYTES && batch.bytes < JSON_BYTES) continue;
    yield batch;
    batch = { parts: [], bytes: 0, sentBytes: 0 };
  }
  if (batch.parts.length > 0) yield batch;
}
