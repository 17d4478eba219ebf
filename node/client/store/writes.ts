import type { MergeRequest } from "../../contract/wire/query-types.ts";
import type { SessionRequest } from "../../contract/wire/types.ts";
import { send, type StoreBackend } from "./backend.ts";
import { type Bytes, bytesOf, isBytes, type Names, optionsOf, checkedInteger, rejectUnset } from "./checks.ts";
import { CONDITION_OPTIONS, conditionalWrite, type ConditionOptions, hasCondition } from "./conditions.ts";
import { exactJson } from "./exact-json.ts";
import { changedSelection, keyRange, op, PUT_OPTIONS, putOf, type PutOptions, type Selection } from "./operations.ts";
import { interrupted, pages } from "./pages.ts";
import { WRITE_OPTIONS, type WriteOptions, writeOptions } from "./settings.ts";
import { type PartialOption, type WhereOption, whereOfMany, whereText } from "./where.ts";

export interface MergeOptions extends WriteOptions, WhereOption {
  /** A new TTL, counted from the write. If omitted, the key keeps its TTL. */
  readonly ttlMs?: number | undefined;
}

export interface Deleted {
  readonly revision: number;
  /** The number of deleted keys. With a `where`, it omits the keys of a page whose response was lost. */
  readonly deleted: number;
  /** Set with a `where`: the number of keys that `partial` has skipped. They are not deleted. */
  readonly unread?: number;
}

export const MERGE_OPTIONS: Names<MergeOptions> = { where: true, ttlMs: true, ...WRITE_OPTIONS };
export const KEY_WRITE_OPTIONS = { ...WRITE_OPTIONS, where: true, ...CONDITION_OPTIONS } as const;
export const DELETE_OPTIONS = { ...KEY_WRITE_OPTIONS, partial: true } as const;
export const PUT_CALL_OPTIONS = { ...PUT_OPTIONS, ...KEY_WRITE_OPTIONS };

export async function putRow(
  backend: StoreBackend,
  key: Bytes,
  value: Bytes,
  options: WriteOptions & PutOptions & WhereOption & ConditionOptions,
): Promise<{ readonly revision: number }> {
  const given = optionsOf("put", options, PUT_CALL_OPTIONS);
  const put = putOf(key, value, given);
  if (hasCondition(given)) return { revision: (await conditionalWrite(backend, put, given)).revision };
  const where = whereText(given.where);
  const request: SessionRequest = where === "" ? put : { type: "putWhere", put, where };
  const { revision } = await send(backend, "put", request, writeOptions(given));
  return { revision };
}

export function mergeOf(key: Bytes, patch: object | string, options: MergeOptions): MergeRequest {
  rejectUnset(options, "where", "a filter");
  const { where, ttlMs } = options;
  const bytes = bytesOf(typeof patch === "string" || isBytes(patch) ? patch : exactJson("patch", patch));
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
  options: WriteOptions & WhereOption & PartialOption & ConditionOptions,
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
  options: WriteOptions & WhereOption & PartialOption,
): Promise<Deleted> {
  const request = {
    type: "deleteWhere",
    ...keyRange(changedSelection(selection)),
    where: whereOfMany(options),
  } as const;
  const settings = { ...writeOptions(options), partial: options.partial };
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
