import { pipeline, type Transform } from "node:stream";
import { buffer } from "node:stream/consumers";
import * as zlib from "node:zlib";
import { ignore } from "../../../common/concurrency.ts";
import { ProtocolError } from "./response-normalizer.ts";

type Chunks = AsyncIterable<Uint8Array> | Iterable<Uint8Array>;

const CODINGS_MAX = 3;
/** RFC 9659 limits the window of the coding zstd to 8 MiB. */
const ZSTD_OPTIONS = { params: { [zlib.constants.ZSTD_d_windowLogMax]: 23 } };

const gunzip = (first: number): Transform | undefined => (first === 0x1f ? zlib.createGunzip() : undefined);
/** Each function chooses a decoder by the first byte, or none if the content is only labeled as encoded. */
const DECODERS = new Map<string, (first: number) => Transform | undefined>([
  ["gzip", gunzip],
  ["x-gzip", gunzip],
  // Some servers omit the zlib wrapper (RFC 9110, section 8.4.1.2).
  ["deflate", (first) => (first % 16 === 8 ? zlib.createInflate() : zlib.createInflateRaw())],
  ["br", () => zlib.createBrotliDecompress()],
  ["zstd", () => zlib.createZstdDecompress(ZSTD_OPTIONS)],
]);

/**
 * Removes the content codings of a body. Other values of the header are ignored, because some servers name a character
 * set there. The result ends soon after `maxBytes`, so a caller must treat a longer one as truncated.
 *
 * @param invalid - makes the error for content that cannot be decoded
 */
export async function* decoded(
  body: Chunks,
  contentEncoding: string,
  maxBytes: number,
  invalid: (cause: Error) => Error = (cause) => cause,
): AsyncGenerator<Uint8Array> {
  const codings = contentEncoding.split(",").map((name) => name.trim().toLowerCase());
  const known = codings.filter((name) => DECODERS.has(name));
  try {
    if (known.length > CODINGS_MAX) throw new ProtocolError("it has too many content codings");
    yield* known.reduceRight((inner: Chunks, coding) => withoutCoding(inner, coding, maxBytes), body);
  } catch (error) {
    throw error instanceof ProtocolError ? invalid(error) : error;
  }
}

async function* withoutCoding(body: Chunks, coding: string, maxBytes: number): AsyncGenerator<Uint8Array> {
  let bodyError: unknown;
  async function* chunks(): AsyncGenerator<Uint8Array, void> {
    try {
      yield* body;
    } catch (error) {
      bodyError = error;
      throw error;
    }
  }
  const rest = chunks();
  try {
    const { done, value: first } = await rest.next();
    if (done === true) return;
    const encoded = prepended(first, rest);
    const decoder = DECODERS.get(coding)?.(first[0] ?? 0);
    let bytes = 0;
    for await (const chunk of decoder === undefined ? encoded : pipeline(encoded, decoder, ignore)) {
      yield chunk as Uint8Array;
      if ((bytes += (chunk as Uint8Array).length) > maxBytes) return;
    }
  } catch (error) {
    throw error === bodyError ? error : new ProtocolError(`its content is not valid ${coding}`);
  } finally {
    rest.return().catch(ignore);
  }
}

async function* prepended(first: Uint8Array, rest: Chunks): AsyncGenerator<Uint8Array> {
  yield first;
  yield* rest;
}

/** Decodes a body in memory. One that cannot be decoded is returned unchanged, because its status still counts. */
export async function decodedContent(content: Buffer, contentEncoding: string, maxBytes: number): Promise<Buffer> {
  return buffer(decoded([content], contentEncoding, maxBytes)).catch(() => content);
}
