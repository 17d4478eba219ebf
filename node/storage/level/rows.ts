import { ByteReader, ByteWriter, CodecError, NewerFormatError } from "../../codec/bytes.ts";
import { crc32 } from "../../codec/crc.ts";
import { readSnapshotMeta, writeSnapshotMeta } from "../../codec/message-fields.ts";
import type { CheckpointMeta } from "../checkpoint-store.ts";

/**
 * The rows of a checkpoint in LevelDB:
 *
 *     "p" │ page number │ generation (8 bytes each, big-endian)  →  a page, or a tombstone
 *     "m"                                                       →  the meta row
 *
 * A write (a generation) never touches rows of an earlier one. A page's current row is the one with the highest
 * generation up to the meta row's; the meta row makes a generation visible. Every row carries its format version, its
 * group and a CRC over key and value, so misplaced and foreign rows are detected.
 */
export const ROW_VERSION = 1;

/** One row of a page. */
export interface PageRow {
  readonly number: number;
  readonly generation: number;
  readonly removed: boolean;
  readonly crc: number;
  /** A view of the row. Empty when `removed`. */
  readonly bytes: Uint8Array;
}

/** Contents of the meta row. */
export interface MetaRow {
  readonly generation: number;
  /** Pages that are visible, and the sum of their bytes. */
  readonly pageCount: number;
  readonly pageBytes: number;
  /** Sum over all visible pages, see `PageSum`. */
  readonly hash: bigint;
  readonly meta: CheckpointMeta;
}

export const META_KEY = Uint8Array.of(0x6d);
const PAGE_PREFIX = 0x70;
const KEY_BYTES = 17;
const KIND_PAGE = 1;
const KIND_REMOVED = 2;
const KIND_META = 3;
/** Version, kind, group. The CRC follows. */
const HEAD_BYTES = 1 + 1 + 4;
const CRC_BYTES = 4;
/** Twice the slice of pages that a checkpoint writes at a time. */
const ROW_MEMORY_BYTES = 512 << 10;
const TWO_32 = 0x1_0000_0000;

/** Holds the rows of one batch after the other, because V8 starts a full collection for each 64 MiB of new buffers. */
export class RowMemory {
  readonly #bytes = new Uint8Array(ROW_MEMORY_BYTES);
  #used = 0;

