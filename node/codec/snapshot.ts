import { isKeyPage, isPart, PAGE_BYTES_MAX, PageSplitter, readPart } from "../machine/pages/page-parts.ts";
import type { SnapshotMeta } from "../raft/types.ts";
import { ByteQueue } from "./byte-queue.ts";
import { ByteReader, ByteWriter, CodecError } from "./bytes.ts";
import { crc32 } from "./crc.ts";
import { copyBytes, readSnapshotMeta, writeSnapshotMeta } from "./message-fields.ts";
import { fingerprint, type PageFingerprint, PageSum } from "./page-hash.ts";

/**
 * A machine's state as a stream of bytes, for peers and backups:
 *
 *     header   magic (8) │ format version u8 │ body length u32 │ body: group u32, cluster id, index, term,
 *              configuration, machine's meta (u32 length, bytes) │ CRC u32
 *     page     1 (u8) │ page number u53 │ length u32 │ bytes │ CRC u32                       any number of times
 *     trailer  2 (u8) │ number of pages u53 │ their bytes u53 │ hash of all pages u64 │ CRC u32
 *
 * The highest bit of the group marks a stale backup. Earlier releases ignore a backup's group, so they can restore it.
 *
 * Each CRC continues the one before it, so a record is valid only at its position. The stream is split at any byte;
 * chunk boundaries are independent of records.
 *
 * The parts of a long page are joined into one record, which every release reads, and the decoder splits it again. A
 * page that is too long for older releases stays in parts, with a record for each.
 */
export const SNAPSHOT_VERSION = 1;

/** Bytes in a chunk; the last one is shorter. */
export const SNAPSHOT_CHUNK_BYTES = 256 << 10;
/** The longest page record that is written, because older releases reject longer ones. */
export const SNAPSHOT_PAGE_BYTES_MAX = 64 << 20;
/** A snapshot saved by `etcdctl` has trailing bytes: less than a page of zeros, and a SHA-256. */
export const ETCDCTL_REST_BYTES_MAX = 8192 + 32;
/** Longest header. Members, alarms and counters take a few KiB. */
export const SNAPSHOT_HEADER_BYTES_MAX = 16 << 20;

/** Identifies a snapshot. The receiver compares the group and cluster ids with its own. */
export interface SnapshotHeader {
  readonly groupId: number;
  /** 16 hex digits. */
  readonly clusterId: string;
  readonly snapshot: SnapshotMeta;
  /** State machine metadata, opaque to the codec. */
  readonly machine: Uint8Array;
  /** Marks a backup that was taken without a quorum, and may lack acknowledged writes. */
  readonly isStale?: boolean;
}

export interface SnapshotPage {
  readonly number: number;
  readonly bytes: Uint8Array;
}

const MAGIC = new TextEncoder().encode("CONCSNAP");
const STALE_BIT = 2 ** 31;
const PAGE_TAG = 1;
const TRAILER_TAG = 2;
const PREFIX_BYTES = MAGIC.length + 1 + 4;
const CRC_BYTES = 4;
const PAGE_HEAD_BYTES = 1 + 8 + 4;
const TRAILER_BYTES = 1 + 8 + 8 + 8;

/** A page record that is streamed in pieces. */
class PageRecord {
  readonly number: number;
  readonly generation = 0;
  readonly length: number;
  /** Checksum of the page's bytes so far. */
  crc = 0;
  remaining: number;

  constructor(number: number, length: number) {
    this.number = number;
    this.length = length;
    this.remaining = length;
  }

  add(bytes: Uint8Array): void {
    this.crc = crc32(bytes, this.crc);
    this.remaining -= bytes.length;
  }
}

/** Incrementally encodes pages into chunks. */
export class SnapshotEncoder {
  readonly #chunkBytes: number;
  readonly #writer = new ByteWriter();
  readonly #sum = new PageSum();
  #chunk: Uint8Array;
  #filled = 0;
  #ready: Uint8Array[] = [];
  #open: PageRecord | undefined;
  #crc = 0;
  #pages = 0;
  #bytes = 0;

