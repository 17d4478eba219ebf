import type { KeyRange } from "../../contract/operations.ts";
import type { Command, RejectionReason } from "../commands.ts";
import { EMPTY } from "../key-range.ts";
import type { EntryContext } from "../machine-types.ts";
import type { Store } from "../store.ts";
import { type Access, accessesOf } from "./accesses.ts";
import { mayChange } from "./delegation.ts";
import type { Verb } from "./objects.ts";
import { ALL_KEYS, hullOf, type Permissions } from "./permissions.ts";

/**
 * Only the API servers check token expiry. The log's wall time never goes back, so one leader with a clock a year ahead
 * would otherwise expire every token for a year.
 */
export const BEFORE_ANY_EXPIRY = 0;

/** The single authorization check. API servers call it to reject early, and `apply` calls it again. */
export function permits(store: Store, permissions: Permissions, access: Access): boolean {
  switch (access.type) {
    case "read":
    case "write":
    case "delete":
      return permissions.covers(access.type, access.range);
    case "browse":
      return permissions.within("read", access.range).length > 0;
    case "leaseKeys": {
      if (permissions.covers(access.verb, ALL_KEYS)) return true;
      const ids = access.id === "all" ? store.leases.withKeys() : [access.id];
      return ids.every((id) => coversLease(store, permissions, access.verb, id));
    }
    case "lease":
    case "status":
      return true;
    case "root":
      return permissions.isRoot;
    default:
      return permissions.has(access.type);
  }
}

/** Returns why an entry is denied, if it is. Entries without an actor are denied, so a missed check fails closed. */
export function denial(store: Store, command: Command, { actor }: EntryContext): RejectionReason | undefined {
  if (store.access.mode !== "on") return undefined;
  const permissions = actor === undefined ? undefined : store.access.permissionsOf(actor, BEFORE_ANY_EXPIRY);
  if (actor === undefined || permissions === undefined) return "unauthenticated";
  if (!accessesOf(command).every((access) => permits(store, permissions, access))) return "permissionDenied";
  if (command.type !== "access" || command.epoch !== store.access.epoch) return undefined;
  return mayChange(store.access, actor, permissions, command) ? undefined : "beyondOwnRights";
}

/**
 * Checking all of a lease's keys on every attach would take quadratic time, so the lease caches ranges that contain its
 * keys. The cache describes keys, not permissions, so a member without it reaches the same decision. The ranges are as
 * narrow as possible, so that they also serve other users of the lease.
 */
function coversLease({ leases, keys }: Store, permissions: Permissions, verb: Verb, id: bigint): boolean {
  const bounds = leases.boundsOf(id);
  const helps = bounds?.ranges.every((range) => permissions.covers(verb, range)) === true;
  if (helps && bounds.attachedSince.size === 0) return true;
  const hulls = new Map<KeyRange, KeyRange>();
  const include = (range: KeyRange): boolean => {
    const allowed = permissions.rangeAround(verb, range.key);
    if (allowed !== undefined) hulls.set(allowed, hullOf(hulls.get(allowed) ?? range, range));
    return allowed !== undefined;
  };
  if (helps) bounds.ranges.forEach(include);
  for (const slot of helps ? bounds.attachedSince : leases.keysOf(id))
    if (!include({ key: keys.read(slot), rangeEnd: EMPTY })) return false;
  leases.bound(id, [...hulls.values()]);
  return true;
}
