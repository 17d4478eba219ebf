/** Rules for who may change which users, roles and tokens. */
import { type AccessChange, type AccessObject, type Actor, CERTIFICATE_USER_SETTING, type User } from "./objects.ts";
import { Permissions, permissionsOfRole, type RolePermissions, ROOT_PERMISSIONS } from "./permissions.ts";
import type { AccessView } from "./table.ts";
import { isTenantsName, roleOfTenant, tenantOfName, tenantOfObject } from "./tenants.ts";

/**
 * Prevents privilege escalation: an actor can neither grant permissions it lacks nor modify a more privileged user,
 * such as by setting root's password. Its permissions must include those of every object, before and after the change.
 */
export function mayChange(
  table: AccessView,
  actor: Actor,
  permissions: Permissions,
  { puts, deletes }: AccessChange,
): boolean {
  if (permissions.isRoot) return true;
  const isIncluded = inclusionIn(permissions);
  const isWithin = (object: AccessObject | undefined): boolean =>
    object === undefined || underlyingRoles(table, object).every(isIncluded);
  const isOfOwnTenant = membershipIn(table, permissions);
  const administers = (old: AccessObject | undefined, next: AccessObject | undefined): boolean => {
    // Only root decides whom the tokens of a provider authenticate.
    if (next?.kind === "user" && !areSame(old?.kind === "user" ? old.subjects : [], next.subjects)) return false;
    if (permissions.manages()) return true;
    const both = [old, next].filter((object) => object !== undefined);
    return both.length > 0 && both.every(isOfOwnTenant);
  };
  const mayReplace = (old: AccessObject | undefined, next: AccessObject | undefined): boolean =>
    isSelfService(actor, old, next) || (administers(old, next) && isWithin(old) && isWithin(next));
  // A deleted user's certificate once authenticated as this fallback user. The rule remains because `apply` checks it,
  // and a stored entry must have the same outcome in every release.
  const heir = table.get("user", table.get("setting", CERTIFICATE_USER_SETTING)?.value ?? "");
  const bequeaths = deletes.some(({ kind, name }) => kind === "user" && !isTenantsName(table, name));
  if (bequeaths && !isWithin(heir)) return false;
  return (
    puts.every((object) => mayReplace(table.get(object.kind, object.name), object)) &&
    deletes.every(({ kind, name }) => mayReplace(table.get(kind, name), undefined))
  );
}

/** Compares each role once, however many users and tokens have it. */
function inclusionIn(permissions: Permissions): (role: RolePermissions) => boolean {
  const included = new Set<RolePermissions>();
  return (role) => {
    if (!included.has(role) && permissions.includes(role)) included.add(role);
    return included.has(role);
  };
}

/** Returns a check that an object belongs to a managed tenant and has no roles or permissions outside it. */
function membershipIn(table: AccessView, permissions: Permissions): (object: AccessObject) => boolean {
  const bounds = new Map<string, (role: RolePermissions) => boolean>();
  return (object) => {
    const tenant = table.get("tenant", tenantOfObject(object) ?? "");
    if (tenant === undefined || !permissions.manages(tenant.name)) return false;
    const user = object.kind === "token" ? table.get("user", object.user) : object;
    // Compare by name, so that the response does not reveal which other roles exist.
    if (user?.kind === "user" && user.roles.some((role) => (tenantOfName(role) ?? role) !== tenant.name)) return false;
    const isInside =
      bounds.get(tenant.name) ??
      inclusionIn(new Permissions([permissionsOfRole({ ...roleOfTenant(tenant), capabilities: ["access"] })]));
    bounds.set(tenant.name, isInside);
    return underlyingRoles(table, object).every(isInside);
  };
}

/** Roles and users written by the same change are checked separately. */
function underlyingRoles(table: AccessView, object: AccessObject): readonly RolePermissions[] {
  switch (object.kind) {
    case "role":
      return [permissionsOfRole(object)];
    case "user":
      return table.permissionsOfRoles(object.roles).roles;
    case "token":
      return table.permissionsOfRoles(table.get("user", object.user)?.roles ?? []).roles;
    case "tenant":
      return [roleOfTenant(object), ...table.objectsOf(object.name)].flatMap((each) => underlyingRoles(table, each));
    case "setting":
    case "issuer":
      return [ROOT_PERMISSIONS];
  }
}

/**
 * Users who signed in with a password may change it and manage their tokens. A token may only revoke itself, and a
 * certificate or JWT may do nothing: a credential that could create others would outlive its own revocation.
 */
function isSelfService(actor: Actor, old: AccessObject | undefined, next: AccessObject | undefined): boolean {
  if (actor.kind === "token") return old?.kind === "token" && old.name === actor.id && next === undefined;
  if (actor.kind !== "login") return false;
  if (old?.kind === "user" && next?.kind === "user") return old.name === actor.user && haveSamePermissions(old, next);
  const both = [old, next].filter((object) => object !== undefined);
  return both.length > 0 && both.every((object) => object.kind === "token" && object.user === actor.user);
}

function haveSamePermissions(a: User, b: User): boolean {
  return (
    a.disabled === b.disabled &&
    a.requestsPerSecond === b.requestsPerSecond &&
    areSame(a.roles, b.roles) &&
    areSame(a.subjects, b.subjects)
  );
}

function areSame(a: readonly string[], b: readonly string[]): boolean {
  return a.length === b.length && a.every((each, position) => each === b[position]);
}
