/** Detects a prefix that was meant as a folder but lacks its slash. Prefixes are plain text, so none is corrected. */
import { compareBytes, joinBytes, startsWith } from "../../common/bytes.ts";
import { usageError } from "../../common/errors.ts";
import { endsInsideName } from "../contract/text.ts";
import { type Input, quote, warningFor } from "./entry.ts";
import type { Step } from "./steps.ts";

const SLASH = 0x2f;

export interface Prefixes {
  /** The text of `--prefix`. */
  readonly prefix: string;
  /** The prefix that it replaces: that of `--strip-prefix` or of an export. */
  readonly replaced: Uint8Array | undefined;
}

/** Returns a warning if the prefix is joined to the keys without a slash, or with two. */
export function joinWarning({ entries }: Input, { prefix, replaced }: Prefixes): string[] {
  const name = `--prefix ${quote(prefix)}`;
  if (replaced === undefined || !isPartialName(replaced))
    return endsInsideName(prefix) ? [`${name} is joined to the keys as it is. Did you mean to end it with /?`] : [];
  return prefix.endsWith("/") && entries.some(({ key }) => key[replaced.length] === SLASH)
    ? [`${name} replaces ${quote(replaced)}, so keys get two slashes. Did you mean to omit its last /?`]
    : [];
}

/**
 * Checks the deletes of a prune. The prefix `config/web` also selects `config/webhooks/`.
 *
 * @param imported - the final keys of the input
 * @returns a warning for such deletes if the input was selected with a prefix of the same kind
 * @throws ConcordError `CONCORD_USAGE` if the deletes show that the slash was forgotten
 */
export function checkPrune(
  { prefix, replaced }: Prefixes,
  imported: readonly { readonly key: Uint8Array }[],
  steps: readonly Step[],
): string[] {
  const bytes = new TextEncoder().encode(prefix);
  const folder = joinBytes(bytes, Uint8Array.of(SLASH));
  const lostItsSlash = replaced !== undefined && compareBytes(replaced, folder) === 0;
  if (!endsInsideName(prefix) && !lostItsSlash) return [];
  const deleted = steps.filter(({ action }) => action === "delete").map(({ key }) => key);
  const folderOf = (key: Uint8Array): string => key.subarray(0, key.indexOf(SLASH, bytes.length) + 1).join();
  const known = new Set(imported.map(({ key }) => folderOf(key)));
  const isFolderOnly = imported.every(({ key }) => startsWith(key, folder));
  const foreign = deleted.filter(
    (key) => !known.has(folderOf(key)) && (isFolderOnly || key.includes(SLASH, bytes.length)),
  );
  if (replaced !== undefined && isPartialName(replaced))
    return warningFor(
      foreign.filter((key) => !startsWith(key, folder)),
      (keys) =>
        `--prefix ${quote(prefix)} has no final slash, so --prune also deletes ${keys} outside ${quote(folder)}`,
    );
  const [harmed] = replaced?.at(-1) === SLASH ? deleted : foreign;
  if (harmed === undefined) return [];
  throw usageError(
    `--prefix ${quote(prefix)} has no final slash, so --prune would delete ${quote(harmed)}. ` +
      `Use --prefix ${quote(folder)}, or import without --prune and delete keys with concord del`,
  );
}

function isPartialName(prefix: Uint8Array): boolean {
  return prefix.length > 0 && prefix.at(-1) !== SLASH;
}
