import { createGunzip, createZstdDecompress, type Gunzip, type ZstdDecompress } from "node:zlib";

/** The rest of a file cannot be read. The message continues a sentence that begins with the name of the file. */
export class UnreadableError extends Error {}

type Decompressor = Gunzip | ZstdDecompress;
type Chunks = AsyncIterator<Uint8Array, unknown>;

const SIGNATURE_BYTES = 8;
/** Formats are detected by their first bytes, in hex. pzstd begins with a skippable frame (RFC 8878, section 3.1.2). */
const READABLE: readonly (readonly [RegExp, () => Decompressor])[] = [
  [/^1f8b/, createGunzip],
  [/^(28b52ffd|5.2a4d18)/, createZstdDecompress],
];
const UNREADABLE: readonly (readonly [RegExp, format: string, command: string])[] = [
  [/^fd377a585a00/, "compressed with xz", "xzcat"],
  [/^425a683.3141/, "compressed with bzip2", "bzcat"],
  [/^04224d18/, "compressed with lz4", "lz4cat"],
  [/^1f9d/, "compressed with compress", "zcat"],
  [/^504b0304/, "a zip archive", "unzip -p"],
  [/^4c504b5348485248/, "a systemd journal", "journalctl --all --output=json --file"],
];

/**
 * Decompresses gzip and zstd, and passes other bytes through. The content decides, not the name of the file.
 *
 * @throws UnreadableError for another known format, or after the last bytes that could be decompressed
 */
export async function* decompress(bytes: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array> {
  const chunks: Chunks = bytes[Symbol.asyncIterator]();
  try {
    let chunk: Uint8Array | undefined = await headOf(chunks);
    const signature = Buffer.from(chunk.subarray(0, SIGNATURE_BYTES)).toString("hex");
    const [, format, command] = UNREADABLE.find(([pattern]) => pattern.test(signature)) ?? [];
    if (format !== undefined)
      throw new UnreadableError(`is ${format}: pipe it in from ${command}, and give - as the path`);
    const [, create] = READABLE.find(([pattern]) => pattern.test(signature)) ?? [];
    while (chunk !== undefined) {
      if (create === undefined) {
        yield chunk;
        chunk = await next(chunks);
        continue;
      }
      // Some archivers pad their output with zeros.
      const start = chunk.findIndex((byte) => byte !== 0);
      chunk = start === -1 ? await next(chunks) : yield* decompressPart(create(), chunk.subarray(start), chunks);
    }
  } finally {
    await chunks.return?.();
  }
}

/**
 * Node.js silently ignores what follows a zstd frame or padding, as in files that were concatenated. So the input is
 * written one chunk at a time, to see where the decompressor stops.
 *
 * @returns the rest of the chunk in which it stopped, or undefined at the end of the input
 */
async function* decompressPart(
  stream: Decompressor,
  first: Uint8Array,
  chunks: Chunks,
): AsyncGenerator<Uint8Array, Uint8Array | undefined> {
  const feed = async (): Promise<Uint8Array | undefined> => {
    for (let chunk: Uint8Array | undefined = first; chunk !== undefined; chunk = await next(chunks)) {
      const before = stream.bytesWritten;
      await new Promise((resolve) => stream.write(chunk, resolve));
      if (stream.bytesWritten - before < chunk.length) return chunk.subarray(stream.bytesWritten - before);
    }
    stream.end();
    return undefined;
  };
  const rest = feed().catch((error: unknown) => void stream.destroy(error as Error));
  try {
    yield* stream as AsyncIterable<Uint8Array>;
  } catch (cause) {
    const reason = (cause as Error).message;
    throw new UnreadableError(`is damaged or truncated (${reason}), so its end is missing: copy it again`, { cause });
  }
  return rest;
}

async function headOf(chunks: Chunks): Promise<Uint8Array> {
  let head = Buffer.alloc(0);
  while (head.length < SIGNATURE_BYTES) {
    const chunk = await next(chunks);
    if (chunk === undefined) break;
    head = Buffer.concat([head, chunk]);
  }
  return head;
}

async function next(chunks: Chunks): Promise<Uint8Array | undefined> {
  const result = await chunks.next();
  return result.done === true ? undefined : result.value;
}
