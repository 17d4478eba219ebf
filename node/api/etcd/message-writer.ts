import { Buffer } from "node:buffer";
import { PREFIX_BYTES, writePrefix } from "../grpc/framing.ts";
import type { KeyValueMessage, ResponseHeader } from "./messages.ts";

// Protobuf encoders for parts of responses. A message is measured first, then written into one buffer. Zeros and empty
// fields are omitted, as in proto3.

export function headerLength(header: ResponseHeader): number {
  return idFields(header).length + integerLength(header.revision) + integerLength(header.raft_term);
}

let latestIds = { cluster: "", member: "", fields: Buffer.alloc(0) };

/** Encodes the ids of the cluster and the member, which are the same in all responses of a member. */
function idFields({ cluster_id: cluster, member_id: member }: ResponseHeader): Buffer {
  if (cluster !== latestIds.cluster || member !== latestIds.member)
    latestIds = { cluster, member, fields: Buffer.of(0x08, ...idBytes(cluster), 0x10, ...idBytes(member)) };
  return latestIds.fields;
}

export function writeHeader(output: Output, header: ResponseHeader): void {
  output.embedded(0x0a, headerLength(header));
  output.encoded(idFields(header));
  output.integer(0x18, header.revision);
  output.integer(0x20, header.raft_term);
}

export function keyValueLength(row: KeyValueMessage): number {
  return (
    bytesLength(row.key) +
    integerLength(row.create_revision) +
    integerLength(row.mod_revision) +
    integerLength(row.version) +
    bytesLength(row.value) +
    (isZero(row.lease) ? 0 : 1 + idBytes(String(row.lease)).length)
  );
}

/** @param tag - the tag of the enclosing field */
export function writeKeyValue(output: Output, tag: number, row: KeyValueMessage): void {
  output.embedded(tag, keyValueLength(row));
  writeKeyValueFields(output, row);
}

export const VALUE_TAG = 0x2a;

export function writeKeyValueFields(output: Output, row: KeyValueMessage): void {
  output.bytes(0x0a, row.key);
  output.integer(0x10, row.create_revision);
  output.integer(0x18, row.mod_revision);
  output.integer(0x20, row.version);
  output.bytes(VALUE_TAG, row.value);
  if (!isZero(row.lease)) output.raw(0x30, idBytes(String(row.lease)));
}

const isZero = (lease: string | number): boolean => lease === 0 || lease === "0";

/** Lengths include the tag, which is one byte for every field here. */
export const integerLength = (value: number): number => (value === 0 ? 0 : 1 + varintLength(value));
const bytesLength = (value: Uint8Array): number => (value.length === 0 ? 0 : embeddedLength(value.length));
export const embeddedLength = (length: number): number => 1 + varintLength(length) + length;

function varintLength(value: number): number {
  let length = 1;
  for (let rest = value; rest >= 0x80; rest = Math.floor(rest / 0x80)) length += 1;
  return length;
}

const IDS_MAX = 256;
const ids = new Map<string, Buffer>();

/** Encodes a decimal 64-bit number as a varint. It is cached, because responses repeat the same few ids. */
export function idBytes(decimal: string): Buffer {
  const known = ids.get(decimal);
  if (known !== undefined) return known;
  const bytes: number[] = [];
  let rest = BigInt.asUintN(64, BigInt(decimal));
  for (; rest >= 0x80n; rest >>= 7n) bytes.push(Number(rest & 0x7fn) | 0x80);
  const encoded = Buffer.of(...bytes, Number(rest));
  if (ids.size >= IDS_MAX) ids.clear();
  ids.set(decimal, encoded);
  return encoded;
}

export class Output {
  readonly #buffer: Buffer;
  #at = PREFIX_BYTES;

  /**
   * @param length - the message's length, without its prefix
   * @param more - bytes of the message that follow in other pieces
   */
  constructor(length: number, more = 0) {
    this.#buffer = Buffer.allocUnsafe(PREFIX_BYTES + length);
    writePrefix(this.#buffer, length + more);
  }

  integer(tag: number, value: number): void {
    if (value === 0) return;
    this.#buffer[this.#at++] = tag;
    this.#varint(value);
  }

  bytes(tag: number, value: Uint8Array): void {
    if (value.length === 0) return;
    this.embedded(tag, value.length);
    this.#buffer.set(value, this.#at);
    this.#at += value.length;
  }

  /** Writes the tag and length of an embedded message. */
  embedded(tag: number, length: number): void {
    this.#buffer[this.#at++] = tag;
    this.#varint(length);
  }

  raw(tag: number, value: Buffer): void {
    this.#buffer[this.#at++] = tag;
    this.#buffer.set(value, this.#at);
    this.#at += value.length;
  }

  /** Appends fields that are already encoded. */
  encoded(fields: Buffer): void {
    this.#buffer.set(fields, this.#at);
    this.#at += fields.length;
  }

  /** The buffer is uninitialized, so a miscalculated length must throw rather than leak memory contents. */
  finish(): Buffer {
    if (this.#at === this.#buffer.length) return this.#buffer;
    throw new Error(`A message was measured as ${this.#buffer.length} bytes, but ${this.#at} were written`);
  }

  #varint(value: number): void {
    let rest = value;
    for (; rest >= 0x80; rest = Math.floor(rest / 0x80)) this.#buffer[this.#at++] = (rest % 0x80) | 0x80;
    this.#buffer[this.#at++] = rest;
  }
}
