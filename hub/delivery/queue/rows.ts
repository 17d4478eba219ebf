import { op } from "../../../node/client/store/operations.ts";
import type { Row } from "../../../node/client/store/row.ts";
import type { KeyValueStore } from "../../../node/client/store/store.ts";
import { type Claim, writeAsOwner } from "../../cluster/ownership.ts";
import { BulkThrottle } from "../../load/bulk-throttle.ts";

/** A transaction with this many operations stays below the store's limit. */
export const TXN_OPERATIONS = 400;
export const PAGE_KEYS = 1000;

const FEW_ROWS = 16;
const LARGE_REQUESTS = new BulkThrottle(1);

/**
 * Returns a promise if a request for this many rows must wait. All partitions save their rows at the same time, and an
 * embedded store would apply them in one step.
 */
export const paceRows = (count: number): Promise<void> | undefined =>
  count > FEW_ROWS ? LARGE_REQUESTS.wait() : undefined;

/** Rows to put, or to delete if there is no value. */
export type Writes = Map<string, string | undefined>;

/** Encodes a number so that keys sort by it. */
export const sortable = (number: number): string => String(number).padStart(16, "0");

/** Saves the writes that are pending now, and removes them from the map unless they have changed meanwhile. */
export async function saveWrites(store: KeyValueStore, claim: Claim, pending: Writes): Promise<void> {
  const all = [...pending];
  // Removals go first, because a task that was replayed can have the key of one that has finished. They have
  // transactions of their own, which a full store accepts.
  for (const writes of [all.filter(([, value]) => value === undefined), all.filter(([, value]) => value !== undefined)])
    while (writes.length > 0) {
      const batch = writes.splice(-TXN_OPERATIONS);
      await paceRows(batch.length);
      const then = batch.map(([key, value]) => (value === undefined ? op.delete({ key }) : op.put(key, value)));
      await writeAsOwner(store, claim, then);
      for (const [key, value] of batch) if (pending.get(key) === value) pending.delete(key);
    }
}

/** Yields the rows that start with a prefix, or those from there up to `to`, page by page. By default it reads keys. */
export async function* pagesBelow(
  store: KeyValueStore,
  prefix: string,
  options: { readonly limit: number; readonly keysOnly?: boolean } = { limit: PAGE_KEYS, keysOnly: true },
  to = `${prefix}\x7f`,
): AsyncGenerator<readonly Row[]> {
  for (let from = prefix; ;) {
    const { rows } = await store.page({ from, to }, options);
    if (rows.length === 0) return;
    yield rows;
    from = `${rows.at(-1)?.key}\0`;
  }
}
