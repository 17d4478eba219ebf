import type { Kind, Stored, StoredOf, User } from "../../machine/access/objects.ts";
import type { Permissions } from "../../machine/access/permissions.ts";
import type { AccessView } from "../../machine/access/table.ts";
import { tenantOfName } from "../../machine/access/tenants.ts";

const KINDS_OF_TENANTS: readonly Kind[] = ["tenant", "user", "role", "token"];

/**
 * Restricts the state to what a tenant administrator may see: those tenants' objects, and its own user. A lookup of any
 * other name is denied whether or not it exists. Token IDs reveal nothing, so other tokens are reported as missing.
 */
export function tenantView(access: AccessView, self: User, permissions: Permissions, reject: () => never): AccessView {
  const manages = (tenant: string | undefined): boolean => tenant !== undefined && permissions.manages(tenant);
  const mayKnow = (kind: Kind, name: string): boolean => {
    if (kind === "user") return name === self.name || manages(tenantOfName(name));
    if (kind === "role") return self.roles.includes(name) || manages(tenantOfName(name) ?? name);
    return kind === "tenant" && (name === tenantOfName(self.name) || manages(name));
  };
  const sees = (object: Stored): boolean =>
    object.kind === "token" ? mayKnow("user", object.user) : mayKnow(object.kind, object.name);
  const all = <K extends Kind>(kind: K): StoredOf<K>[] =>
    KINDS_OF_TENANTS.includes(kind) ? access.all(kind).filter(sees) : reject();
  const { mode, epoch, authRevision, writes } = access;
  return {
    mode,
    epoch,
    authRevision,
    writes,
    all,
    count: (kind) => all(kind).length,
    get(kind, name) {
      if (kind !== "token" && !mayKnow(kind, name)) reject();
      const object = access.get(kind, name);
      return object !== undefined && sees(object) ? object : undefined;
    },
    tokensOf: (user) => access.tokensOf(user).filter(sees),
    usageOf: (tenant) => (mayKnow("tenant", tenant) ? access.usageOf(tenant) : reject()),
    historyOf: (tenant) => (mayKnow("tenant", tenant) ? access.historyOf(tenant) : reject()),
    userOfSubject: reject,
    objectsOf: reject,
    permissionsOfRoles: reject,
    userOf: (actor, nowMs) => access.userOf(actor, nowMs),
    permissionsOf: (actor, nowMs) => access.permissionsOf(actor, nowMs),
  };
}
