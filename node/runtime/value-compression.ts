import { createZstdCompress, createZstdDecompress, zstdCompressSync } from "node:zlib";
import { ConcordError } from "../../common/errors.ts";
import { compressedValue, COMPRESSION, decompressValue, DECOMPRESSION, frameOf } from "../codec/value.ts";
import type { KeyValue, Operation, PutOperation } from "../contract/operations.ts";
import type { Command, ReadReply } from "../machine/commands.ts";
import { PLAIN_LENGTH_BYTES, plainLength } from "../machine/compressed-value.ts";
import { FrameStream } from "./frame-stream.ts";
import type { WatchBatch, WatchedEvent } from "./node-api.ts";

/** Shorter values do not shrink, even if a write requests compression. */
const VALUE_BYTES_MIN = 64;
/** Largest accepted ratio of compressed to original size. Every read pays for decompression. */
const SHARE_MAX = 3 / 4;
/** zlib output chunk size. Most values fit in one chunk. */
const CHUNK_BYTES = 128 * 1024;
const COMPRESSOR = { ...COMPRESSION, chunkSize: CHUNK_BYTES };
/** Limit on the decompressed size of one response. Uncompressed values are bounded by the store's memory. */
const PLAIN_BYTES_MAX = 1024 ** 3;

/**
 * Compresses values once, on the member that receives the write, before they enter the log, and decompresses them on
 * their way out to a client. Everything in between holds the compressed form. Data that needs neither passes through
 * synchronously, without a promise or a copy.
 */
export class ValueCompression {
  readonly #options: { readonly compressValuesOver: number };
  readonly #compressor = new FrameStream(() => createZstdCompress(COMPRESSOR));
  readonly #decompressor = new FrameStream(() => createZstdDecompress({ ...DECOMPRESSION, chunkSize: CHUNK_BYTES }));
  /** Cached because many watches share a batch. */
  readonly #plainBatches = new WeakMap<WatchBatch, Promise<WatchBatch>>();
  /** The latest command of this tick, if it or an earlier one had to wait. */
  #newest: Promise<Command> | undefined;

  /** @param options.compressValuesOver - size in bytes above which values are compressed; 0 means only on request */
  constructor(options: { readonly compressValuesOver: number }) {
    this.#options = options;
  }

