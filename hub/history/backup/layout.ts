import { createHash } from "node:crypto";
import { ConcordError } from "../../../common/errors.ts";
import type { BackupLocation, Folder } from "../../../common/objects/location.ts";
import { packed, unpacked } from "../../../common/objects/packing.ts";
import { Measured } from "../../../node/backup/snapshot-file.ts";
import type { Entry } from "../moving/copy.ts";
import { ERASED, REMOVALS, WITHDRAWN } from "../parquet/layout.ts";

// The files of a backup, and the format of its two lists.

/** A snapshot of an embedded store, with its users. A backup of a cluster has none. */
export const SNAPSHOT = "store.zst";
/** The list of the hub's keys that are not in the snapshot: those of a cluster, and a journal that was in Kafka. */
export const KEYS = "keys.jsonl.zst";
/** The list of the other files. Backups of 0.2.0 have none. */
export const MANIFEST = "manifest.jsonl.zst";
export const HISTORY = "history/";

/** A continuous backup has this file, with the id of its history. */
export const CONTINUOUS = "_continuous";
/** The folder of the store's shipper in a continuous backup. */
export const SHIPPED = "store/";
/** Each restore gives the store a new cluster id, and so a new copy of the files, which leaves the old backup intact. */
export const mirrorOf = (clusterId: string): string => `${HISTORY}${clusterId}/`;

/** The result of reading and checking a file. */
export interface CheckedFile {
  readonly path: string;
  /** Absent if the file could not be read. */
  readonly bytes?: number;
  readonly sha256?: string;
  /** Completes the sentence "The file …". Absent if the file is intact. */
  readonly problem?: string | undefined;
}

export type SavedFile = Required<Omit<CheckedFile, "problem">>;

export const MISSING = "is missing";

const PERSON_FILE = /^(?:messages|files)\/person=([^/]+)\//;
const CHUNK_CHARACTERS = 256 * 1024;
const NEWLINE = 0x0a;

/** Returns the id of the person to whom a file of the history belongs. */
export const personIdOf = (path: string): string | undefined => PERSON_FILE.exec(path)?.[1];
export const isErasureMarker = (path: string): boolean => path.endsWith(`/${ERASED}`);
export const isAboutRemoval = (path: string): boolean => isErasureMarker(path) || path.startsWith(REMOVALS);
/** Returns whether a listed file is missing only because an erasure has just removed the records of its history. */
export const isJustErased = ({ path, problem }: CheckedFile): boolean =>
  problem === MISSING && path.startsWith(WITHDRAWN);

/** Writes one line of JSON for each item. The last line is a checksum of the others. */
export async function writeList(folder: Folder, path: string, items: AsyncIterable<object>): Promise<SavedFile> {
  async function* chunks(): AsyncGenerator<Uint8Array> {
    const hash = createHash("sha256");
    let text = "";
    for await (const item of items) {
      const line = `${JSON.stringify(item)}\n`;
      hash.update(line);
      if ((text += line).length < CHUNK_CHARACTERS) continue;
      yield Buffer.from(text);
      text = "";
    }
    yield Buffer.from(`${text}${JSON.stringify(hash.digest("hex"))}\n`);
  }
  const location = folder.location(path);
  const stored = new Measured(packed(location, chunks()));
  await location.write(stored);
  return { path, ...stored.measure() };
}

/** Yields the items of a list. Damage is detected at the end, so the caller must not publish anything before then. */
export async function* readList<Item>(location: BackupLocation): AsyncGenerator<Item> {
  const hash = createHash("sha256");
  let rest = Buffer.alloc(0);
  try {
    for await (const chunk of unpacked(location)) {
      rest = Buffer.concat([rest, chunk]);
      for (let end; (end = rest.indexOf(NEWLINE) + 1) > 0; rest = rest.subarray(end)) {
        const item: unknown = JSON.parse(rest.toString("utf8", 0, end));
        if (typeof item === "string" && item === hash.copy().digest("hex")) return;
        if (typeof item !== "object" || item === null) throw new Error("its checksum does not match");
        hash.update(rest.subarray(0, end));
        yield item as Item;
      }
    }
    throw new Error("it is truncated");
  } catch (cause) {
    if (ConcordError.is(cause)) throw cause;
    const message = `The file "${location.name}" is damaged: ${(cause as Error).message}. Use another backup`;
    throw new ConcordError("CONCORD_FILE_FAILED", message, { cause });
  }
}

export function writeKeys(folder: Folder, entries: AsyncIterable<Entry>): Promise<SavedFile> {
  async function* lines(): AsyncGenerator<object> {
    for await (const { key, value } of entries) yield { key, value: Buffer.from(value).toString("base64") };
  }
  return writeList(folder, KEYS, lines());
}

export async function* readKeys(location: BackupLocation): AsyncGenerator<Entry> {
  for await (const { key, value } of readList<{ key: string; value: string }>(location))
    yield { key, value: Buffer.from(value, "base64") };
}
