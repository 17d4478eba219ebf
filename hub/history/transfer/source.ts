import { createReadStream } from "node:fs";
import { open, realpath, stat } from "node:fs/promises";
import { basename, dirname, resolve, sep } from "node:path";
import { ConcordError } from "../../../common/errors.ts";

/** A file on disk or in an archive. It can be read more than once. */
export interface SourceFile {
  readonly name: string;
  readonly size: number;
  bytes(): AsyncIterable<Uint8Array>;
}

/** The other files of an export, as one of its documents refers to them. */
export interface Files {
  readonly isArchive: boolean;
  /** Returns a file of the archive by its path from the document's folder. */
  beside(path: string): SourceFile | undefined;
  /** Finds an attachment, never outside the export. */
  attachment(path: string): Promise<SourceFile | undefined>;
}

/** The file or archive that the user passed to an import. */
export interface Source extends Disposable {
  /** The files that have the messages. */
  readonly documents: readonly SourceFile[];
  /** All files, including the documents. */
  readonly files: readonly SourceFile[];
  filesOf(document: SourceFile): Files;
}

export const unreadable = (reason: string, cause?: unknown): ConcordError =>
  new ConcordError("CONCORD_INVALID_ARGUMENT", reason, { cause });
export const reasonOf = (error: unknown): string => (error instanceof Error ? error.message : String(error));

export async function openSource(path: string, openArchive: (path: string) => Promise<Source>): Promise<Source> {
  try {
    const info = await stat(path);
    if (info.isDirectory()) throw unreadable("it is a folder; pass the export's ZIP, JSON or text file");
    if (!info.isFile()) throw unreadable("it is not a regular file; save the data to a file first");
    if (info.size === 0) throw unreadable("the file is empty");
    await using handle = await open(path);
    const { buffer } = await handle.read(Buffer.alloc(4), 0, 4, 0);
    if (["504b0304", "504b0506"].includes(buffer.toString("hex"))) return await openArchive(path);
    const root = await realpath(dirname(path));
    const attachment = async (relative: string): Promise<SourceFile | undefined> => {
      // Links are resolved first, so that they cannot lead out of the folder either.
      const target = await realpath(resolve(root, relative.replaceAll("\\", "/"))).catch(() => "");
      const found = target.startsWith(root + sep) ? await stat(target) : undefined;
      return found?.isFile() === true ? diskFile(target, found.size) : undefined;
    };
    const documents = [diskFile(path, info.size)];
    return {
      documents,
      files: documents,
      filesOf: () => ({ isArchive: false, beside: () => undefined, attachment }),
      [Symbol.dispose]: () => undefined,
    };
  } catch (cause) {
    if (ConcordError.is(cause)) throw cause;
    const missing = (cause as NodeJS.ErrnoException).code === "ENOENT";
    throw new ConcordError("CONCORD_FILE_FAILED", missing ? "the file does not exist" : reasonOf(cause), { cause });
  }
}

const diskFile = (path: string, size: number): SourceFile => ({
  name: basename(path),
  size,
  async *bytes() {
    try {
      yield* createReadStream(path);
    } catch (cause) {
      throw new ConcordError("CONCORD_FILE_FAILED", reasonOf(cause), { cause });
    }
  },
});
