import { folderCursorBytes, folderCursorText } from "../../contract/folder-cursor.ts";
import type { FolderEntry as WireEntry, FolderSize } from "../../contract/wire/query-types.ts";
import { send, type StoreBackend } from "./backend.ts";
import { type Bytes, bytesOf, type Names, optionsOf, textOf } from "./checks.ts";
import { freshnessOf, type Page } from "./reads.ts";
import { keyText, Row } from "./row.ts";
import { READ_MODE, type ReadMode, readOptions } from "./settings.ts";

export interface FolderOptions extends ReadMode {
  /** The bytes that end the name of a subfolder: 1 to 16. @default "/" */
  readonly separator?: Bytes | undefined;
  /** Skips entries whose name (the part after the prefix) sorts before this. */
  readonly startAt?: Bytes | undefined;
  /** Continues after the page that returned this cursor. It takes precedence over `startAt`. */
  readonly cursor?: string | undefined;
  /** Maximum number of entries, at most 1000. @default 200 */
  readonly limit?: number | undefined;
}

export interface SubFolder extends FolderSize {
  readonly type: "folder";
  /** The full prefix, which ends with the separator. If it is not UTF-8, use `prefixBytes`. */
  readonly prefix: string;
  readonly prefixBytes: Uint8Array;
}

/** A subfolder or a key. A key's row has an empty `value`; `valueBytes` is the value's length. */
export type FolderEntry = SubFolder | { readonly type: "key"; readonly row: Row };

/** A page of a folder. `keys` and `bytes` are totals for the entire folder. */
export interface Folder extends FolderSize, Pick<Page, "revision" | "consistency" | "term" | "stalenessMs"> {
  /** Sorted by the bytes of their keys and prefixes. */
  readonly entries: readonly FolderEntry[];
  /** Present if more entries follow. */
  readonly cursor?: string;
}

const FOLDER_OPTIONS: Names<FolderOptions> = {
  separator: true,
  startAt: true,
  cursor: true,
  limit: true,
  ...READ_MODE,
};

export async function folder(backend: StoreBackend, prefix: Bytes, options: FolderOptions): Promise<Folder> {
  const given = optionsOf("folder", options, FOLDER_OPTIONS);
  const after = given.cursor ?? undefined;
  const request = {
    type: "folder",
    prefix: bytesOf(prefix, "prefix"),
    separator: bytesOf(given.separator ?? "/", "separator"),
    startAt: bytesOf(given.startAt ?? "", "startAt"),
    cursor: folderCursorBytes(after === undefined ? undefined : textOf("cursor", after)),
    limit: given.limit ?? 0,
  } as const;
  const response = await send(backend, "folder", request, readOptions(given));
  const { entries, keys, bytes, cursor } = response.reply;
  return {
    entries: entries.map(entryOf),
    keys,
    bytes,
    revision: response.revision,
    ...freshnessOf(response, given),
    ...(cursor && { cursor: folderCursorText(cursor) }),
  };
}

function entryOf(entry: WireEntry): FolderEntry {
  if (entry.type === "key") return { type: "key", row: new Row(entry.row) };
  return { ...entry, prefix: keyText(entry.prefix), prefixBytes: new Uint8Array(entry.prefix) };
}
