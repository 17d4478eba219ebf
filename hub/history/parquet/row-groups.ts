import type { CompressionCodec, FileMetaData, SchemaElement } from "hyparquet";
import { readColumn } from "hyparquet/src/column.js";
import { DEFAULT_PARSERS } from "hyparquet/src/convert.js";
import { decompress } from "./compression.ts";
import type { Columns } from "./payload.ts";

/** A row group whose columns are still encoded. It is plain data, so it can be sent to another process. */
export interface EncodedGroup {
  readonly rows: number;
  /** The size that the footer states for all columns after decompression. */
  readonly bytes: number;
  readonly chunks: readonly Chunk[];
}

interface Chunk {
  readonly name: string;
  readonly codec: CompressionCodec;
  readonly type: NonNullable<SchemaElement["type"]>;
  readonly isRequired: boolean;
  readonly bytes: Uint8Array;
}

const PARSERS = { ...DEFAULT_PARSERS, stringFromBytes: textOf };

/** Finds a row group in a whole file, without copying it. */
export function groupOf(file: ArrayBuffer, { row_groups: groups, schema }: FileMetaData, number: number): EncodedGroup {
  const group = groups[number];
  const chunks = (group?.columns ?? []).flatMap(({ meta_data: chunk }, at): Chunk[] => {
    // The first element of a schema is its root.
    const element = schema[at + 1];
    if (chunk === undefined || element === undefined) return [];
    const start = Number(chunk.dictionary_page_offset ?? 0) || Number(chunk.data_page_offset);
    const bytes = new Uint8Array(file, start, Number(chunk.total_compressed_size));
    const isRequired = element.repetition_type === "REQUIRED";
    return [{ name: element.name, codec: chunk.codec, type: chunk.type, isRequired, bytes }];
  });
  return { rows: Number(group?.num_rows ?? 0), bytes: Number(group?.total_byte_size ?? 0), chunks };
}

/**
 * Decodes columns of a row group. Integers and times are bigints, JSON stays text, and a missing value is null or
 * undefined.
 */
export function readColumns({ rows, bytes: budget, chunks }: EncodedGroup, names: readonly string[]): Columns {
  const ZSTD = (frame: Uint8Array, size: number): Uint8Array => {
    if ((budget -= size) < 0) throw new Error("a row group decompresses to more than its stated size");
    return decompress(frame, size);
  };
  const columns: Record<string, ArrayLike<unknown>> = {};
  for (const { name, codec, type, isRequired, bytes } of chunks) {
    if (!names.includes(name)) continue;
    // Without its logical type, a column is not converted to dates or parsed as JSON.
    const element: SchemaElement = { name, type, repetition_type: isRequired ? "REQUIRED" : "OPTIONAL" };
    const leaf = { element, children: [], count: 1, path: [name] };
    const root = { element: { name: "root" }, children: [leaf], count: 2, path: [] };
    const decoding = { codec, compressors: { ZSTD }, parsers: PARSERS, utf8: name !== "encrypted" };
    const { data: pages } = readColumn(
      { view: new DataView(bytes.buffer, bytes.byteOffset, bytes.length), offset: 0 },
      { groupStart: 0, groupRows: rows, selectStart: 0, selectEnd: rows },
      { pathInSchema: [name], type, element, schemaPath: [root, leaf], ...decoding },
    );
    const values = pages.length > 1 ? pages.flatMap((page) => [...page] as unknown[]) : (pages[0] ?? []);
    if (values.length !== rows) throw new Error(`its column "${name}" has another length than its row group`);
    columns[name] = values;
  }
  return columns;
}

/** Decodes UTF-8. Unlike the library's decoder, this keeps a byte order mark at the start of a name. */
function textOf(bytes: Uint8Array | undefined): string | undefined {
  return bytes && Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length).toString();
}
