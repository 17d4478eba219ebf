import { readdirSync, readFileSync, statSync, writeFileSync } from "node:fs";
import { basename, join } from "node:path";
import { crc32 } from "node:zlib";

// Helpers that tamper with the files of a stopped member.

/** Returns the sorted paths of all files under a directory whose names match. */
export function filesWith(directory: string, name: RegExp): string[] {
  return readdirSync(directory, { recursive: true, encoding: "utf8" })
    .map((each) => join(directory, each))
    .filter((path) => statSync(path).isFile() && name.test(basename(path)))
    .sort();
}

/** Inverts 16 bytes in the middle of a file's written part. Returns false if the file holds only zeros. */
export function flipBytes(path: string): boolean {
  const bytes = readFileSync(path);
  let written = bytes.length;
  while (written > 0 && bytes[written - 1] === 0) written -= 1;
  for (let at = written >> 1; at < Math.min(written, (written >> 1) + 16); at += 1) bytes[at] = (bytes[at] ?? 0) ^ 0xff;
  writeFileSync(path, bytes);
  return written > 0;
}

/** Rewrites a checkpoint's witness file as a newer format version would: with extra fields and a valid checksum. */
export function asNewer(witness: Uint8Array): Uint8Array {
  const body = Buffer.concat([witness.subarray(0, -4), Buffer.from("new")]);
  body[0] = (body[0] ?? 0) + 1;
  const crc = Buffer.alloc(4);
  crc.writeUInt32LE(crc32(body));
  return Buffer.concat([body, crc]);
}
