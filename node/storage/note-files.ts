import { join } from "node:path";
import { ConcordError } from "../../common/errors.ts";
import { crc32 } from "../codec/crc.ts";
import type { Disk } from "./disk.ts";

/** A note that is being written. */
export const NOTE_DRAFT = "note.tmp";
/** Stands in for a former ID that cannot be read. Real IDs have 63 bits. */
export const UNKNOWN_ID = "ffffffffffffffff";
/** Releases up to 0.7.0 wrote this note as a plain line. */
const FORMER_ID = "former-id";

const lineOf = (text: string): string => `${text} ${crc32(Buffer.from(text)).toString(16).padStart(8, "0")}\n`;

/**
 * The small files of a data directory that each hold one line of text. A file has its line twice, each time with a
 * checksum, so that it survives a flipped bit. A plain line without spaces, such as one written by hand, is valid too.
 */
export class NoteFiles {
  readonly #disk: Disk;
  readonly #directory: string;

  constructor(disk: Disk, dataDir: string) {
    this.#disk = disk;
    this.#directory = dataDir;
  }

  /**
   * Returns an empty string for a note that was never written.
   *
   * @throws ConcordError `CONCORD_STORAGE_DAMAGED`
   */
  read(note: string): string {
    const path = join(this.#directory, note);
    if (!this.#disk.exists(path)) return "";
    const bytes = Buffer.from(this.#disk.readFile(path));
    for (const copy of [bytes.subarray(0, bytes.length / 2), bytes.subarray(bytes.length / 2)].map(String)) {
      const text = copy.slice(0, copy.lastIndexOf(" "));
      if (copy === lineOf(text)) return text;
    }
    const plain = bytes.toString().trim();
    // A flipped bit can corrupt an ID or an empty note, but the length still shows which of the two it was.
    if (note === FORMER_ID) return plain.length <= 1 ? "" : /^[\da-f]{16}$/.test(plain) ? plain : UNKNOWN_ID;
    if (/^[^\s\0]*$/.test(plain)) return plain;
    const message = `The file "${path}" is damaged. Replace this member with one that has an empty data directory`;
    throw new ConcordError("CONCORD_STORAGE_DAMAGED", message, { details: { path } });
  }

  /** The note is durable when this returns. A power cut before that leaves the old text or the new one. */
  write(note: string, text: string): void {
    const draft = join(this.#directory, NOTE_DRAFT);
    this.#disk.writeFileDurably(draft, Buffer.from(lineOf(text).repeat(2)));
    this.#disk.renameDurably(draft, join(this.#directory, note));
  }
}
