import { posix } from "node:path";
import { mapInParallel } from "../../../common/concurrency.ts";
import { readBytes, writeBytes } from "../../../common/objects/folder-bytes.ts";
import type { Folder } from "../../../common/objects/location.ts";
import { copyFiles, filesIn } from "../moving/copy.ts";
import { FILE_BYTES } from "../parquet/layout.ts";
import { unreadableCodeOf } from "./check.ts";
import { HISTORY } from "./layout.ts";

// A backup keeps small Parquet files in tar archives, because a folder and two syncs for each cost far more than its
// bytes (ADR 22). The format is POSIX's ustar, so that `tar` can extract a file for a repair.

const PACKS = "_packs/";
const PACKABLE = /^messages\/person=\w+\/[\d-]+\.parquet$/;
const BLOCK_BYTES = 512;
/** The offsets of the fields in a header. */
const FIELD = { name: 0, mode: 100, size: 124, time: 136, checksum: 148, type: 156, magic: 257, folder: 345 } as const;

/** Collects files, and writes them to a backup in archives of about the size of a full Parquet file. */
export class Packer {
  readonly #backup: Folder;
  readonly #parts: Uint8Array[] = [];
  #bytes = 0;
  #packs = 0;

  constructor(backup: Folder) {
    this.#backup = backup;
  }

  /** Returns false if the file does not belong in an archive. Otherwise it is durable after the next `flush`. */
  async add(path: string, bytes: Uint8Array): Promise<boolean> {
    if (!PACKABLE.test(path)) return false;
    const entry = entryOf(path, bytes);
    this.#parts.push(entry);
    if ((this.#bytes += entry.length) >= FILE_BYTES) await this.flush();
    return true;
  }

  async flush(): Promise<void> {
    if (this.#parts.length === 0) return;
    const archive = Buffer.concat([...this.#parts.splice(0), Buffer.alloc(2 * BLOCK_BYTES)]);
    this.#bytes = 0;
    await writeBytes(this.#backup, `${HISTORY}${PACKS}${(this.#packs += 1)}.tar`, archive);
  }
}

export interface Unpacked {
  /** Reads packed files like all others. It keeps one archive in memory, so read them in the order of `paths`. */
  readonly files: Folder;
  /** The paths of all files, with the contents of the archives in their place. */
  readonly paths: readonly string[];
  readonly packs: readonly string[];
}

/** Opens the history in a backup. A file beside the archives replaces a packed one, which allows for a repair. */
export async function openPacks(history: Folder): Promise<Unpacked> {
  const listed = await Array.fromAsync(filesIn(history));
  const loose = new Set(listed.filter((path) => !path.startsWith(PACKS)));
  const packOf = new Map<string, string>();
  let last: { readonly pack: string; readonly entries: Promise<Map<string, Buffer>> } | undefined;
  const load = (pack: string): Promise<Map<string, Buffer>> =>
    (last = last?.pack === pack ? last : { pack, entries: readBytes(history, pack).then(entriesIn) }).entries;
  const packs = listed.filter((path) => !loose.has(path));
  for (const pack of packs)
    try {
      for (const path of (await load(pack)).keys()) if (!loose.has(path)) packOf.set(path, pack);
    } catch (error) {
      // The files of an unreadable archive are reported as missing, and all others can still be restored.
      if (unreadableCodeOf(error) === undefined) throw error;
    }
  const read = async (path: string): Promise<Buffer> => (await load(packOf.get(path) ?? "")).get(path) ?? Buffer.of();
  async function* chunks(path: string, start?: number): AsyncGenerator<Uint8Array> {
    yield (await read(path)).subarray(start);
  }
  const files: Folder = {
    ...history,
    readEnd: async (path, bytes) =>
      packOf.has(path) ? (await read(path)).subarray(-bytes) : history.readEnd(path, bytes),
    location: (path) => ({
      ...history.location(path),
      ...(packOf.has(path) && { read: (start) => Promise.resolve(chunks(path, start)) }),
    }),
  };
  return { files, paths: [...loose, ...packOf.keys()], packs };
}

/** Replaces the archives with their files, in a history that was copied from a backup. It can be repeated. */
export async function unpack(history: Folder): Promise<void> {
  if ((await history.list(PACKS)).length === 0) return;
  const { files, paths, packs } = await openPacks(history);
  const messages = paths.filter((path) => PACKABLE.test(path));
  await copyFiles(files, history, messages, true);
  await mapInParallel(packs, (pack) => history.location(pack).remove());
  await history.sync?.(PACKS);
}

const padded = (bytes: number): number => Math.ceil(bytes / BLOCK_BYTES) * BLOCK_BYTES;
const octal = (value: number, digits: number): string => value.toString(8).padStart(digits, "0");

/** Returns the sum of a header's bytes, in which its checksum counts as spaces. */
function checksumOf(header: Buffer): string {
  let sum = 0;
  for (let at = 0; at < BLOCK_BYTES; at++) sum += at >= FIELD.checksum && at < FIELD.type ? 0x20 : (header[at] ?? 0);
  return octal(sum, 7);
}

function entryOf(path: string, bytes: Uint8Array): Buffer {
  const entry = Buffer.alloc(BLOCK_BYTES + padded(bytes.length));
  entry.write(posix.basename(path), FIELD.name);
  entry.write(octal(0o600, 7), FIELD.mode);
  entry.write(octal(bytes.length, 11), FIELD.size);
  entry.write(octal(Math.floor(Date.now() / 1000), 11), FIELD.time);
  entry.write(["ustar", "00"].join("\0"), FIELD.magic);
  entry.write(posix.dirname(path), FIELD.folder);
  entry.write(checksumOf(entry), FIELD.checksum);
  entry.set(bytes, BLOCK_BYTES);
  return entry;
}

/** Returns the files in an archive. It skips a damaged header, so that only one file is lost. */
export function entriesIn(archive: Buffer): Map<string, Buffer> {
  const entries = new Map<string, Buffer>();
  for (let at = 0; at + BLOCK_BYTES <= archive.length;) {
    const header = archive.subarray(at, (at += BLOCK_BYTES));
    const text = (field: number): string => header.toString("latin1", field, header.indexOf(0, field));
    const path = `${text(FIELD.folder)}/${text(FIELD.name)}`;
    const size = Number(`0o${text(FIELD.size)}`);
    if (text(FIELD.checksum) !== checksumOf(header) || !PACKABLE.test(path) || Number.isNaN(size)) continue;
    entries.set(path, archive.subarray(at, at + size));
    at += padded(size);
  }
  return entries;
}
