import { fieldsMaxFor, tooManyFields } from "../../contract/load-limits.ts";
import { frameInSteps } from "./large-response.ts";
import type { MethodDefinition } from "./method-definition.ts";
import { frameMessage, SMALL_MESSAGE_BYTES } from "../grpc/framing.ts";
import type { MethodCodec } from "../grpc/method.ts";
import {
  embeddedLength,
  headerLength,
  integerLength,
  keyValueLength,
  Output,
  writeHeader,
  writeKeyValue,
} from "./message-writer.ts";
import type { KeyValueMessage, PutRequest, RangeRequest, ResponseHeader } from "./messages.ts";
import { countFields } from "./protobuf.ts";
import { ChangesResponse } from "./watch-response.ts";

export type Codec = MethodCodec<object, object>;
type Definition = MethodDefinition;

/**
 * Returns the codec of a method in rpc.proto. Put and Range are hot paths with handwritten codecs, which are equivalent
 * to the generic ones but much faster, and fall back to them for unusual requests.
 */
export function codecOf(
  definition: Definition,
  limits: { readonly maxRequestBytes: number; readonly maxTxnOps: number } = { maxRequestBytes: 0, maxTxnOps: 0 },
): Codec {
  const uncountedBytes = FLAT.includes(definition.path) ? SMALL_MESSAGE_BYTES : UNCOUNTED_BYTES;
  return {
    ...messageCodec(definition),
    fieldsMax: () => fieldsMaxFor(limits.maxRequestBytes, limits.maxTxnOps),
    countFields: (bytes) => {
      if (bytes.length <= uncountedBytes) return 0;
      const fieldsMax = fieldsMaxFor(limits.maxRequestBytes, limits.maxTxnOps);
      const count = countFields(definition.requestType, bytes, fieldsMax);
      if (count > fieldsMax) throw tooManyFields(fieldsMax);
      return count;
    },
    frameInSteps: (response) => frameInSteps(definition.responseType, response),
  };
}

/** A message this short cannot have enough fields to matter. */
const UNCOUNTED_BYTES = 128;
/** The requests of these methods have no repeated or nested fields, so each decodes to a single object. */
const FLAT = ["Put", "Range", "RangeStream", "DeleteRange"].map((name) => `/etcdserverpb.KV/${name}`);

function messageCodec(definition: Definition): Codec {
  switch (definition.path) {
    case "/etcdserverpb.KV/Put":
      return {
        decode: (bytes) => decodePut(bytes) ?? definition.requestDeserialize(bytes),
        frame: (response) => encode(response as PutMessage, putLength, writePut),
      };
    case "/etcdserverpb.KV/Range":
      return {
        decode: (bytes) => decodeRange(bytes) ?? definition.requestDeserialize(bytes),
        frame: (response) => encode(response as RangeMessage, rangeLength, writeRange),
      };
    case "/etcdserverpb.Watch/Watch":
      return {
        decode: definition.requestDeserialize,
        frame: (response) =>
          response instanceof ChangesResponse ? response.frame() : frameMessage(definition.responseSerialize(response)),
      };
    default:
      return {
        decode: definition.requestDeserialize,
        frame: (response) => frameMessage(definition.responseSerialize(response)),
      };
  }
}

interface PutMessage {
  readonly header: ResponseHeader;
  readonly prev_kv?: KeyValueMessage;
}

interface RangeMessage {
  readonly header: ResponseHeader;
  readonly kvs: readonly KeyValueMessage[];
  readonly more: boolean;
  readonly count: number;
}

// Request decoders return undefined for an unexpected field or encoding, or a number too large for a double.

const EMPTY: Buffer = Buffer.alloc(0);
/** Seven groups of seven bits stay below 2^53. */
const VARINT_BYTES = 7;
/** Lengths and booleans are 32-bit numbers. Longer encodings are left to the generic codec. */
const SHORT_VARINT_BYTES = 4;

