import type { ColumnChunk, RowGroup } from "hyparquet";
import {
  CompressionCodecs,
  ConvertedTypes,
  Encodings,
  FieldRepetitionTypes,
  PageTypes,
  ParquetTypes,
} from "hyparquet/src/constants.js";
import type { ParquetWriter, SchemaElement } from "hyparquet-writer";
import { logicalType } from "hyparquet-writer/src/metadata.js";
import { serializeTCompactProtocol } from "hyparquet-writer/src/thrift.js";
import { unconvertStatistics } from "hyparquet-writer/src/unconvert.js";
import { invariant } from "../../../common/assert.ts";

// Writes the `FileMetaData` of parquet.thrift for flat columns without indexes. The bytes equal those of the library's
// `finish`, which takes a third of the time of a small file. A test compares both, so this file can go once the
// library is as fast.

type Writer = ParquetWriter["writer"];

/** The types of Thrift's compact protocol. */
const I32 = 5;
const I64 = 6;
const BINARY = 8;
const LIST = 9;
const STRUCT = 12;
/** A shorter list has its length in the same byte as its type. */
const LONG_LIST = 15;
const MAGIC = Buffer.from("PAR1");

/** Ends a file whose row groups have been written. */
export function finishFile(file: ParquetWriter): void {
  const { writer, schema } = file;
  const start = writer.offset;
  const leaves = schema.slice(1);
  new Struct(writer)
    .i32(1, 2)
    .structs(2, schema, writeElement)
    .i64(3, file.num_rows)
    .structs(4, file.row_groups, (struct, group) => writeGroup(struct, group, leaves))
    .structs(5, file.kvMetadata, (struct, { key, value }) => struct.text(1, key).text(2, value))
    .text(6, file.createdBy)
    .structs(7, leaves, (order) => order.struct(1, (byType) => byType))
    .end();
  writer.appendUint32(writer.offset - start);
  writer.appendBytes(MAGIC);
}

const writeElement = (struct: Struct, element: SchemaElement): Struct =>
  struct
    .i32(1, element.type && ParquetTypes.indexOf(element.type))
    .i32(3, element.repetition_type && FieldRepetitionTypes.indexOf(element.repetition_type))
    .text(4, element.name)
    .i32(5, element.num_children)
    .i32(6, element.converted_type && ConvertedTypes.indexOf(element.converted_type))
    .fromLibrary(10, logicalType(element.logical_type));

const writeGroup = (struct: Struct, group: RowGroup, leaves: readonly SchemaElement[]): Struct =>
  struct
    .structs(1, group.columns, (each, chunk, at) => writeChunk(each, chunk, leaves[at]))
    .i64(2, group.total_byte_size)
    .i64(3, group.num_rows)
    .i64(6, group.total_compressed_size);

function writeChunk(chunk: Struct, { file_offset, meta_data: data }: ColumnChunk, leaf?: SchemaElement): Struct {
  invariant(data !== undefined && leaf !== undefined, "A column chunk must have metadata and a schema element");
  return chunk.i64(2, file_offset).struct(3, (struct) =>
    struct
      .i32(1, ParquetTypes.indexOf(data.type))
      .list(2, I32, data.encodings, (writer, encoding) => writer.appendZigZag(Encodings.indexOf(encoding)))
      .list(3, BINARY, data.path_in_schema, writeText)
      .i32(4, CompressionCodecs.indexOf(data.codec))
      .i64(5, data.num_values)
      .i64(6, data.total_uncompressed_size)
      .i64(7, data.total_compressed_size)
      .i64(9, data.data_page_offset)
      .i64(11, data.dictionary_page_offset)
      .fromLibrary(12, data.statistics && unconvertStatistics(data.statistics, leaf))
      .structs(13, data.encoding_stats, (pages, { page_type, encoding, count }) =>
        pages.i32(1, PageTypes.indexOf(page_type)).i32(2, Encodings.indexOf(encoding)).i32(3, count),
      ),
  );
}

function writeText(writer: Writer, text: string): void {
  const bytes = Buffer.from(text);
  writer.appendVarInt(bytes.length);
  writer.appendBytes(bytes);
}

/** Writes the fields of a struct, and skips those without a value. Their ids must ascend, and be at most 15. */
class Struct {
  readonly #writer: Writer;
  #id = 0;

  constructor(writer: Writer) {
    this.#writer = writer;
  }

  i32(id: number, value: number | undefined): this {
    if (value !== undefined) this.#field(id, I32).appendZigZag(value);
    return this;
  }

  i64(id: number, value: bigint | undefined): this {
    if (value !== undefined) this.#field(id, I64).appendZigZag(value);
    return this;
  }

  text(id: number, value: string | undefined): this {
    if (value !== undefined) writeText(this.#field(id, BINARY), value);
    return this;
  }

  struct(id: number, write: (struct: Struct) => Struct): this {
    write(new Struct(this.#field(id, STRUCT))).end();
    return this;
  }

  /** Writes a struct that the library has built. */
  fromLibrary(id: number, value: Parameters<typeof serializeTCompactProtocol>[1] | undefined): this {
    if (value !== undefined) serializeTCompactProtocol(this.#field(id, STRUCT), value);
    return this;
  }

  list<Item>(
    id: number,
    type: number,
    items: readonly Item[],
    write: (to: Writer, item: Item, at: number) => void,
  ): this {
    const writer = this.#field(id, LIST);
    writer.appendUint8(items.length === 0 ? 0 : (Math.min(items.length, LONG_LIST) << 4) | type);
    if (items.length >= LONG_LIST) writer.appendVarInt(items.length);
    items.forEach((item, at) => write(writer, item, at));
    return this;
  }

  structs<Item>(
    id: number,
    items: readonly Item[] | undefined,
    write: (to: Struct, item: Item, at: number) => Struct,
  ): this {
    return items ? this.list(id, STRUCT, items, (writer, item, at) => write(new Struct(writer), item, at).end()) : this;
  }

  end(): void {
    this.#writer.appendUint8(0);
  }

  #field(id: number, type: number): Writer {
    this.#writer.appendUint8(((id - this.#id) << 4) | type);
    this.#id = id;
    return this.#writer;
  }
}