  /** @param options `chunkBytes`: size of a chunk. @default 256 KiB */
  constructor(header: SnapshotHeader, options: { readonly chunkBytes?: number } = {}) {
    this.#chunkBytes = options.chunkBytes ?? SNAPSHOT_CHUNK_BYTES;
    this.#chunk = new Uint8Array(this.#chunkBytes);
    const body = new ByteWriter().u32(header.groupId + (header.isStale === true ? STALE_BIT : 0)).id(header.clusterId);
    writeSnapshotMeta(body, header.snapshot);
    body.bytes(header.machine);
    this.#write(this.#writer.raw(MAGIC).u8(SNAPSHOT_VERSION).bytes(body.view()).view());
    this.#endRecord();
  }

  /** Accepts pages in any order, but the parts of one page consecutively. Returns the chunks filled, often none. */
  push(pages: readonly SnapshotPage[]): Uint8Array[] {
    for (const page of pages) {
      const part = isPart(page.number) ? readPart(page) : undefined;
      if (part !== undefined && part.pageLength <= SNAPSHOT_PAGE_BYTES_MAX)
        this.#writePage(part.page, part.pageLength, part.bytes);
      else this.#writePage(page.number, page.bytes.length, page.bytes);
    }
    return this.#take();
  }

  /** Ends the stream. Returns at least one chunk; the last of them is the last of the stream. */
  finish(): Uint8Array[] {
    const trailer = this.#writer.reset().u8(TRAILER_TAG).u53(this.#pages).u53(this.#bytes).u64(this.#sum.value);
    this.#write(trailer.view());
    this.#endRecord();
    if (this.#filled > 0) this.#ready.push(this.#chunk.subarray(0, this.#filled));
    this.#filled = 0;
    return this.#take();
  }

  /** Writes the next bytes of a page that has `length` bytes in all. */
  #writePage(number: number, length: number, bytes: Uint8Array): void {
    if (this.#open === undefined) {
      this.#open = new PageRecord(number, length);
      this.#write(this.#writer.reset().u8(PAGE_TAG).u53(number).u32(length).view());
    }
    this.#open.add(bytes);
    this.#write(bytes);
    if (this.#open.remaining > 0) return;
    this.#endRecord();
    this.#sum.add(this.#open);
    this.#pages += 1;
    this.#bytes += length;
    this.#open = undefined;
  }

  #write(bytes: Uint8Array): void {
    this.#crc = crc32(bytes, this.#crc);
    this.#append(bytes);
  }

  #endRecord(): void {
    this.#append(this.#writer.reset().u32(this.#crc).view());
  }

  #append(bytes: Uint8Array): void {
    let from = 0;
    while (from < bytes.length) {
      const part = bytes.subarray(from, from + this.#chunkBytes - this.#filled);
      this.#chunk.set(part, this.#filled);
      this.#filled += part.length;
      from += part.length;
      if (this.#filled < this.#chunkBytes) continue;
      this.#ready.push(this.#chunk);
      this.#chunk = new Uint8Array(this.#chunkBytes);
      this.#filled = 0;
    }
  }

  #take(): Uint8Array[] {
    const ready = this.#ready;
    this.#ready = [];
    return ready;
  }
}

/**
 * Incrementally decodes chunks into pages. A page is returned once its checksum is verified, and the parts of a long
 * page as they arrive. The snapshot as a whole is valid only once `finish` succeeds.
 */
export class SnapshotDecoder {
  readonly #restBytesMax: number;
  readonly #pageBytesMax: number;
  readonly #sum = new PageSum();
  readonly #queue = new ByteQueue();
  #header: SnapshotHeader | undefined;
  #long: { readonly record: PageRecord; readonly splitter: PageSplitter } | undefined;
  #ended = false;
  #failure: CodecError | undefined;
  #crc = 0;
  #pages = 0;
  #bytes = 0;

