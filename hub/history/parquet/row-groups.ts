import { type ColumnData, type FileMetaData, parquetRead } from "hyparquet";
import { decompress } from "./compression.ts";
import type { Columns } from "./payload.ts";

/** A whole Parquet file with its parsed footer. */
export interface OpenedFile {
  readonly bytes: ArrayBuffer;
  readonly metadata: FileMetaData;
}

/**
 * Decodes columns of one row group. Integers and times are bigints, JSON stays text, and a missing value is null or
 * undefined.
 */
export async function readColumns(file: OpenedFile, number: number, names: readonly string[]): Promise<Columns> {
  const groups = file.metadata.row_groups.slice(number, number + 1);
  let budget = Number(groups[0]?.total_byte_size ?? 0);
  const ZSTD = (frame: Uint8Array, size: number): Uint8Array => {
    if ((budget -= size) < 0) throw new Error("a row group decompresses to more than its stated size");
    return decompress(frame, size);
  };
  const columns: Record<string, ColumnData["columnData"]> = {};
  await parquetRead({
    file: file.bytes,
    metadata: { ...file.metadata, row_groups: groups, num_rows: groups[0]?.num_rows ?? 0n },
    columns: [...names],
    utf8: false,
    compressors: { ZSTD },
    parsers: { stringFromBytes: textOf, jsonFromBytes: textOf, timestampFromMilliseconds: (timeMs) => timeMs },
    // A large column arrives page by page.
    onChunk: ({ columnName, columnData }) => {
      const before = columns[columnName];
      columns[columnName] = before === undefined ? columnData : [...before, ...columnData];
    },
  });
  return columns;
}

/** Decodes UTF-8. Unlike the library's decoder, this keeps a byte order mark at the start of a name. */
function textOf(bytes: Uint8Array | undefined): string | undefined {
  return bytes && Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length).toString();
}
