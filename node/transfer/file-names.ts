import { textOf } from "../../common/text/utf8.ts";
import { createHash } from "node:crypto";

const SLASH = 0x2f;
/** Longer and deeper keys become one file, so that every path stays below the 1024 bytes that macOS allows. */
const NESTED_BYTES_MAX = 400;
const NESTED_LEVELS_MAX = 16;
const NAME_BYTES_MAX = 200;
const STEM_MAX = 40;
/** A name that is not hidden, and that Linux, macOS, Windows and git all keep as it is. */
const PORTABLE = /^(?![. ]|(?:con|prn|aux|nul|com\d|lpt\d)(?:\.|$))[\p{L}\p{N}_@%+=,.() -]+(?<![. ])$/iu;

/**
 * Returns a relative path for each key. It is the key itself where that is safe on every file system. Otherwise the
 * offending part is replaced by its harmless characters, a tilde and a hash.
 */
export function pathsOf(keys: readonly Uint8Array[]): string[] {
  /** The exact name that holds each path, which is looked up without regard to case. */
  const namesByPath = new Map<string, string>();
  const nameOf = (parent: string, part: Uint8Array, suffix: "/" | ""): string => {
    const text = part.length > NAME_BYTES_MAX ? undefined : textOf(part);
    if (text !== undefined && PORTABLE.test(text) && text === text.normalize("NFC")) {
      const path = parent + text.normalize("NFKC").toLowerCase().toUpperCase();
      if (!namesByPath.has(path)) namesByPath.set(path, text + suffix);
      if (namesByPath.get(path) === text + suffix) return text + suffix;
    }
    const stem = String.fromCharCode(...part.subarray(0, STEM_MAX)).replace(/[^\w-]/g, "_");
    return `${stem}~${createHash("sha256").update(part).update(suffix).digest("hex").slice(0, 16)}${suffix}`;
  };
  // Directories choose first, so that a key "a" beside "a/b" renames one file and not a whole directory.
  const files = keys.map((key) => {
    const parts = partsOf(key);
    const name = parts.pop() ?? key;
    return { directory: parts.reduce((parent, part) => parent + nameOf(parent, part, "/"), ""), name };
  });
  return files.map(({ directory, name }) => directory + nameOf(directory, name, ""));
}

function partsOf(key: Uint8Array): Uint8Array[] {
  if (key.length > NESTED_BYTES_MAX) return [key];
  const parts: Uint8Array[] = [];
  let start = 0;
  for (let end = key.indexOf(SLASH); end >= 0; end = key.indexOf(SLASH, start)) {
    parts.push(key.subarray(start, end));
    start = end + 1;
  }
  return parts.length < NESTED_LEVELS_MAX ? [...parts, key.subarray(start)] : [key];
}