function decodePut(bytes: Buffer): PutRequest | undefined {
  const request = { key: EMPTY, value: EMPTY, lease: "0", prev_kv: false, ignore_value: false, ignore_lease: false };
  const input = new Input(bytes);
  while (!input.ended) {
    const tag = input.byte();
    if (tag === 0x0a) request.key = input.bytes();
    else if (tag === 0x12) request.value = input.bytes();
    else if (tag === 0x18) request.lease = input.integer();
    else if (tag === 0x20) request.prev_kv = input.boolean();
    else if (tag === 0x28) request.ignore_value = input.boolean();
    else if (tag === 0x30) request.ignore_lease = input.boolean();
    else return undefined;
  }
  return input.broken ? undefined : request;
}

/** Sorted ranges are rare and need enum names, so they are left to the generic codec. */
function decodeRange(bytes: Buffer): RangeRequest | undefined {
  const request = {
    key: EMPTY,
    range_end: EMPTY,
    limit: "0",
    revision: "0",
    sort_order: "NONE",
    sort_target: "KEY",
    serializable: false,
    keys_only: false,
    count_only: false,
    min_mod_revision: "0",
    max_mod_revision: "0",
    min_create_revision: "0",
    max_create_revision: "0",
  };
  const input = new Input(bytes);
  while (!input.ended) {
    const tag = input.byte();
    if (tag === 0x0a) request.key = input.bytes();
    else if (tag === 0x12) request.range_end = input.bytes();
    else if (tag === 0x18) request.limit = input.integer();
    else if (tag === 0x20) request.revision = input.integer();
    else if (tag === 0x38) request.serializable = input.boolean();
    else if (tag === 0x40) request.keys_only = input.boolean();
    else if (tag === 0x48) request.count_only = input.boolean();
    else return undefined;
  }
  return input.broken ? undefined : request;
}

/** A bounds-checked reader. Reading past the end sets `broken`, and the results must then be discarded. */
class Input {
  readonly #bytes: Buffer;
  #at = 0;
  broken = false;

  constructor(bytes: Buffer) {
    this.#bytes = bytes;
  }

  get ended(): boolean {
    return this.broken || this.#at >= this.#bytes.length;
  }

  byte(): number {
    const byte = this.#bytes[this.#at];
    this.#at += 1;
    if (byte !== undefined) return byte;
    this.broken = true;
    return 0;
  }

  bytes(): Buffer {
    const length = this.#varint(SHORT_VARINT_BYTES);
    const from = this.#at;
    this.#at += length;
    if (this.#at > this.#bytes.length) this.broken = true;
    return this.broken ? EMPTY : this.#bytes.subarray(from, this.#at);
  }

  /** Returns a decimal string, as the generic codec does for 64-bit numbers. */
  integer(): string {
    return String(this.#varint(VARINT_BYTES));
  }

  boolean(): boolean {
    return this.#varint(SHORT_VARINT_BYTES) !== 0;
  }

  #varint(bytesMax: number): number {
    let value = 0;
    let scale = 1;
    for (let count = 0; count < bytesMax; count += 1) {
      const byte = this.byte();
      value += (byte & 0x7f) * scale;
      if (byte < 0x80) return value;
      scale *= 0x80;
    }
    this.broken = true;
    return 0;
  }
}

// Responses.

function encode<T>(response: T, length: (response: T) => number, write: (output: Output, response: T) => void): Buffer {
  const output = new Output(length(response));
  write(output, response);
  return output.finish();
}

function putLength({ header, prev_kv: previous }: PutMessage): number {
  return embeddedLength(headerLength(header)) + (previous === undefined ? 0 : embeddedLength(keyValueLength(previous)));
}

function writePut(output: Output, { header, prev_kv: previous }: PutMessage): void {
  writeHeader(output, header);
  if (previous !== undefined) writeKeyValue(output, 0x12, previous);
}

function rangeLength({ header, kvs, more, count }: RangeMessage): number {
  let length = embeddedLength(headerLength(header));
  for (const row of kvs) length += embeddedLength(keyValueLength(row));
  return length + (more ? 2 : 0) + integerLength(count);
}

function writeRange(output: Output, { header, kvs, more, count }: RangeMessage): void {
  writeHeader(output, header);
  for (const row of kvs) writeKeyValue(output, 0x12, row);
  if (more) output.integer(0x18, 1);
  output.integer(0x20, count);
}
