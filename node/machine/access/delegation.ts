/** Who may change which users, roles and tokens. */
import { type AccessChange, type AccessObject, type Actor, CERTIFICATE_USER_SETTING, type User } from "./objects.ts";
import { Rights, rightsOfRole, type RoleRights, ROOT_RIGHTS } from "./rights.ts";
import type { AccessTable } from "./table.ts";
import { roleOfTenant, tenantOfName, tenantOfObject, tenantOfUser } from "./tenants.ts";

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
    isSelfService(actor, old, next) || (administers(table, rights, old, next) && isWithin(old) && isWithin(next));
  // The certificate of a deleted user proves this one instead, unless it has the name of a tenant's user.
  const heir = table.get("user", table.get("setting", CERTIFICATE_USER_SETTING)?.value ?? "");
  const bequeaths = deletes.some(
    ({ kind, name }) => kind === "tenant" || (kind === "user" && tenantOfUser(table, name) === undefined),
  );
  if (bequeaths && !isWithin(heir)) return false;
  return (
    puts.every((object) => mayReplace(table.get(object.kind, object.name), object)) &&
    deletes.every(({ kind, name }) => mayReplace(table.get(kind, name), undefined))
  );
}

function administers(
  table: AccessTable,
  rights: Rights,
  old: AccessObject | undefined,
  next: AccessObject | undefined,
): boolean {
  if (rights.manages()) return true;
  // Subjects are unique in the cluster, so a tenant could take those of other people.
  if (next?.kind === "user" && !areSame(old?.kind === "user" ? old.subjects : [], next.subjects)) return false;
  const both = [old, next].filter((object) => object !== undefined);
  return both.length > 0 && both.every((object) => isInManagedTenant(table, rights, object));
}

/** The object has a tenant's name, only roles of that tenant, and no right that reaches beyond it. */
function isInManagedTenant(table: AccessTable, rights: Rights, object: AccessObject): boolean {
  const tenant = table.get("tenant", tenantOfObject(object) ?? "");
  if (tenant === undefined || !rights.manages(tenant.name)) return false;
  const user = object.kind === "token" ? table.get("user", object.user) : object;
  // By name, so that the answer does not tell which other roles exist.
  if (user?.kind === "user" && user.roles.some((role) => (tenantOfName(role) ?? role) !== tenant.name)) return false;
  const bounds = new Rights([rightsOfRole({ ...roleOfTenant(tenant), capabilities: ["access"] })]);
  return rolesBehind(table, object).every((role) => bounds.includes(role));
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
    case "tenant":
      return [roleOfTenant(object), ...table.objectsOf(object.name)].flatMap((each) => rolesBehind(table, each));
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
