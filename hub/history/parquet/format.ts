import type { KeyObject } from "node:crypto";
import { crc32 } from "node:zlib";
import { type FileMetaData, parquetMetadata, parquetReadObjects } from "hyparquet";
import { ConcordError } from "../../../common/errors.ts";
import { decrypt } from "../keys/cipher.ts";
import type { Row } from "../model/row.ts";
import { BLOCK_ROWS, Summary, type SummaryJson } from "./summary.ts";

// Reads the history's Parquet files. Their footer has three entries of our own, which docs/hub/storage.md describes.

export const FORMAT = "1";
export const FOOTER = { format: "concord.format", summary: "concord.summary", checksum: "concord.checksum" } as const;
export const CHECKSUM_DIGITS = 8;
/** The footer is followed by its length and by "PAR1". */
const TRAILER_BYTES = 8;

/** The purpose with which a summary is encrypted. It has the file's name, so a renamed or swapped file is detected. */
export const summaryPurpose = (name: string): string => `summary ${name}`;

/**
 * Computes a file's checksum, and finds where the footer stores it. It covers the whole file except its own digits,
 * because Parquet's checksums are optional and cover only pages.
 */
export function checksumOf(file: Buffer): { readonly at: number; readonly digits: string } {
  // In Thrift's encoding, a byte for the field and a byte for the length separate a key from a short value.
  const at = file.lastIndexOf(FOOTER.checksum) + FOOTER.checksum.length + 2;
  const sum = crc32(file.subarray(at + CHECKSUM_DIGITS), crc32(file.subarray(0, at)));
  return { at, digits: sum.toString(16).padStart(CHECKSUM_DIGITS, "0") };
}

/** Returns how many bytes at the end of a file its footer needs. */
export function footerBytes(end: Buffer): number {
  if (end.length < TRAILER_BYTES || end.toString("latin1", end.length - 4) !== "PAR1")
    throw new Error("it does not end like a Parquet file");
  return end.readUInt32LE(end.length - TRAILER_BYTES) + TRAILER_BYTES;
}

export function readSummary(end: Buffer, name: string, key: KeyObject): Summary {
  return new Summary(summaryIn(parquetMetadata(arrayBufferOf(end)), name, key));
}

function summaryIn({ key_value_metadata: entries }: FileMetaData, name: string, key: KeyObject): SummaryJson {
  const entry = (entryName: string): string => entries?.find((each) => each.key === entryName)?.value ?? "";
  if (Number(entry(FOOTER.format)) > Number(FORMAT))
    throw new ConcordError(
      "CONCORD_DATA_NEWER",
      `The file "${name}" has format ${entry(FOOTER.format)}, but this version reads format ${FORMAT}. Upgrade Concord`,
    );
  const json = decrypt(key, summaryPurpose(name), Buffer.from(entry(FOOTER.summary), "base64"));
  if (json === undefined) throw new Error("its footer was changed or belongs to another file");
  return JSON.parse(json) as SummaryJson;
}

/** A whole file in memory. Blocks are decoded when they are first read, and messages are decrypted one by one. */
export class ParquetFile {
  readonly bytes: ArrayBuffer;
  readonly summary: Summary;
  readonly #metadata: FileMetaData;
  readonly #key: KeyObject;
  readonly #marks: ReadonlyMap<number, string>;
  readonly #blocks: Promise<Row[]>[] = [];

  /** Throws an error with the cause if the file is damaged. */
  constructor(file: Buffer, name: string, key: KeyObject) {
    footerBytes(file);
    const { at, digits } = checksumOf(file);
    if (file.toString("latin1", at, at + CHECKSUM_DIGITS) !== digits) throw new Error("its checksum does not match");
    this.bytes = arrayBufferOf(file);
    this.#metadata = parquetMetadata(this.bytes);
    const summary = summaryIn(this.#metadata, name, key);
    this.summary = new Summary(summary);
    this.#marks = new Map(summary.marks);
    this.#key = key;
  }

  block(number: number): Promise<Row[]> {
    return (this.#blocks[number] ??= this.#decode(number));
  }

  async #decode(number: number): Promise<Row[]> {
    const isEncrypted = this.#metadata.schema.some(({ name }) => name === "encrypted");
    const rows = await parquetReadObjects({
      file: this.bytes,
      metadata: this.#metadata,
      columns: ["id", "conversation", "position", "changed", "status", "origin", isEncrypted ? "encrypted" : "message"],
      rowStart: number * BLOCK_ROWS,
      rowEnd: Math.min((number + 1) * BLOCK_ROWS, this.summary.size.rows),
      utf8: false,
      parsers: { stringFromBytes: textOf, jsonFromBytes: textOf },
    });
    return (rows as Columns[]).map(
      (columns) => new FileRow(columns, this.#marks.get(Number(columns.position)), this.#key),
    );
  }
}

interface Columns extends Pick<Row, "id" | "conversation" | "status"> {
  readonly position: bigint;
  readonly changed: bigint;
  readonly origin: string | null | undefined;
  readonly encrypted?: Uint8Array;
  readonly message?: string;
}

class FileRow implements Row {
  readonly id: string;
  readonly conversation: string;
  readonly position: number;
  readonly changed: number;
  readonly status: Row["status"];
  readonly origin: string | undefined;
  readonly mark: string | undefined;
  readonly #content: Uint8Array | string;
  readonly #key: KeyObject;

  constructor(columns: Columns, mark: string | undefined, key: KeyObject) {
    this.id = columns.id;
    this.conversation = columns.conversation;
    this.position = Number(columns.position);
    this.changed = Number(columns.changed);
    this.status = columns.status;
    this.origin = columns.origin ?? undefined;
    this.mark = mark;
    this.#content = columns.encrypted ?? columns.message ?? "";
    this.#key = key;
  }

  get json(): string {
    const json = typeof this.#content === "string" ? this.#content : decrypt(this.#key, "message", this.#content);
    if (json !== undefined) return json;
    throw new ConcordError(
      "CONCORD_STORAGE_DAMAGED",
      `The message at position ${this.position} cannot be decrypted, because its file was edited. Restore the file`,
    );
  }
}

/** Decodes UTF-8. Unlike the library's decoder, this keeps a byte order mark at the start of a name. */
function textOf(bytes: Uint8Array | undefined): string | undefined {
  return bytes && Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length).toString();
}

function arrayBufferOf(bytes: Buffer): ArrayBuffer {
  const isComplete = bytes.byteOffset === 0 && bytes.length === bytes.buffer.byteLength;
  return (isComplete ? bytes : new Uint8Array(bytes)).buffer as ArrayBuffer;
}
