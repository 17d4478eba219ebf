import { randomUUID } from "node:crypto";
import { closeSync, openSync, rmSync, statSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { crc32 } from "node:zlib";
import yauzl from "yauzl";
import { ConcordError } from "../../../common/errors.ts";
import { reasonOf, type SourceFile, unreadable } from "./source.ts";

export const ENTRIES_MAX = 500_000;
export const EXPANSION_MAX = 200;
export const EXPANSION_FREE_BYTES = 256 * 1024 * 1024;

/** Lists the files of a ZIP archive and of archives within it. The limits apply to all of them together. */
export class ZipReader implements Disposable {
  readonly #path: string;
  readonly #opened: yauzl.ZipFile[] = [];
  #entries = 0;
  #expanded = 0;

  constructor(path: string) {
    this.#path = path;
  }

  list(): Promise<SourceFile[]> {
    return this.#list("", () => yauzl.openPromise(this.#path, OPTIONS));
  }

  /** An archive cannot be read as a stream, so an inner one is copied to a temporary file. */
  async listInner(archive: SourceFile): Promise<SourceFile[]> {
    const path = join(tmpdir(), `concord-import-${randomUUID()}`);
    let descriptor: number | undefined;
    try {
      descriptor = openSync(path, "wx+", 0o600);
      // Unlink the open file, so that it is freed however the process ends.
      rmSync(path);
      for await (const chunk of archive.bytes()) writeFileSync(descriptor, chunk);
    } catch (cause) {
      if (descriptor !== undefined) closeSync(descriptor);
      if (ConcordError.is(cause)) throw cause;
      const reason = `${archive.name} cannot be copied to ${tmpdir()} (${reasonOf(cause)}); unpack it and import it`;
      throw new ConcordError("CONCORD_FILE_FAILED", reason, { cause });
    }
    const copy = descriptor;
    return this.#list(archive.name, () =>
      yauzl.fromFdPromise(copy, OPTIONS).catch((error: unknown) => {
        closeSync(copy);
        throw error;
      }),
    );
  }

  [Symbol.dispose](): void {
    for (const zip of this.#opened) zip.close();
  }

  async #list(inner: string, open: () => Promise<yauzl.ZipFile>): Promise<SourceFile[]> {
    const files: SourceFile[] = [];
    try {
      const zip = await open();
      this.#opened.push(zip);
      if ((this.#entries += zip.entryCount) > ENTRIES_MAX)
        throw unreadable(`the ZIP archive has more than ${ENTRIES_MAX} entries`);
      for await (const entry of zip.eachEntry()) {
        // Phones and macOS write names in UTF-8 without setting the flag for it.
        const path = entry.fileNameRaw.toString().replaceAll("\\", "/").normalize();
        const name = inner === "" ? path : `${inner}/${path}`;
        this.#expanded += entry.uncompressedSize;
        if (!/\/$|^__MACOSX\//.test(path))
          files.push({ name, size: entry.uncompressedSize, bytes: () => readEntry(zip, entry, name) });
      }
    } catch (cause) {
      if (ConcordError.is(cause)) throw cause;
      const which = `the ZIP archive ${inner}`.trim();
      throw unreadable(`${which} is truncated or damaged; download it again (${reasonOf(cause)})`, cause);
    }
    if (this.#expanded > Math.max(EXPANSION_FREE_BYTES, statSync(this.#path).size * EXPANSION_MAX)) {
      throw unreadable(
        `the ZIP archive expands to ${this.#expanded} bytes, over ${EXPANSION_MAX} times its size; if you trust it, unpack it and import the file with the messages`,
      );
    }
    return files;
  }
}

const OPTIONS = { autoClose: false, decodeStrings: false };

async function* readEntry(zip: yauzl.ZipFile, entry: yauzl.Entry, name: string): AsyncGenerator<Uint8Array> {
  if (entry.isEncrypted()) throw unreadable(`${name} is protected by a password; unpack the archive first`);
  let checksum = 0;
  try {
    for await (const chunk of (await zip.openReadStreamPromise(entry)) as AsyncIterable<Buffer>) {
      checksum = crc32(chunk, checksum);
      yield chunk;
    }
  } catch (cause) {
    throw unreadable(`${name} cannot be unpacked (${reasonOf(cause)})`, cause);
  }
  if (checksum !== entry.crc32) throw unreadable(`${name} is damaged: its checksum does not match`);
}
