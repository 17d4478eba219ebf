import { rejectJsonPatch } from "../../contract/json-patch.ts";
import type { MergeRequest } from "../../contract/wire/query-types.ts";
import { send, type StoreBackend } from "./backend.ts";
import { type Bytes, bytesOf, isBytes, type Names, checkedInteger } from "./checks.ts";
import { conditionalWrite, type ConditionOptions, hasCondition } from "./conditions.ts";
import { exactJson } from "./exact-json.ts";
import { keyRange, op, type Selection } from "./operations.ts";
import { interrupted, pages } from "./pages.ts";
import { WRITE_OPTIONS, type WriteOptions, writeOptions } from "./settings.ts";
import { type WhereOption, whereOfMany, whereText } from "./where.ts";

export interface MergeOptions extends WriteOptions, WhereOption {
  /** A new TTL, counted from the write. If omitted, the key keeps its TTL. */
  readonly ttlMs?: number | undefined;
}

export interface Deleted {
  readonly revision: number;
  /** The number of deleted keys. With a `where`, it omits the keys of a page whose response was lost. */
  readonly deleted: number;
  /** Set with a `where`: the number of keys that it could not evaluate. They are not deleted. */
  readonly unread?: number;
}

export const MERGE_OPTIONS: Names<MergeOptions> = { where: true, ttlMs: true, ...WRITE_OPTIONS };

export function mergeOf(key: Bytes, patch: object | string, { where, ttlMs }: MergeOptions): MergeRequest {
  const bytes = bytesOf(typeof patch === "string" || isBytes(patch) ? patch : exactJson("patch", patch));
  // Older members would replace the document with the operations of a JSON Patch.
  rejectJsonPatch(bytes);
  return {
    type: "merge",
    key: bytesOf(key),
    where: whereText(where),
    patch: bytes,
    ttlMs: ttlMs === undefined ? 0 : checkedInteger("ttlMs", ttlMs, 1),
  };
}

export async function deleteRows(
  backend: StoreBackend,
  selection: Selection,
  options: WriteOptions & WhereOption & ConditionOptions,
): Promise<Deleted> {
  if (hasCondition(options)) {
    const { revision, reply } = await conditionalWrite(backend, op.delete(selection), options);
    return { revision, deleted: reply?.type === "delete" ? reply.deleted : 0 };
  }
  if ("where" in options) return deleteWhere(backend, selection, options);
  const { revision, reply } = await send(backend, "delete", op.delete(selection), writeOptions(options));
  return { revision, deleted: reply.deleted };
}

async function deleteWhere(
  backend: StoreBackend,
  selection: Selection,
  options: WriteOptions & WhereOption,
): Promise<Deleted> {
  const request = { type: "deleteWhere", ...keyRange(selection), where: whereOfMany(options) } as const;
  const settings = writeOptions(options);
  const responses = pages((cursor) => send(backend, "deleteWhere", { ...request, cursor }, settings));
  const total = { revision: 0, deleted: 0, unread: 0 };
  let changed: number | undefined;
  try {
    for await (const { revision, reply } of responses) {
      total.revision = revision;
      total.deleted += reply.deleted;
      total.unread += reply.unread;
      changed = total.deleted;
    }
  } catch (error) {
    throw interrupted(error, changed, "Repeat the delete to finish it");
  }
  return total;
}
