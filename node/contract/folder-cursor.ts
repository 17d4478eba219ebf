import { ConcordError } from "./errors.ts";

// The cursor of a folder as text: the key or prefix of the last entry, in hex. It has no revision, as every page shows the newest.

export function folderCursorText(cursor: Uint8Array): string {
  return Array.from(cursor, (byte) => byte.toString(16).padStart(2, "0")).join("");
}

/** Empty for none. @throws ConcordError `CONCORD_INVALID_ARGUMENT` */
export function folderCursorBytes(text: string | undefined): Uint8Array {
  if (text !== undefined && (text.length % 2 !== 0 || !/^[0-9a-f]+$/.test(text)))
    throw new ConcordError("CONCORD_INVALID_ARGUMENT", "The cursor is not that of a folder's page");
  return Uint8Array.from(text?.match(/../g) ?? [], (digits) => Number.parseInt(digits, 16));
}
