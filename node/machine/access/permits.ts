import type { KeyRange } from "../../contract/operations.ts";
import type { Command, RefusedReason } from "../commands.ts";
import { EMPTY } from "../key-range.ts";
import type { EntryContext } from "../machine-types.ts";
import type { Store } from "../store.ts";
import { type Access, accessesOf } from "./accesses.ts";
import { mayChange } from "./delegation.ts";
import type { Verb } from "./objects.ts";
import { ALL_KEYS, hullOf, type Rights } from "./rights.ts";

/**
 * Only the API servers check token expiry. The log's wall time never goes back, so one leader with a clock a year ahead
 * would otherwise expire every token for a year.
 */
export const BEFORE_ANY_EXPIRY = 0;

/** The single authorization check. API servers call it to reject early, and `apply` calls it again. */
export function permits(store: Store, rights: Rights, access: Access): boolean {
  switch (access.type) {
    case "read":
    case "write":
    case "delete":
      return rights.covers(access.type, access.range);
    case "browse":
      return rights.within("read", access.range).length > 0;
    case "leaseKeys": {
      if (rights.covers(access.verb, ALL_KEYS)) return true;
      const ids = access.id === "all" ? store.leases.withKeys() : [access.id];
      return ids.every((id) => coversLease(store, rights, access.verb, id));
    }
    case "lease":
    case "status":
      return true;
    case "root":
      return rights.isRoot;
    default:
      return rights.has(access.type);
  }
}

/** Returns why an entry is denied, if it is. Entries without an actor are denied, so a missed check fails closed. */
export function denial(store: Store, command: Command, { actor }: EntryContext): RefusedReason | undefined {
  if (store.access.mode !== "on") return undefined;
  const rights = actor === undefined ? undefined : store.access.rightsOf(actor, BEFORE_ANY_EXPIRY);
  if (actor === undefined || rights === undefined) return "unauthenticated";
  if (!accessesOf(command).every((access) => permits(store, rights, access))) return "permissionDenied";
  if (command.type !== "access" || command.epoch !== store.access.epoch) return undefined;
  return mayChange(store.access, actor, rights, command) ? undefined : "beyondOwnRights";
}

/**
 * Checking all of a lease's keys on every attach would take quadratic time, so the lease caches ranges that contain its
 * keys. The cache describes keys, not permissions, so a member without it reaches the same decision. The ranges are as
 * narrow as possible, so that they also serve other users of the lease.
 */
function coversLease({ leases, keys }: Store, rights: Rights, verb: Verb, id: bigint): boolean {
  const bounds = leases.boundsOf(id);
  const helps = bounds?.ranges.every((range) => rights.covers(verb, range)) === true;
  if (helps && bounds.attachedSince.size === 0) return true;
  const hulls = new Map<KeyRange, KeyRange>();
  const include = (range: KeyRange): boolean => {
    const allowed = rights.rangeAround(verb, range.key);
    if (allowed !== undefined) hulls.set(allowed, hullOf(hulls.get(allowed) ?? range, range));
    return allowed !== undefined;
  };
  if (helps) bounds.ranges.forEach(include);
  for (const slot of helps ? bounds.attachedSince : leases.keysOf(id))
    if (!include({ key: keys.read(slot), rangeEnd: EMPTY })) return false;
  leases.bound(id, [...hulls.values()]);
  return true;
}
