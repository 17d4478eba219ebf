/** Counts tenants' usage and detects writes that would exceed their limits. */
import type { AddOperation, KeyRange, Operation, PutOperation } from "../../contract/operations.ts";
import type { Budget, Sliced } from "../budget.ts";
import { plainLength } from "../compressed-value.ts";
import { counterBytes, sumOf } from "../counter.ts";
import { compareBytes, isOpenEnd } from "../key-range.ts";
import type { Store } from "../store.ts";
import { KeyCursor } from "../tables/tree-node.ts";
import {
  type Account,
  type Count,
  historyBytesOfVersion,
  minus,
  NO_USAGE,
  plus,
  type Usage,
  usageOfVersion,
} from "./ledger.ts";
import type { Tenant } from "./objects.ts";
import { merged } from "./permissions.ts";
import { rangeOfTenant } from "./tenants.ts";

/** Reads every version of the tenants' keys, and changes nothing. */
export function* countTenants(store: Store, tenants: readonly Tenant[], budget: Budget): Sliced<Map<Account, Count>> {
  const counted = new Map<Account, Count>();
  for (const tenant of tenants) {
    const account = { tenant: tenant.name, ...rangeOfTenant(tenant) };
    let historyBytes = 0;
    const usage = yield* count(store, account, budget, function* (slot) {
      const head = store.keys.head(slot);
      for (
        let at = store.isLive(slot) ? store.versions.previous(head) : head;
        at !== 0;
        at = store.versions.previous(at)
      ) {
        historyBytes += historyBytesOfVersion(store, at);
        if (budget.spend()) yield;
      }
    });
    counted.set(account, { usage, historyBytes });
  }
  return counted;
}

/**
 * Returns whether the operations together grow a tenant beyond a limit. No key is put twice, or both put and deleted
 * (see `hasDuplicateKey`), so each operation can be measured against the initial state.
 */
export function* overfills(store: Store, operations: readonly Operation[], budget: Budget): Sliced<boolean> {
  const growths = new Map<Account, Usage>();
  for (const operation of operations) {
    if (operation.type !== "add" && (operation.type !== "put" || operation.ignoreValue)) continue;
    const account = store.access.ledger.accountOf(operation.key);
    if (account !== undefined) growths.set(account, plus(growths.get(account) ?? NO_USAGE, growthBy(store, operation)));
    if (budget.spend()) yield;
  }
  let deleted: readonly KeyRange[] | undefined;
  for (const [account, growth] of growths) {
    if (fits(store, account, growth)) continue;
    // Counting deleted keys can be slow, so do it only when it affects the result.
    deleted ??= merged(operations.filter((operation) => operation.type === "delete"));
    let rest = growth;
    for (const range of deleted) rest = minus(rest, yield* count(store, partIn(account, range), budget));
    if (!fits(store, account, rest)) return true;
  }
  return false;
}

export function growthBy(store: Store, operation: PutOperation | AddOperation): Usage {
  const version = store.find(store.committed, operation.key);
  const bytes = operation.key.length + contentAfter(store, version, operation);
  return minus({ keys: 1, bytes }, usageOfVersion(store, version));
}

/** Bytes of the plain value and the content type that replace those of `version`. */
function contentAfter(store: Store, version: number, operation: PutOperation | AddOperation): number {
  if (operation.type === "add") {
    const typeLength = version === 0 ? 0 : store.versions.typeLength(version);
    return counterBytes(sumOf(store, version, operation.delta)).length + typeLength;
  }
  const { value, compressed, contentType = "" } = operation;
  return (compressed ? plainLength(value) : value.length) + contentType.length;
}

/** A write that does not increase usage is always allowed, so a tenant can shrink to meet a lowered limit. */
function fits({ access }: Store, { tenant }: Account, growth: Usage): boolean {
  const { limits } = access.get("tenant", tenant) as Tenant;
  const after = plus(access.usageOf(tenant), growth);
  const holds = (what: keyof Usage): boolean => limits[what] === 0 || growth[what] <= 0 || after[what] <= limits[what];
  return holds("keys") && holds("bytes");
}

function partIn(account: Account, { key, rangeEnd }: KeyRange): KeyRange {
  return {
    key: compareBytes(key, account.key) < 0 ? account.key : key,
    rangeEnd: isOpenEnd(rangeEnd) || compareBytes(account.rangeEnd, rangeEnd) < 0 ? account.rangeEnd : rangeEnd,
  };
}

/** Requires a bounded range and no write in progress. */
function* count(
  store: Store,
  { key, rangeEnd }: KeyRange,
  budget: Budget,
  visit?: (slot: number) => Sliced<void>,
): Sliced<Usage> {
  const cursor = new KeyCursor(store.committed.root, store.keys, key);
  let usage = NO_USAGE;
  for (;;) {
    if (budget.spend()) yield;
    const slot = cursor.next();
    if (slot === 0 || store.keys.compare(slot, rangeEnd) >= 0) return usage;
    usage = plus(usage, usageOfVersion(store, store.keys.head(slot)));
    if (visit !== undefined) yield* visit(slot);
  }
}
