import type { Readable } from "node:stream";
import { gunzipSync, inflateSync } from "node:zlib";
import { ConcordError, invalidArgument } from "../../../common/errors.ts";
import { tooLarge } from "../../history/model/input.ts";

const HEADER_BYTES = 5;
const DECOMPRESSORS: Readonly<Record<string, typeof gunzipSync>> = { gzip: gunzipSync, deflate: inflateSync };

/**
 * Reads the messages of a call from its HTTP/2 stream. The library would buffer and decompress a message before the hub
 * learns its size.
 *
 *     message: u8 is compressed │ u32 length │ bytes
 */
export class Input {
  readonly #stream: Readable;
  readonly #encoding: string;
  readonly #until: (isReady: () => boolean) => Promise<void>;
  #chunks: Buffer[] = [];
  #hasEnded = false;

  /** @param until - waits for a condition, which it checks again after each call of `wake` */
  constructor(stream: Readable, encoding: string, wake: () => void, until: (isReady: () => boolean) => Promise<void>) {
    this.#stream = stream;
    this.#encoding = encoding;
    this.#until = until;
    const receive = (chunk: Buffer): void => {
      this.#chunks.push(chunk);
      stream.pause();
      wake();
    };
    stream.removeAllListeners("data").on("data", receive);
    stream.on("end", () => {
      this.#hasEnded = true;
      wake();
    });
  }

  /** Returns undefined after the last message. `reserve` can reject a message by its size before it is read. */
  async read(
    bytesMax: number,
    reserve: (bytes: number) => void,
    beforeWork: () => unknown,
  ): Promise<Buffer | undefined> {
    const header = await this.#bytes(HEADER_BYTES);
    if (header === undefined) return undefined;
    const length = header.readUInt32BE(1);
    if (length > bytesMax) throw tooLong(bytesMax);
    reserve(length);
    const bytes = await this.#bytes(length);
    if (bytes === undefined) throw invalidArgument("The call ended within a request message. Send it again");
    await beforeWork();
    if (header[0] !== 1 || this.#encoding === "identity") return bytes;
    const message = decompressed(bytes, this.#encoding, bytesMax);
    reserve(message.length);
    return message;
  }

  /** Drops whatever else the client sends. */
  discard(): void {
    this.#chunks = [];
    this.#stream.removeAllListeners("data").resume();
  }

  /** Copies the chunks, because each keeps alive the whole buffer in which it arrived. */
  async #bytes(length: number): Promise<Buffer | undefined> {
    const bytes = Buffer.allocUnsafe(length);
    for (let at = 0; at < length;) {
      if (this.#chunks.length === 0) {
        this.#stream.resume();
        await this.#until(() => this.#chunks.length > 0 || this.#hasEnded);
      }
      const chunk = this.#chunks.shift();
      if (chunk === undefined) return undefined;
      const copied = chunk.copy(bytes, at);
      at += copied;
      if (copied < chunk.length) this.#chunks.unshift(chunk.subarray(copied));
    }
    return bytes;
  }
}

function decompressed(bytes: Buffer, encoding: string, bytesMax: number): Buffer {
  const decompress = Object.hasOwn(DECOMPRESSORS, encoding) ? DECOMPRESSORS[encoding] : undefined;
  if (decompress === undefined)
    throw new ConcordError("CONCORD_UNIMPLEMENTED", "The request's compression is not supported. Use gzip or deflate");
  try {
    return decompress(bytes, { maxOutputLength: bytesMax });
  } catch (error) {
    if (error instanceof RangeError) throw tooLong(bytesMax);
    throw invalidArgument(`The request is not valid ${encoding}. Send it uncompressed`);
  }
}

function tooLong(bytesMax: number): ConcordError {
  const size = bytesMax < 2 ** 20 ? `${bytesMax / 2 ** 10} KiB` : `${bytesMax / 2 ** 20} MiB`;
  return tooLarge(`The request is larger than ${size}. Split it into smaller requests`);
}
