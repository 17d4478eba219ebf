import type { Command, KeyRange, RefusedReason } from "../commands.ts";
import { EMPTY } from "../key-range.ts";
import type { EntryContext } from "../machine-types.ts";
import type { Store } from "../store.ts";
import { type Access, accessesOf } from "./accesses.ts";
import { mayChange } from "./delegation.ts";
import type { Verb } from "./objects.ts";
import { ALL_KEYS, hullOf, type Rights } from "./rights.ts";

/**
 * Only doors judge whether a token has expired. The wall time of the log never goes back: after one leader whose clock was
 * a year ahead, it would end every token for a year.
 */
export const BEFORE_ANY_EXPIRY = 0;

/** The one function that decides what a user may do. Doors ask it to refuse early, and `apply` asks it again. */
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

/** Why the actor of an entry may not do what it says. An entry without one is refused, so a forgotten check fails closed. */
export function denial(store: Store, command: Command, { actor }: EntryContext): RefusedReason | undefined {
  if (store.access.mode !== "on") return undefined;
  const rights = actor === undefined ? undefined : store.access.rightsOf(actor, BEFORE_ANY_EXPIRY);
  if (actor === undefined || rights === undefined) return "unauthenticated";
  if (!accessesOf(command).every((access) => permits(store, rights, access))) return "permissionDenied";
  if (command.type !== "access" || command.epoch !== store.access.epoch) return undefined;
  return mayChange(store.access, actor, rights, command) ? undefined : "beyondOwnRights";
}

/**
 * Looking at all keys for each one that is attached would take quadratic time. So a lease remembers ranges in which its
 * keys lie. That is a fact about the keys and not about anybody's rights: a member that has forgotten it decides the same.
 * The ranges are no wider than the keys need, so that they also serve other users who share the lease.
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
