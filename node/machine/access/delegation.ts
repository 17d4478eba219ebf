/** Who may change which users, roles and tokens. */
import { type AccessChange, type AccessObject, type Actor, CERTIFICATE_USER_SETTING, type User } from "./objects.ts";
import { type Rights, rightsOfRole, type RoleRights, ROOT_RIGHTS } from "./rights.ts";
import type { AccessTable } from "./table.ts";

/**
 * Nobody can give away rights that they do not have, nor change anybody who has more: setting root's password would be
 * as good as being root. So the actor's rights must include those of every object, before and after the change.
 */
export function mayChange(table: AccessTable, actor: Actor, rights: Rights, { puts, deletes }: AccessChange): boolean {
  if (rights.isRoot) return true;
  // Each role is compared once, however many of the users have it.
  const included = new Set<RoleRights>();
  const isIncluded = (role: RoleRights): boolean => {
    if (!included.has(role) && rights.includes(role)) included.add(role);
    return included.has(role);
  };
  const isWithin = (object: AccessObject | undefined): boolean =>
    object === undefined || rolesBehind(table, object).every(isIncluded);
  const mayReplace = (old: AccessObject | undefined, next: AccessObject | undefined): boolean =>
    isSelfService(actor, old, next) || (rights.has("access") && isWithin(old) && isWithin(next));
  // The certificate of a deleted user proves this one instead.
  const heir = table.get("user", table.get("setting", CERTIFICATE_USER_SETTING)?.value ?? "");
  if (deletes.some(({ kind }) => kind === "user") && !isWithin(heir)) return false;
  return (
    puts.every((object) => mayReplace(table.get(object.kind, object.name), object)) &&
    deletes.every(({ kind, name }) => mayReplace(table.get(kind, name), undefined))
  );
}

/** Roles and users that the same change puts are judged as objects of their own. */
function rolesBehind(table: AccessTable, object: AccessObject): readonly RoleRights[] {
  switch (object.kind) {
    case "role":
      return [rightsOfRole(object)];
    case "user":
      return table.rightsOfRoles(object.roles).roles;
    case "token":
      return table.rightsOfRoles(table.get("user", object.user)?.roles ?? []).roles;
    case "setting":
    case "issuer":
      return [ROOT_RIGHTS];
  }
}

/**
 * People who signed in with their password may change it, and manage their tokens. A token may only revoke itself, and a
 * certificate or a JWT nothing: a credential that could create others would survive its own revocation.
 */
function isSelfService(actor: Actor, old: AccessObject | undefined, next: AccessObject | undefined): boolean {
  if (actor.kind === "token") return old?.kind === "token" && old.name === actor.id && next === undefined;
  if (actor.kind !== "login") return false;
  if (old?.kind === "user" && next?.kind === "user") return old.name === actor.user && haveSameRights(old, next);
  const both = [old, next].filter((object) => object !== undefined);
  return both.length > 0 && both.every((object) => object.kind === "token" && object.user === actor.user);
}

function haveSameRights(a: User, b: User): boolean {
  return (
    a.disabled === b.disabled &&
    a.requestsPerSecond === b.requestsPerSecond &&
    areSame(a.roles, b.roles) &&
    areSame(a.subjects, b.subjects)
  );
}

function areSame(a: readonly string[], b: readonly string[]): boolean {
  return a.length === b.length && a.every((each, place) => each === b[place]);
}