  /**
   * @param options `restBytesMax`: bytes that may follow the end, by default none. `pageBytesMax`: see `MachineOptions`
   */
  constructor(options: { readonly restBytesMax?: number; readonly pageBytesMax?: number | undefined } = {}) {
    this.#pageBytesMax = options.pageBytesMax ?? PAGE_BYTES_MAX;
    this.#restBytesMax = options.restBytesMax ?? 0;
  }

  /** The bytes received after the trailer. */
  get rest(): Uint8Array {
    return this.#ended ? this.#queue.bytes : new Uint8Array(0);
  }

  /** Undefined until the header has fully arrived. */
  get header(): SnapshotHeader | undefined {
    return this.#header;
  }

  /**
   * Takes the next chunk, of any size; it may be reused after the call.
   *
   * @returns The pages completed by this chunk. They own their bytes.
   * @throws CodecError when the stream is damaged; every later call throws it too.
   */
  push(chunk: Uint8Array): SnapshotPage[] {
    if (this.#failure !== undefined) throw this.#failure;
    try {
      this.#queue.push(chunk);
      const pages: SnapshotPage[] = [];
      while (this.#advance(pages));
      return pages;
    } catch (error) {
      if (error instanceof CodecError) this.#failure = error;
      throw error;
    }
  }

  /**
   * Call after the last chunk.
   *
   * @throws CodecError when the stream is damaged or its end is missing.
   */
  finish(): SnapshotHeader {
    if (this.#failure !== undefined) throw this.#failure;
    if (!this.#ended || this.#header === undefined)
      throw new CodecError(`Snapshot is truncated: it ends after ${this.#pages} pages, without a trailer`);
    return this.#header;
  }

  /** Reads one record. Returns false if more bytes are needed. */
  #advance(pages: SnapshotPage[]): boolean {
    const available = this.#queue.bytes;
    if (this.#ended) {
      if (available.length > this.#restBytesMax)
        throw new CodecError(`${available.length} unexpected bytes after the end of the snapshot`);
      return false;
    }
    if (this.#long !== undefined) return this.#advanceLong(this.#long.record, this.#long.splitter, pages);
    if (this.#header !== undefined && this.#beginLong(available)) return true;
    const length = this.#header === undefined ? headerLength(available) : recordLength(available);
    if (length === undefined || available.length < length + CRC_BYTES) return false;
    const record = available.subarray(0, length);
    this.#crc = crc32(record, this.#crc);
    this.#checkCrc(available.subarray(length));
    if (this.#header === undefined) this.#header = readHeader(record);
    else if (record[0] === PAGE_TAG) pages.push(this.#readPage(record));
    else this.#readTrailer(record);
    this.#queue.drop(length + CRC_BYTES);
    return true;
  }

  /** Consumes the head of the next record if that is a page to be split. */
  #beginLong(available: Uint8Array): boolean {
    if (available[0] !== PAGE_TAG || available.length < PAGE_HEAD_BYTES) return false;
    const head = available.subarray(0, PAGE_HEAD_BYTES);
    const reader = new ByteReader(head.subarray(1));
    const number = reader.u53();
    const length = reader.u32();
    if (!isKeyPage(number) || length <= this.#pageBytesMax) return false;
    const splitter = new PageSplitter(number, length, this.#pageBytesMax);
    this.#long = { record: new PageRecord(number, length), splitter };
    this.#crc = crc32(head, this.#crc);
    this.#queue.drop(head.length);
    return true;
  }

  #advanceLong(record: PageRecord, splitter: PageSplitter, pages: SnapshotPage[]): boolean {
    const bytes = this.#queue.bytes.subarray(0, record.remaining);
    this.#crc = crc32(bytes, this.#crc);
    record.add(bytes);
    pages.push(...splitter.push(bytes));
    this.#queue.drop(bytes.length);
    if (this.#queue.bytes.length < CRC_BYTES) return false;
    this.#checkCrc(this.#queue.bytes);
    this.#queue.drop(CRC_BYTES);
    this.#count(record);
    this.#long = undefined;
    return true;
  }

  #checkCrc(stored: Uint8Array): void {
    if (new ByteReader(stored).u32() === this.#crc) return;
    const what = this.#header === undefined ? "header" : `record after page ${this.#pages}`;
    throw new CodecError(`Snapshot is damaged: checksum mismatch in the ${what}`);
  }

  #count(page: PageFingerprint): void {
    this.#sum.add(page);
    this.#pages += 1;
    this.#bytes += page.length;
  }

  #readPage(record: Uint8Array): SnapshotPage {
    const reader = new ByteReader(record.subarray(1));
    const page = { number: reader.u53(), bytes: copyBytes(reader.bytes()) };
    this.#count(fingerprint(page.number, 0, page.bytes));
    return page;
  }

  #readTrailer(record: Uint8Array): void {
    const reader = new ByteReader(record.subarray(1));
    const pages = reader.u53();
    const bytes = reader.u53();
    const hash = reader.u64();
    if (pages !== this.#pages || bytes !== this.#bytes)
      throw new CodecError(
        `Snapshot has ${this.#pages} pages and ${this.#bytes} bytes, but its trailer declares ${pages} and ${bytes}`,
      );
    if (hash !== this.#sum.value) throw new CodecError("Snapshot is damaged: the hash of all pages does not match");
    this.#ended = true;
  }
}

/** Returns the header's length without its checksum, or undefined if more bytes are needed. */
function headerLength(bytes: Uint8Array): number | undefined {
  const seen = Math.min(bytes.length, MAGIC.length);
  for (let i = 0; i < seen; i += 1) if (bytes[i] !== MAGIC[i]) throw new CodecError("Not a Concord snapshot");
  const version = bytes[MAGIC.length];
  if (version !== undefined && version !== SNAPSHOT_VERSION)
    throw new CodecError(`Snapshot has format version ${version}, expected ${SNAPSHOT_VERSION}`);
  if (bytes.length < PREFIX_BYTES) return undefined;
  const body = new ByteReader(bytes.subarray(MAGIC.length + 1)).u32();
  if (body > SNAPSHOT_HEADER_BYTES_MAX)
    throw new CodecError(`Snapshot header has ${body} bytes; the limit is ${SNAPSHOT_HEADER_BYTES_MAX}`);
  return PREFIX_BYTES + body;
}

/** Returns a page's or the trailer's length without its checksum, or undefined if more bytes are needed. */
function recordLength(bytes: Uint8Array): number | undefined {
  const tag = bytes[0];
  if (tag === undefined) return undefined;
  if (tag === TRAILER_TAG) return TRAILER_BYTES;
  if (tag !== PAGE_TAG) throw new CodecError(`Snapshot is damaged: unknown record ${tag}`);
  if (bytes.length < PAGE_HEAD_BYTES) return undefined;
  const length = new ByteReader(bytes.subarray(1 + 8)).u32();
  if (length > SNAPSHOT_PAGE_BYTES_MAX)
    throw new CodecError(`Page has ${length} bytes; the limit is ${SNAPSHOT_PAGE_BYTES_MAX}`);
  return PAGE_HEAD_BYTES + length;
}

function readHeader(record: Uint8Array): SnapshotHeader {
  const reader = new ByteReader(record.subarray(PREFIX_BYTES));
  const group = reader.u32();
  const clusterId = reader.id();
  const snapshot = readSnapshotMeta(reader);
  const machine = copyBytes(reader.bytes());
  reader.end();
  return { groupId: group % STALE_BIT, clusterId, snapshot, machine, ...(group >= STALE_BIT && { isStale: true }) };
}
