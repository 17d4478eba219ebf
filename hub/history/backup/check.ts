import { createHash, hash as hashOnce } from "node:crypto";
import { ReadableStream } from "node:stream/web";
import { Mutex } from "../../../common/concurrency.ts";
import { ConcordError } from "../../../common/errors.ts";
import { Decryptor } from "../../../common/objects/encryption.ts";
import { readBytes } from "../../../common/objects/folder-bytes.ts";
import { type Folder, isMissing } from "../../../common/objects/location.ts";
import { decrypt } from "../keys/cipher.ts";
import type { PersonKey } from "../keys/keys.ts";
import { checkChecksum, checkSignature, readFooter } from "../parquet/footer.ts";
import { ParquetFile } from "../parquet/format.ts";
import { type CheckedFile, MISSING } from "./layout.ts";

const ATTACHMENT = /^fi_[0-9a-f]{32}$/;
export const INFO = ".info";
/** A Parquet file is checked in memory. Larger ones are checked one at a time, which bounds that memory. */
const SMALL_BYTES = 1024 * 1024;
/** The error codes that affect only one file. Any other error may be an outage, which must fail the whole run. */
const UNREADABLE = ["EIO", "EACCES", "EISDIR", "EBADMSG"];

export const isAttachment = (name: string): boolean => ATTACHMENT.test(name);

/** Returns the code of an error that affects only the file that was read. */
export function unreadableCodeOf(error: unknown): string | undefined {
  const { code } = ((error as Error | undefined)?.cause ?? {}) as NodeJS.ErrnoException;
  return UNREADABLE.find((each) => each === code);
}

export interface CheckOptions {
  /** Gets the bytes of each file, also those of a damaged one. */
  readonly copy?: (path: string, bytes: AsyncIterable<Uint8Array>) => Promise<void>;
  /** Is offered each small file first, and returns whether it has taken the place of `copy`. */
  readonly pack?: (path: string, bytes: Uint8Array) => Promise<boolean>;
  /** Also decrypts each message, although the checksum of its file covers it. */
  readonly isThorough?: boolean;
}

/** Reads files of a history once, and checks them as far as their format and the person's key allow. */
export class FileChecker {
  readonly #folder: Folder;
  readonly #options: CheckOptions;
  readonly #large = new Mutex();

  constructor(folder: Folder, options: CheckOptions = {}) {
    this.#folder = folder;
    this.#options = options;
  }

  /** @param content - the whole file, if it has been read already */
  async check(path: string, key?: PersonKey, content?: Uint8Array): Promise<CheckedFile> {
    const name = path.slice(path.lastIndexOf("/") + 1);
    const source = { failure: undefined as unknown };
    const reading = (error: unknown): never => {
      throw (source.failure = error);
    };
    const whole = async (bytes: Uint8Array): Promise<CheckedFile> => {
      const problem = await this.#problemIn(Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length), name, key);
      const isPacked = bytes.length < SMALL_BYTES && (await this.#options.pack?.(path, bytes)) === true;
      if (!isPacked) await this.#options.copy?.(path, ReadableStream.from([bytes]));
      return { path, bytes: bytes.length, sha256: hashOnce("sha256", bytes), problem };
    };
    if (content !== undefined) return whole(content);
    try {
      if (!name.endsWith(".parquet") && !name.endsWith(INFO)) {
        const chunks = await this.#folder.location(path).read().catch(reading);
        return await this.#pass(path, chunks, reading, isAttachment(name) ? key : undefined);
      }
      const end = await this.#folder.readEnd(path, SMALL_BYTES).catch(reading);
      if (end.length < SMALL_BYTES) return await whole(end);
      return await this.#large.run(async () => whole(await readBytes(this.#folder, path).catch(reading)));
    } catch (error) {
      if (isMissing(source.failure)) return { path, problem: MISSING };
      const code = unreadableCodeOf(source.failure);
      if (code !== undefined) return { path, problem: `cannot be read (${code})` };
      throw error;
    }
  }

  /**
   * Hashes and counts the bytes while passing them to `copy`. With a key, it also checks that the attachment decrypts.
   */
  async #pass(
    path: string,
    chunks: AsyncIterable<Uint8Array>,
    failed: (error: unknown) => never,
    key?: PersonKey,
  ): Promise<CheckedFile> {
    const hash = createHash("sha256");
    const keys = key && ([{ id: key.id.slice(0, 16), wrapping: key.cipher }] as const);
    const decryptor = keys && new Decryptor(path, { file: { keys } });
    let bytes = 0;
    let problem = undefined as string | undefined;
    const decrypting = (plain: Iterable<Uint8Array> = []): void => {
      try {
        if (problem === undefined) Array.from(plain);
      } catch {
        problem = "is damaged: it cannot be decrypted";
      }
    };
    async function* measured(): AsyncGenerator<Uint8Array> {
      try {
        for await (const chunk of chunks) {
          hash.update(chunk);
          bytes += chunk.length;
          decrypting(decryptor?.push(chunk));
          yield chunk;
        }
      } catch (error) {
        failed(error);
      }
      decrypting(decryptor?.finish());
    }
    const { copy = (_, all) => ReadableStream.from(all).pipeTo(new WritableStream()) } = this.#options;
    await copy(path, measured());
    return { path, bytes, sha256: hash.digest("hex"), problem };
  }

  async #problemIn(bytes: Buffer, name: string, key: PersonKey | undefined): Promise<string | undefined> {
    try {
      if (name.endsWith(INFO)) {
        const purpose = `attachment ${name.slice(0, -INFO.length)}`;
        if (key && decrypt(key.cipher, purpose, bytes) === undefined) throw new Error("it cannot be decrypted");
      } else if (key === undefined) checkChecksum(bytes);
      else if (this.#options.isThorough === true) {
        const file = new ParquetFile(bytes, name, key.cipher);
        for (const number of file.summary.blocks.keys())
          for (const { json } of await file.block(number)) JSON.parse(json);
      } else {
        // These cover every byte and the name, so decoding the file would find no further damage.
        checkChecksum(bytes);
        if (readFooter(bytes, name, key.cipher).format > 1) checkSignature(bytes, key.cipher);
      }
      return undefined;
    } catch (error) {
      if (ConcordError.is(error) && error.code === "CONCORD_DATA_NEWER") throw error;
      return `is damaged: ${(error as Error).message}`;
    }
  }
}
