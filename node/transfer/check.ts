/** Computes the final keys of an input, and validates as much as possible before the first write. */
import { compareBytes, joinBytes, startsWith } from "../../common/bytes.ts";
import { CONTENT_TYPE_MAX, KEY_BYTES_MAX } from "../contract/rest-limits.ts";
import { type Input, type InputEntry, inputError, type Locate, NO_BYTES, quote, sizeError } from "./entry.ts";
import { isReserved, reservedWarning } from "./read-keys.ts";
import { duplicateError } from "./tree.ts";

const CONTENT_TYPE = new RegExp(`^[ -~]{1,${CONTENT_TYPE_MAX}}$`);

export interface Target {
  /** Added to every key. It replaces the prefix that an export has recorded. */
  readonly prefix?: Uint8Array | undefined;
  /** Removed from every key first. */
  readonly stripPrefix?: Uint8Array | undefined;
  readonly valueBytesMax: number;
}

export interface Checked {
  /** The entries with their final keys, in key order. */
  readonly entries: readonly InputEntry[];
  readonly locate: Locate;
  /** Whether an entry without a content type removes the stored one. Otherwise the stored one is kept. */
  readonly hasAllContentTypes: boolean;
  readonly warnings: readonly string[];
}

/** @throws ConcordError `CONCORD_INVALID_ARGUMENT` with the line or the file */
export function checkInput(input: Input, { prefix, stripPrefix, valueBytesMax }: Target): Checked {
  const { locate } = input;
  const removed = stripPrefix ?? (prefix === undefined ? undefined : input.prefix) ?? NO_BYTES;
  if (input.kind === "dump" && prefix !== undefined && stripPrefix === undefined) rejectDoubledPrefix(input, prefix);
  const entries: InputEntry[] = [];
  const reserved: Uint8Array[] = [];
  for (const entry of input.entries) {
    const { at, value, contentType } = entry;
    if (!startsWith(entry.key, removed))
      throw inputError(locate(at), `${quote(entry.key)} does not begin with ${quote(removed)}. Rename or remove it`);
    const key = joinBytes(prefix ?? NO_BYTES, entry.key.subarray(removed.length));
    if (key.length === 0) throw inputError(locate(at), "the key is empty. Give it a name");
    if (key.length > KEY_BYTES_MAX)
      throw inputError(locate(at), `the key ${quote(key)} is longer than ${KEY_BYTES_MAX} bytes. Shorten it`);
    if (value.length > valueBytesMax) throw sizeError(locate(at), key, value.length, valueBytesMax);
    if (contentType !== undefined && !CONTENT_TYPE.test(contentType))
      throw inputError(locate(at), `the content type is invalid. Use 1 to ${CONTENT_TYPE_MAX} ASCII characters`);
    if (isReserved(key, prefix ?? input.prefix ?? NO_BYTES)) reserved.push(key);
    else entries.push({ ...entry, key });
  }
  entries.sort((a, b) => compareBytes(a.key, b.key));
  for (const [index, { key, at }] of entries.entries()) {
    const previous = entries[index - 1];
    if (previous !== undefined && compareBytes(previous.key, key) === 0)
      throw duplicateError(key, at, previous.at, locate);
  }
  const warnings = [...(input.warnings ?? []), ...reservedWarning(reserved)];
  return { entries, locate, hasAllContentTypes: input.kind === "export", warnings };
}

/** With --prune, this mistake would move every key from `app/` to `app/app/`. */
function rejectDoubledPrefix({ entries, locate }: Input, prefix: Uint8Array): void {
  const [first] = entries;
  if (first === undefined || prefix.length === 0 || !entries.every(({ key }) => startsWith(key, prefix))) return;
  throw inputError(
    locate(first.at),
    `all keys already begin with ${quote(prefix)}. To keep them as they are, add --strip-prefix ${quote(prefix)}. ` +
      'To add the prefix again, add --strip-prefix ""',
  );
}
