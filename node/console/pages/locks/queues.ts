/** Requests for locks and leases. */
import { fromBase64, toBase64 } from "../../../../common/base64.ts";
import type { Row } from "../../../client/store/row.ts";
import { ConcordError } from "../../../../common/errors.ts";
import type { ChangeOrigins, Contender, LeasePage, QueuePage } from "../../../contract/rest-inspection.ts";
import { call } from "../../../../common/console/requests/api.ts";
import { LOCAL } from "../../../../common/console/requests/load.ts";
import { store } from "../../cluster/session.ts";
import type { Parameters } from "../../../../common/console/text/address.ts";
import { compareBytes, joinBytes, NO_BYTES } from "../../../../common/console/text/bytes.ts";
import { isKnownByValue } from "./reasons.ts";

export const POLL_MS = 2000;
const PAGE_ROWS = 50;
/** Each readable prefix takes a separate request, so a page covers at most this many. */
const PAGE_PREFIXES = 10;
const AHEAD_MAX = 20;
const SLASH = 0x2f;

export type Queue = QueuePage["items"][number];
export type LeaseDetails = LeasePage["items"][number];

/** The start of a page of queues: the index of a readable prefix, and a cursor within it. */
export interface Position {
  readonly part: number;
  readonly cursor: string;
}

export const bytesOf = (base64: string): Uint8Array => fromBase64(base64) ?? NO_BYTES;

/** Returns the prefix of a queue's keys. */
export const keysOf = (name: Uint8Array): Uint8Array => joinBytes(name, Uint8Array.of(SLASH));

const get = <T>(path: string, query: Parameters, signal: AbortSignal): Promise<T> =>
  call("GET", `api/v1/${path}`, { query: { ...query, ...LOCAL }, signal });

/** Loads the values only if they are requested, or if a candidate has no other name. */
async function loadPage(query: Parameters, withValues: boolean, signal: AbortSignal): Promise<QueuePage> {
  const page = await get<QueuePage>("queues", { ...query, keysOnly: String(!withValues) }, signal);
  const needsValues = !withValues && page.items.some(({ contenders }) => contenders.some(isKnownByValue));
  return needsValues ? loadPage(query, true, signal) : page;
}

export async function loadQueues(
  prefixes: readonly Uint8Array[],
  from: Position,
  signal: AbortSignal,
): Promise<{ queues: Queue[]; next: Position | undefined }> {
  const queues: Queue[] = [];
  for (let { part, cursor } = from; part < prefixes.length; [part, cursor] = [part + 1, ""]) {
    const space = PAGE_ROWS - queues.length;
    if (space === 0 || part === from.part + PAGE_PREFIXES) return { queues, next: { part, cursor } };
    const page = await loadPage({ prefix: prefixes[part], cursor, limit: String(space) }, false, signal);
    queues.push(...page.items);
    if (page.cursor !== undefined) return { queues, next: { part, cursor: page.cursor } };
  }
  return { queues, next: undefined };
}

/** Returns null if the lock is free. */
export async function loadQueue(name: Uint8Array, withValues: boolean, signal: AbortSignal): Promise<Queue | null> {
  const { items } = await loadPage({ prefix: keysOf(name), limit: "1" }, withValues, signal);
  return items.find((queue) => compareBytes(bytesOf(queue.name), name) === 0) ?? null;
}

export const loadLeases = (cursor: string, signal: AbortSignal): Promise<LeasePage> =>
  get("lease-details", { cursor, limit: String(PAGE_ROWS) }, signal);

/** Returns null if the lease does not exist. */
export async function loadLease(id: string, signal: AbortSignal): Promise<LeaseDetails | null> {
  return (await get<LeasePage>("lease-details", { id }, signal)).items[0] ?? null;
}

/**
 * Returns the time at which the holder acquired the lock. The only write at that moment is the deletion of its last
 * predecessor's key, so this searches the history. Returns undefined if the history no longer has it.
 */
export async function loadHeldSince(
  name: Uint8Array,
  { fencingToken: joinedAt, joined }: Contender,
  signal: AbortSignal,
): Promise<number | undefined> {
  const prefix = keysOf(name);
  const options = { ...LOCAL, valueBytesMax: 0, limit: AHEAD_MAX, signal };
  const endOf = async ({ keyBytes }: Row): Promise<{ key: string; revision: number } | undefined> => {
    const { changes, more } = await store().history(keyBytes, { ...options, fromRevision: joinedAt });
    const at = changes.findLastIndex(({ type }) => type === "delete");
    // The same key may have joined again since.
    const isFirstEnd = !more || (changes[at + 1]?.value?.createRevision ?? Infinity) < joinedAt;
    const end = isFirstEnd ? changes[at] : undefined;
    return end && { key: toBase64(keyBytes), revision: end.revision };
  };
  try {
    const { rows, more } = await store().page({ prefix }, { ...options, revision: joinedAt });
    if (more) return undefined;
    const ahead = rows.filter(
      (row) => row.createRevision < joinedAt && row.lease !== undefined && !row.keyBytes.includes(SLASH, prefix.length),
    );
    if (ahead.length === 0) return joined.timeMs;
    const ends = (await Promise.all(ahead.map(endOf))).filter((end) => end !== undefined);
    if (ends.length < ahead.length) return undefined;
    const body = { changes: ends.sort((a, b) => b.revision - a.revision).slice(0, 1) };
    return (await call<ChangeOrigins>("POST", "api/v1/changes/lookup", { body, signal })).items[0]?.timeMs;
  } catch (error) {
    if (ConcordError.is(error) && error.code === "CONCORD_COMPACTED") return undefined;
    throw error;
  }
}
