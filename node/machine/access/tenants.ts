/** A tenant owns the keys under its prefix, the role with its name, and the users and roles named `<name>/…`. */
import type { KeyRange } from "../../contract/operations.ts";
import {
  type AccessChange,
  type AccessObject,
  type LoginKeys,
  type Role,
  type Setting,
  type Tenant,
  VERBS,
} from "./objects.ts";
import type { AccessView } from "./table.ts";

/** The tenant that the name of a user or a role points to. It need not exist. */
export function tenantOfName(name: string): string | undefined {
  const slash = name.indexOf("/");
  return slash < 0 ? undefined : name.slice(0, slash);
}

export function tenantOfObject(object: AccessObject | LoginKeys): string | undefined {
  if (object.kind === "token") return tenantOfName(object.user);
  return object.kind === "user" || object.kind === "role" ? tenantOfName(object.name) : undefined;
}

/** The stored tenant that a user of this name belongs to. */
export function tenantOfUser(access: AccessView, user: string): Tenant | undefined {
  const name = tenantOfName(user);
  return name === undefined ? undefined : access.get("tenant", name);
}

export function rangeOfTenant({ prefix }: Tenant): KeyRange {
  const key = new TextEncoder().encode(prefix);
  // UTF-8 has no byte 0xff, so the last one always has a successor.
  return { key, rangeEnd: key.with(-1, (key.at(-1) as number) + 1) };
}

export function roleOfTenant(tenant: Tenant): Role {
  const permissions = [{ verbs: VERBS, ...rangeOfTenant(tenant) }];
  return { kind: "role", name: tenant.name, permissions, capabilities: [] };
}

/** Stays when the tenant is deleted, because certificates with the names of its users may still be valid. */
export function markOfTenant({ name }: Tenant): Setting {
  return { kind: "setting", name: markName(name), value: "" };
}

export function markName(tenant: string): string {
  return `${tenant}/`;
}

/**
 * The setting that holds a tenant's limit of history in bytes. A field of `Tenant` would need a new machine version,
 * while every release with tenants stores a setting that it does not know (adr/0049).
 */
export function historyLimitName(tenant: string): string {
  return `${tenant}/history`;
}

/** Whether a user of this name belongs to a tenant, or to one that was deleted. */
export function isTenantsName(access: AccessView, user: string): boolean {
  const tenant = tenantOfName(user);
  return tenant !== undefined && access.get("setting", markName(tenant)) !== undefined;
}

export function newTenants(access: AccessView, puts: readonly AccessObject[]): Tenant[] {
  return puts.filter((object) => object.kind === "tenant").filter(({ name }) => !access.get("tenant", name));
}

/** Returns a message describing how a change conflicts with the tenants, or undefined. */
export function tenantConflict(access: AccessView, { puts, deletes }: AccessChange): string | undefined {
  const tenants = puts.filter((object) => object.kind === "tenant");
  for (const { kind, name } of [...puts, ...deletes])
    if (kind === "role" && (access.get("tenant", name) !== undefined || tenants.some((each) => each.name === name)))
      return `The role "${name}" is created and deleted with its tenant. Add another role, such as "${name}/admin"`;
  const gone = new Set(deletes.filter(({ kind }) => kind === "tenant").map(({ name }) => name));
  if (puts.some((object) => gone.has(tenantOfObject(object) ?? "")))
    return "A change cannot add to a tenant that it deletes";
  for (const { name, prefix } of tenants) {
    const old = access.get("tenant", name);
    if (old?.prefix === prefix) continue;
    // Its roles would keep their permissions on the old prefix, where no limits apply.
    if (old !== undefined) return `The prefix of the tenant "${name}" cannot change. Add another tenant`;
    if (access.get("role", name) !== undefined) return `A role named "${name}" already exists. Choose another name`;
    const other = [...access.all("tenant"), ...tenants].find(
      (each) => each.name !== name && (each.prefix.startsWith(prefix) || prefix.startsWith(each.prefix)),
    );
    if (other !== undefined) return `The prefix overlaps the prefix of the tenant "${other.name}". Choose another one`;
  }
  return undefined;
}
