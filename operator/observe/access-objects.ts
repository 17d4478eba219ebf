import { listsNamespace, type TenantInfo } from "../plan/tenant.ts";
import type { UserState } from "../plan/user.ts";
import { ANNOTATION } from "../resources/labels.ts";
import { originOfUser } from "../resources/names.ts";
import { splitKey } from "../runtime/kubernetes-object.ts";
import type { Caches } from "./caches.ts";
import { identityOf } from "./object-info.ts";

/** A snapshot of the ConcordUsers and ConcordTenants that refer to one cluster. */
export interface AccessObjects {
  /** Users from all namespaces, whether or not they are admitted. */
  readonly users: readonly UserState[];
  /** Undefined if tenants cannot be listed. */
  readonly tenants: readonly TenantInfo[] | undefined;
  /** Whether a user of the cluster may belong to an object that cannot be listed. */
  readonly mayBeHidden: (username: string) => boolean;
}

/**
 * Returns the cached users and tenants that name a cluster.
 *
 * @param key - the cluster's key
 */
export function accessObjects(caches: Caches, key: string): AccessObjects {
  const { namespace } = splitKey(key);
  const found = caches.naming(key);
  const users = found.users
    .map((each) => {
      const isOfHub = each.metadata.annotations?.[ANNOTATION.hub] === "true";
      return { ...identityOf(each), spec: each.spec, status: each.status ?? {}, isOfHub };
    })
    .filter(({ deleting }) => !deleting);
  const listed = found.tenants
    .map((each) => ({ ...identityOf(each), spec: each.spec, status: each.status ?? {} }))
    .filter(({ deleting }) => !deleting);
  const tenants = caches.unlisted("tenants")(namespace) ? undefined : listed;
  const areUsersUnlisted = caches.unlisted("users");
  const mayBeHidden = (username: string): boolean => {
    const { tenant, namespace: home = namespace } = originOfUser(username);
    const isListed = (each: TenantInfo): boolean => each.name === tenant && listsNamespace(each, home);
    return areUsersUnlisted(home) && (tenant === undefined || (tenants?.some(isListed) ?? true));
  };
  return { users, tenants, mayBeHidden };
}
