import type { Folder, FolderEntry, ReadMode } from "../../client/store/index.ts";
import type { FolderPage } from "../../contract/rest-query.ts";
import { LIST_LIMIT_MAX } from "../../contract/rest-limits.ts";
import { asText } from "../../contract/rest-row.ts";
import { type ClientOptions, type CommandIo, optionalNumber, withStore } from "../context.ts";
import { print, rowJson, formatBytes, table } from "../output.ts";

type Entry = FolderPage["entries"][number];

export interface FolderFlags extends ClientOptions, Required<Pick<ReadMode, "consistency">> {
  readonly separator: string;
  readonly limit?: string;
}

/** Implements `concord list --separator`. */
export async function listFolder(prefix: string | Uint8Array, options: FolderFlags, io: CommandIo): Promise<void> {
  const { separator, consistency } = options;
  const entriesMax = optionalNumber("--limit", options.limit, 1) ?? Infinity;
  const entries: Entry[] = [];
  const { keys, bytes, revision, cursor } = await withStore(options, async (store) => {
    let page: Folder | undefined;
    do {
      const limit = Math.min(LIST_LIMIT_MAX, entriesMax - entries.length);
      page = await store.folder(prefix, { separator, consistency, limit, cursor: page?.cursor });
      entries.push(...page.entries.map(entryJson));
    } while (page.cursor !== undefined && entries.length < entriesMax);
    return page;
  });
  print(io, options.output, { entries, keys, bytes, revision, ...(cursor !== undefined && { more: true }) }, () =>
    table([["KEYS", "BYTES", "NAME"], ...entries.map(cellsOf)]),
  );
}

function entryJson(entry: FolderEntry): Entry {
  if (entry.type === "folder")
    return { type: "folder", ...asText("prefix", entry.prefixBytes), keys: entry.keys, bytes: entry.bytes };
  const { valueBytes } = entry.row;
  return { type: "key", ...rowJson(entry.row, true), ...(valueBytes === 0 ? {} : { valueBytes }) };
}

function cellsOf(entry: Entry): string[] {
  if (entry.type === "key") return ["-", String(entry.valueBytes ?? 0), formatBytes(entry, "key")];
  const { prefix: key, prefixText: keyText } = entry;
  return [
    String(entry.keys),
    String(entry.bytes),
    formatBytes(keyText === undefined ? { key } : { key, keyText }, "key"),
  ];
}
