/** The flags that say which rows a command is about: `--prefix`, `--to` and `--where`. */
import { Option } from "commander";
import type { Selection } from "../client/store/operations.ts";
import type { Path } from "../client/store/where.ts";
import { ConcordError } from "../contract/errors.ts";
import { parseJson } from "../text/json-text.ts";
import type { CommandIo } from "./context.ts";

export interface RowFlags {
  readonly prefix?: boolean;
  readonly to?: string;
  /** As it was typed: parsing and printing it again would round big numbers and drop repeated members. */
  readonly where?: string;
}

export function toOption(): Option {
  return new Option("--to <key>", "take the range from the first argument up to this key, which is not included");
}

export function whereOption(description: string): Option {
  return new Option("--where <json>", description).argParser((text, earlier: string | undefined) => {
    // With other flags the last one wins. Here that would select more rows than were meant.
    if (earlier !== undefined)
      throw new ConcordError("CONCORD_USAGE", '--where is given twice; join the two with {"and": [..., ...]}');
    parseJson(text, "--where", "CONCORD_USAGE");
    return text;
  });
}

/**
 * @param meaning - what the argument is when no flag says otherwise
 * @throws ConcordError `CONCORD_USAGE`
 */
export function selectionOf(argument: string, meaning: "key" | "prefix", { prefix, to }: RowFlags): Selection {
  if (to === undefined) return prefix === true || meaning === "prefix" ? { prefix: argument } : { key: argument };
  if (prefix === true) throw new ConcordError("CONCORD_USAGE", "--prefix and --to exclude each other");
  if (Buffer.compare(Buffer.from(argument), Buffer.from(to)) >= 0)
    throw new ConcordError("CONCORD_USAGE", `--to is "${to}", expected a key that comes after "${argument}"`);
  return { from: argument === "" ? "\0" : argument, to };
}

export function isPath(text: string): text is Path {
  return text === "" || text.startsWith("/");
}

/** @returns the field for the JSON output, which a command without `--where` does not have */
export function reportUnread(io: CommandIo, { where }: RowFlags, unread: number): { readonly unread?: number } {
  if (unread > 0)
    io.stderr(
      `Warning: ${unread === 1 ? "1 row was" : `${unread} rows were`} left out as unread: ` +
        "a value or a string is too large for the filter or the sort\n",
    );
  return where === undefined && unread === 0 ? {} : { unread };
}