  /**
   * Returns the command as it will be proposed. Commands submitted in the same tick become ready in order.
   *
   * @param requested - whether the client requested compression; undefined decides by length
   */
  pack(command: Command, requested: boolean | undefined): Command | Promise<Command> {
    const over =
      requested === undefined ? this.#options.compressValuesOver || Infinity : requested ? VALUE_BYTES_MIN : Infinity;
    const isLong = hasLonger(command, over);
    const before = this.#newest;
    if (!isLong && before === undefined) return command;
    if (before === undefined) void Promise.resolve().then(() => (this.#newest = undefined));
    const packed = isLong ? this.#pack(command as Operation, over) : command;
    this.#newest = Promise.all([packed, before]).then(([ready]) => ready);
    return this.#newest;
  }

  /**
   * Decompresses the values of a reply, truncating those to `valueBytesMax`.
   *
   * @throws ConcordError `CONCORD_STORAGE_DAMAGED`, `CONCORD_REQUEST_TOO_LARGE`
   */
  plain<R extends ReadReply>(reply: R, valueBytesMax = Infinity): R | Promise<R> {
    const bytes = compressedBytes(reply, valueBytesMax);
    if (bytes === 0) return reply;
    if (bytes <= PLAIN_BYTES_MAX) return this.#plain(reply, valueBytesMax) as Promise<R>;
    const message = `The response is larger than ${PLAIN_BYTES_MAX} bytes; request fewer keys at a time`;
    throw new ConcordError("CONCORD_REQUEST_TOO_LARGE", message);
  }

  /** Like `plain`, for a watch batch. Watches that share a batch have the same `valueBytesMax`. */
  plainBatch(batch: WatchBatch, valueBytesMax = Infinity): WatchBatch | Promise<WatchBatch> {
    if (batch.events.every(({ event, previous }) => !event.row.compressed && !previous?.compressed)) return batch;
    return this.#plainBatches.getOrInsertComputed(batch, () => this.#plainBatch(batch, valueBytesMax));
  }

  async #pack(operation: Operation, over: number): Promise<Operation> {
    if (!hasLonger(operation, over)) return operation;
    if (operation.type === "put") return this.#packPut(operation);
    if (operation.type !== "txn") return operation;
    const success: Operation[] = [];
    const failure: Operation[] = [];
    for (const each of operation.success) success.push(await this.#pack(each, over));
    for (const each of operation.failure) failure.push(await this.#pack(each, over));
    return { ...operation, success, failure };
  }

  async #packPut(put: PutOperation): Promise<PutOperation> {
    const { value } = put;
    // zstd skips random bytes so fast that a trial on this thread costs less than the switch to another one.
    if (value.length <= CHUNK_BYTES && looksRandom(value) && !shrinks(value, zstdCompressSync(value, COMPRESSOR)))
      return put;
    const frame = await this.#compressor.run(value, Infinity);
    if (frame === undefined || !shrinks(value, frame)) return put;
    // Verify the round trip, because the original is gone once the value is in the log.
    const again = await this.#decompressor.run(frame, value.length);
    if (again === undefined || Buffer.compare(again, value) !== 0) return put;
    return { ...put, value: compressedValue(value.length, frame), compressed: true };
  }

  async #plain(reply: ReadReply, valueBytesMax: number): Promise<ReadReply> {
    switch (reply.type) {
      case "put":
        return { ...reply, previous: reply.previous && (await this.#plainRow(reply.previous, valueBytesMax)) };
      case "range":
      case "history":
      case "claimJobs":
        return { ...reply, rows: await this.#plainRows(reply.rows, valueBytesMax) };
      case "delete":
        return { ...reply, previous: await this.#plainRows(reply.previous, valueBytesMax) };
      case "txn": {
        const replies = [];
        for (const each of reply.replies) replies.push(await this.plain(each, valueBytesMax));
        return { ...reply, replies };
      }
      default:
        return reply;
    }
  }

  async #plainBatch(batch: WatchBatch, valueBytesMax: number): Promise<WatchBatch> {
    const events: WatchedEvent[] = [];
    for (const { event, previous, ...rest } of batch.events)
      events.push({
        ...rest,
        event: { ...event, row: await this.#plainRow(event.row, valueBytesMax) },
        previous: previous && (await this.#plainRow(previous, valueBytesMax)),
      });
    return { ...batch, events };
  }

  async #plainRows(rows: readonly KeyValue[], valueBytesMax: number): Promise<readonly KeyValue[]> {
    const plain: KeyValue[] = [];
    for (const row of rows) plain.push(row.compressed ? await this.#plainRow(row, valueBytesMax) : row);
    return plain;
  }

  async #plainRow(row: KeyValue, valueBytesMax: number): Promise<KeyValue> {
    if (!row.compressed) return row;
    const length = plainLength(row.value);
    const frame = frameOf(row.value);
    // Stopping early costs a new stream, which is worth it only if it saves a chunk.
    const stopsEarly = length > valueBytesMax + CHUNK_BYTES;
    const decompressor = this.#decompressor;
    const value =
      frame && (await (stopsEarly ? decompressor.head(frame, valueBytesMax) : decompressor.run(frame, length)));
    const isSound = value !== undefined && (stopsEarly ? value.length > valueBytesMax : value.length === length);
    const plain = plainRow(row, isSound ? value : undefined);
    return length <= valueBytesMax
      ? plain
      : { ...plain, value: plain.value.slice(0, valueBytesMax), valueBytes: length };
  }
}

/**
 * Decompresses a row synchronously.
 *
 * @throws ConcordError `CONCORD_STORAGE_DAMAGED`
 */
export function decompressRow(row: KeyValue): KeyValue {
  return row.compressed ? plainRow(row, decompressValue(row.value)) : row;
}

function plainRow({ compressed, ...row }: KeyValue, value: Uint8Array | undefined): KeyValue {
  // An embedding program keeps this array, so it must be neither a Buffer nor a part of zlib's larger output.
  if (compressed && value !== undefined) return { ...row, value: new Uint8Array(value) };
  throw new ConcordError("CONCORD_STORAGE_DAMAGED", `The value of revision ${row.modRevision} cannot be decompressed`);
}

function shrinks(value: Uint8Array, frame: Uint8Array): boolean {
  return PLAIN_LENGTH_BYTES + frame.length <= value.length * SHARE_MAX;
}

/** Encrypted or compressed data has about 160 different values in 256 bytes, and text fewer than 100. */
function looksRandom(value: Uint8Array): boolean {
  const middle = value.length >>> 1;
  return new Set(value.subarray(middle, middle + 256)).size > 128;
}

function hasLonger(command: Command, over: number): boolean {
  if (command.type === "put") return command.value.length > over;
  if (command.type !== "txn" || over === Infinity) return false;
  return command.success.some((each) => hasLonger(each, over)) || command.failure.some((each) => hasLonger(each, over));
}

/** Total decompressed size of a reply's compressed values, including length prefixes; 0 if there are none. */
function compressedBytes(reply: ReadReply, valueBytesMax: number): number {
  const rowBytes = (sum: number, row: KeyValue): number =>
    row.compressed ? sum + PLAIN_LENGTH_BYTES + Math.min(plainLength(row.value), valueBytesMax) : sum;
  switch (reply.type) {
    case "put":
      return reply.previous === undefined ? 0 : rowBytes(0, reply.previous);
    case "range":
    case "history":
    case "claimJobs":
      return reply.rows.reduce(rowBytes, 0);
    case "delete":
      return reply.previous.reduce(rowBytes, 0);
    case "txn":
      return reply.replies.reduce((sum, each) => sum + compressedBytes(each, valueBytesMax), 0);
    default:
      return 0;
  }
}
