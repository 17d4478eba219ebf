// Completes or undoes a change of LevelDB's file list that a power cut has interrupted. POSIX does not promise the
// order on which LevelDB relies. A wrong choice gives no wrong data, because the checkpoint is verified afterwards.
import { readFile } from "node:fs/promises";
import { join } from "node:path";
import { removeDurably, writeDurably } from "./durable-file.ts";

const MANIFEST = /^MANIFEST-(\d+)$/;
const BLOCK_BYTES = 32_768;
const HEADER_BYTES = 7;
/** The types of the fragments that end a record. */
const FULL = 1;
const LAST = 4;
const LOG_NUMBER = 2;
const DELETED_TABLE = 6;
const NEW_TABLE = 7;
/** The fields that follow each tag of a record: `n` is a varint, and `s` is a string that starts with its length. */
const FIELDS: Readonly<Record<number, string>> = {
  1: "s",
  2: "n",
  3: "n",
  4: "n",
  5: "ns",
  6: "nn",
  7: "nnnss",
  9: "n",
};
const CRC32C = Uint32Array.from({ length: 256 }, (_, byte) => {
  let crc = byte;
  for (let bit = 0; bit < 8; bit += 1) crc = (crc >>> 1) ^ (crc & 1 ? 0x82f6_3b78 : 0);
  return crc;
});

/** One record of a manifest, which changes the list of files. */
interface Edit {
  /** The offset after the record. */
  readonly end: number;
  readonly fields: readonly (readonly [tag: number, ...numbers: number[]])[];
}

/**
 * Points LevelDB at the newest list whose files all exist. LevelDB removes the files of one list without syncing the
 * `CURRENT` file that names the next, and writes a record before the names of its files are durable. It also rejects a
 * manifest whose last record is torn. If no list is complete, nothing changes, and opening or reading reports damage.
 *
 * @param names - the files in the directory
 */
export async function settleManifest(directory: string, names: readonly string[]): Promise<void> {
  if (!names.includes("CURRENT")) return;
  const current = (await readFile(join(directory, "CURRENT"), "latin1")).trimEnd();
  const numberOf = (name: string): number => Number(MANIFEST.exec(name)?.[1]);
  const newestFirst = names
    .filter((name) => numberOf(name) >= numberOf(current))
    .sort((a, b) => numberOf(b) - numberOf(a));
  for (const [position, name] of newestFirst.entries()) {
    const bytes = await readFile(join(directory, name));
    const edits = readEdits(bytes);
    const end = [edits, edits.slice(0, -1)].find((each) => isComplete(each, new Set(names)))?.at(-1)?.end;
    if (end === undefined) continue;
    // The files are replaced, not changed, because `ExistingFiles` has links to them. A newer manifest is replaced
    // even if it is whole, because a killed process may have left it unsynced.
    if (end < bytes.length || name !== current) await writeDurably(join(directory, name), bytes.subarray(0, end));
    if (name !== current) await writeDurably(join(directory, "CURRENT"), Buffer.from(`${name}\n`));
    // An unfinished manifest would look complete once LevelDB has reused the numbers of its files.
    for (const unfinished of newestFirst.slice(0, position)) await removeDurably(join(directory, unfinished));
    return;
  }
}

function isComplete(edits: readonly Edit[], names: ReadonlySet<string>): boolean {
  const tables = new Set<number>();
  let log = -1;
  for (const [tag, first = 0, second = 0] of edits.flatMap(({ fields }) => fields)) {
    if (tag === LOG_NUMBER) log = first;
    else if (tag === DELETED_TABLE) tables.delete(second);
    else if (tag === NEW_TABLE) tables.add(second);
  }
  const has = (number: number, suffix: string): boolean => names.has(`${String(number).padStart(6, "0")}${suffix}`);
  return has(log, ".log") && [...tables].every((number) => has(number, ".ldb"));
}

/** Returns the records before the first defect. LevelDB's doc/log_format.md describes the framing. */
function readEdits(bytes: Buffer): Edit[] {
  const edits: Edit[] = [];
  let fragments: Buffer[] = [];
  for (let at = 0; at + HEADER_BYTES <= bytes.length;) {
    const end = at + HEADER_BYTES + bytes.readUInt16LE(at + 4);
    if (end > bytes.length || maskedCrc(bytes.subarray(at + HEADER_BYTES - 1, end)) !== bytes.readUInt32LE(at)) break;
    fragments.push(bytes.subarray(at + HEADER_BYTES, end));
    if ([FULL, LAST].includes(bytes.readUInt8(at + HEADER_BYTES - 1))) {
      edits.push({ end, fields: readFields(Buffer.concat(fragments)) });
      fragments = [];
    }
    const left = BLOCK_BYTES - (end % BLOCK_BYTES);
    at = left < HEADER_BYTES ? end + left : end;
  }
  return edits;
}

function readFields(record: Uint8Array): Edit["fields"] {
  let at = 0;
  const varint = (): number => {
    let value = 0;
    for (let scale = 1; ; scale *= 128) {
      const byte = record[at++] ?? 0;
      value += (byte & 127) * scale;
      if (byte < 128) return value;
    }
  };
  const fields: [number, ...number[]][] = [];
  while (at < record.length) {
    const field: [number, ...number[]] = [varint()];
    for (const kind of FIELDS[field[0]] ?? "") {
      const value = varint();
      if (kind === "s") at += value;
      else field.push(value);
    }
    fields.push(field);
  }
  return fields;
}

function maskedCrc(bytes: Uint8Array): number {
  const crc = ~bytes.reduce((sum, byte) => (CRC32C[(sum ^ byte) & 255] ?? 0) ^ (sum >>> 8), -1);
  return (((crc >>> 15) | (crc << 17)) + 0xa282_ead8) >>> 0;
}
