import { STATUS, type GrpcStatus } from "./status.ts";

// A Length-Prefixed-Message is a one-byte compression flag, a four-byte big-endian length, and the message. Message
// boundaries are independent of HTTP/2 frame boundaries.

export const PREFIX_BYTES = 5;
/** A message up to this size is never rejected because other clients use up the memory. */
export const SMALL_MESSAGE_BYTES = 4096;
const SMALL_MESSAGE_CHUNKS = 8;
const NOTHING: Buffer = Buffer.alloc(0);

/** @param frame - its first PREFIX_BYTES are reserved for the prefix */
export function writePrefix(frame: Buffer, messageBytes = frame.length - PREFIX_BYTES): void {
  frame[0] = 0;
  frame.writeUInt32BE(messageBytes, 1);
}

/** Prepends the prefix to an uncompressed message. */
export function frameMessage(message: Uint8Array): Buffer {
  const frame = Buffer.allocUnsafe(PREFIX_BYTES + message.length);
  frame.set(message, PREFIX_BYTES);
  writePrefix(frame);
  return frame;
}

export type ReadResult =
  | { readonly type: "message"; readonly compressed: boolean; readonly bytes: Buffer }
  /** The stream cannot be read any further. */
  | { readonly type: "refused"; readonly status: GrpcStatus };

/** Reassembles messages from chunks. */
export class MessageReader {
  readonly #bytesMax: number;
  /** The unread bytes are those of `#first` and then those of `#later`. Most messages come in one chunk. */
  #first = NOTHING;
  #later: Buffer[] | undefined;
  #length = 0;

  /** @param bytesMax - maximum wire size of a message. A larger one is rejected as soon as its prefix arrives. */
  constructor(bytesMax: number) {
    this.#bytesMax = bytesMax;
  }

  /** Whether an incomplete message is buffered. */
  get midway(): boolean {
    return this.#length > 0;
  }

  /** Whether the buffered data is large enough to count towards the memory limit. */
  get isLarge(): boolean {
    return this.#length > SMALL_MESSAGE_BYTES || (this.#later?.length ?? 0) >= SMALL_MESSAGE_CHUNKS;
  }

  clear(): void {
    this.#first = NOTHING;
    this.#later = undefined;
    this.#length = 0;
  }

  push(chunk: Buffer): void {
    if (chunk.length === 0) return;
    if (this.#length === 0) this.#first = chunk;
    else (this.#later ??= []).push(chunk);
    this.#length += chunk.length;
  }

  /** @returns The next message, which may be a view of a chunk; undefined when it is not complete yet. */
  next(): ReadResult | undefined {
    if (this.#length < PREFIX_BYTES) return undefined;
    const prefix = this.#joined(PREFIX_BYTES);
    const flag = prefix[0] ?? 0;
    const length = prefix.readUInt32BE(1);
    if (flag > 1) return rejected(STATUS.internal, `grpc: received unexpected payload format ${flag}`);
    if (length > this.#bytesMax) {
      const sizes = `${length} vs. ${this.#bytesMax}`;
      return rejected(STATUS.resourceExhausted, `grpc: received message larger than max (${sizes})`);
    }
    const end = PREFIX_BYTES + length;
    if (this.#length < end) return undefined;
    const joined = this.#joined(end);
    this.#first = joined.length === end ? (this.#later?.shift() ?? NOTHING) : joined.subarray(end);
    this.#length -= end;
    // A view keeps one read from the socket alive, which is no more than the pool that a copy would keep alive.
    return { type: "message", compressed: flag === 1, bytes: joined.subarray(PREFIX_BYTES, end) };
  }

  /** Returns the first chunk, joined with the later ones if it has fewer bytes than this. */
  #joined(bytes: number): Buffer {
    if (this.#first.length >= bytes) return this.#first;
    this.#first = Buffer.concat([this.#first, ...(this.#later ?? [])], this.#length);
    this.#later = undefined;
    return this.#first;
  }
}

function rejected(code: number, details: string): ReadResult {
  return { type: "refused", status: { code, details } };
}
