import { readFileSync } from "node:fs";
import { ConcordError } from "../common/errors.ts";
import { decodeText } from "../common/text/file-text.ts";

/**
 * Reads a text file that a setting names.
 *
 * @param subject - describes the file at the start of an error message
 */
export function readText(subject: string, path: string): string {
  let bytes: Uint8Array;
  try {
    bytes = readFileSync(path);
  } catch (cause) {
    const message = `${subject} cannot be read (${(cause as NodeJS.ErrnoException).code}). Check its path`;
    throw new ConcordError("CONCORD_CONFIGURATION_INVALID", message, { cause });
  }
  return decodeText(bytes, subject, "CONCORD_CONFIGURATION_INVALID");
}

/** Returns a file's text without the byte order mark and the line end that editors add. */
export function readSecret(setting: string, path: string): string {
  const subject = `The file "${path}" for ${setting}`;
  const secret = readText(subject, path).trimEnd();
  if (secret === "")
    throw new ConcordError("CONCORD_CONFIGURATION_INVALID", `${subject} is empty. Save the value in it`);
  return secret;
}
