import type { FileIndex } from "../keys/keys.ts";
import { channelIdsOf, idsOf, messageOf, type Row } from "../model/row.ts";
import type { StoredFile } from "./layout.ts";
import { hashOfId, type Summary } from "./summary.ts";

// Builds and queries the `FileIndex` of a key entry. The rows under a file's name never change, so what an
// index says about the files that it names is true at any later time.
//
// It saves a bucket's listing and the reads of summaries for an inactive person. It is used only with Kafka, because a
// journal in the store goes back in time with an undetected restore, and only a listing then shows the newer files.

/** The store keeps every key entry in memory, so an index is limited to about a kilobyte. */
const FILES_MAX = 20;
const IDS_MAX = 256;

const shortened = (hash: number): number => hash & 0xffff;

function decoded(ids: string): number[] {
  const bytes = Buffer.from(ids, "base64");
  return Array.from({ length: bytes.length / 2 }, (_, at) => bytes.readUInt16LE(2 * at));
}

export const isIndexOf = (index: FileIndex | undefined, files: readonly StoredFile[]): index is FileIndex =>
  index?.files.length === files.length && files.every(({ name }, at) => name === index.files[at]);

/** Returns true if it is certain that none of the files has this id, or this key from `channelKey`. */
export const lacks = (index: FileIndex | undefined, files: readonly StoredFile[], id: string): boolean =>
  isIndexOf(index, files) && index.ids !== undefined && !decoded(index.ids).includes(shortened(hashOfId(id)));

/**
 * Returns the `ids` for the files that result from these files and rows, or undefined if they are too many or unknown.
 *
 * @param cached - returns a file's summary if that needs no read
 */
export function idsIn(
  index: FileIndex | undefined,
  files: readonly StoredFile[],
  rows: readonly Row[],
  cached: (file: StoredFile) => Summary | undefined,
): string | undefined {
  if (rows.length > IDS_MAX) return undefined;
  const hashes = new Set(decoded(index?.ids ?? ""));
  for (const file of files) {
    if (index?.ids !== undefined && index.files.includes(file.name)) continue;
    const summary = cached(file);
    if (summary === undefined || summary.size.rows > IDS_MAX) return undefined;
    for (const hash of summary.hashes) hashes.add(shortened(hash));
  }
  for (const row of rows)
    for (const id of [...idsOf(row), ...channelIdsOf(messageOf(row))]) hashes.add(shortened(hashOfId(id)));
  if (hashes.size > IDS_MAX) return undefined;
  const bytes = Buffer.alloc(2 * hashes.size);
  for (const [at, hash] of [...hashes].entries()) bytes.writeUInt16LE(hash, 2 * at);
  return bytes.toString("base64");
}

export const indexOf = (era: number, files: readonly StoredFile[], ids: string | undefined): FileIndex | undefined =>
  files.length > FILES_MAX ? undefined : { era, files: files.map(({ name }) => name), ids };