  /** Returns bytes with arbitrary contents. */
  allocate(length: number): Uint8Array {
    if (this.#used + length > this.#bytes.length) return new Uint8Array(length);
    this.#used += length;
    return this.#bytes.subarray(this.#used - length, this.#used);
  }

  /** Invalidates all rows so far. */
  reset(): void {
    this.#used = 0;
  }
}

export function pageKey(number: number, generation: number): Uint8Array {
  const key = new Uint8Array(KEY_BYTES);
  const view = new DataView(key.buffer);
  key[0] = PAGE_PREFIX;
  writeBigEndian(view, 1, number);
  writeBigEndian(view, 9, generation);
  return key;
}

/** Parses a page key, or returns undefined for any other key. */
export function readPageKey(key: Uint8Array): { readonly number: number; readonly generation: number } | undefined {
  if (key.length !== KEY_BYTES || key[0] !== PAGE_PREFIX) return undefined;
  const view = new DataView(key.buffer, key.byteOffset, key.byteLength);
  const number = readBigEndian(view, 1);
  const generation = readBigEndian(view, 9);
  return Number.isSafeInteger(number) && Number.isSafeInteger(generation) ? { number, generation } : undefined;
}

/** Encodes a page's row value, or a tombstone if `bytes` is undefined. `crc` is the row's checksum. */
export function pageValue(
  groupId: number,
  key: Uint8Array,
  bytes: Uint8Array | undefined,
  memory?: RowMemory,
): { readonly value: Uint8Array; readonly crc: number } {
  const kind = bytes === undefined ? KIND_REMOVED : KIND_PAGE;
  return withChecksum(groupId, kind, key, bytes ?? new Uint8Array(0), memory);
}

/** @throws CodecError if the row is corrupt or does not match its key. */
export function readPageRow(groupId: number, key: Uint8Array, value: Uint8Array): PageRow {
  const pageId = readPageKey(key);
  if (pageId === undefined) throw new CodecError(`Row has unknown key ${Buffer.from(key).toString("hex")}`);
  const what = `page ${pageId.number} of generation ${pageId.generation}`;
  const { kind, crc, bytes } = open(groupId, key, value, what);
  if (kind !== KIND_PAGE && kind !== KIND_REMOVED) throw new CodecError(`Row of ${what} has unknown kind ${kind}`);
  return { ...pageId, removed: kind === KIND_REMOVED, crc, bytes };
}

export function metaValue(groupId: number, row: MetaRow): Uint8Array {
  const writer = new ByteWriter().u53(row.generation).u53(row.pageCount).u53(row.pageBytes).u64(row.hash);
  writeSnapshotMeta(writer, row.meta.snapshot);
  writer.bytes(row.meta.machine);
  return withChecksum(groupId, KIND_META, META_KEY, writer.view()).value;
}

/** @throws CodecError if the row is corrupt. */
export function readMetaRow(groupId: number, value: Uint8Array): MetaRow {
  const { kind, bytes } = open(groupId, META_KEY, value, "the checkpoint's meta");
  if (kind !== KIND_META) throw new CodecError(`The checkpoint's meta row has unknown kind ${kind}`);
  const reader = new ByteReader(bytes);
  const row: MetaRow = {
    generation: reader.u53(),
    pageCount: reader.u53(),
    pageBytes: reader.u53(),
    hash: reader.u64(),
    meta: { snapshot: readSnapshotMeta(reader), machine: Uint8Array.from(reader.bytes()) },
  };
  reader.end();
  return row;
}

function withChecksum(
  groupId: number,
  kind: number,
  key: Uint8Array,
  bytes: Uint8Array,
  memory?: RowMemory,
): { value: Uint8Array; crc: number } {
  const length = HEAD_BYTES + CRC_BYTES + bytes.length;
  const value = memory?.allocate(length) ?? new Uint8Array(length);
  const view = new DataView(value.buffer, value.byteOffset);
  value[0] = ROW_VERSION;
  value[1] = kind;
  view.setUint32(2, groupId, true);
  const crc = checksum(key, value.subarray(0, HEAD_BYTES), bytes);
  view.setUint32(HEAD_BYTES, crc, true);
  value.set(bytes, HEAD_BYTES + CRC_BYTES);
  return { value, crc };
}

function open(
  groupId: number,
  key: Uint8Array,
  value: Uint8Array,
  what: string,
): { readonly kind: number; readonly crc: number; readonly bytes: Uint8Array } {
  const reader = new ByteReader(value);
  const version = reader.u8();
  const kind = reader.u8();
  const group = reader.u32();
  const crc = reader.u32();
  const bytes = reader.raw(reader.remaining);
  // Verify the checksum first, since version and group are meaningless without it.
  if (checksum(key, value.subarray(0, HEAD_BYTES), bytes) !== crc) throw new CodecError(`Checksum mismatch in ${what}`);
  if (version !== ROW_VERSION)
    throw new NewerFormatError(`Row of ${what} has format version ${version}; this member supports ${ROW_VERSION}`);
  if (group !== groupId) throw new CodecError(`Row of ${what} belongs to group ${group}, expected ${groupId}`);
  return { kind, crc, bytes };
}

function checksum(key: Uint8Array, head: Uint8Array, bytes: Uint8Array): number {
  return crc32(bytes, crc32(head, crc32(key)));
}

function writeBigEndian(view: DataView, at: number, value: number): void {
  view.setUint32(at, Math.floor(value / TWO_32));
  view.setUint32(at + 4, value % TWO_32);
}

function readBigEndian(view: DataView, at: number): number {
  return view.getUint32(at) * TWO_32 + view.getUint32(at + 4);
}
