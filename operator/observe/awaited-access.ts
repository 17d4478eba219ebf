import { listsNamespace, type TenantInfo } from "../plan/tenant.ts";
import { parseTime } from "../plan/time.ts";
import type { UserState } from "../plan/user.ts";
import { originOfUser, userName } from "../resources/names.ts";
import type { Cluster } from "./caches.ts";
import { clusterInfo, identityOf } from "./object-info.ts";

/** Reports whether the Kubernetes object of a user or tenant may still be waiting to be restored. */
export interface AwaitedObjects {
  readonly user: (username: string) => boolean;
  readonly tenant: (name: string) => boolean;
}

/** How long a restore may take to bring back the objects of all namespaces. */
const RESTORE_MS_MAX = 3_600_000;
const NONE: AwaitedObjects = { user: () => false, tenant: () => false };

/** Whether a ConcordCluster has recently adopted the identity and data of an earlier one. */
export function isBeingRestored(cluster: Cluster, now: number): boolean {
  const { uid, createdAt } = identityOf(cluster);
  const { bootstrapTime = "" } = cluster.status ?? {};
  // A cluster can wait for a long time before it takes back its volumes.
  const startedAt = Math.max(createdAt, parseTime(bootstrapTime) ?? now);
  return clusterInfo(cluster).uid !== uid && now < startedAt + RESTORE_MS_MAX;
}

/**
 * Distinguishes objects that are not restored yet from deleted ones, by remembering which objects it has seen. Removing
 * a user too early would lose state that only the cluster has, such as that the user is disabled. Removing a tenant
 * would delete its manually created users.
 */
export class AwaitedAccess {
  readonly #seen = new Map<
    string,
    { readonly uid: string; readonly users: Set<string>; readonly tenants: Set<string> }
  >();

  /**
   * @param key - the cluster's key
   * @param uid - the UID of the ConcordCluster if it is being restored, and otherwise undefined
   * @param users - the admitted users
   */
  observe(
    key: string,
    uid: string | undefined,
    users: readonly UserState[],
    tenants: readonly TenantInfo[],
  ): AwaitedObjects {
    if (uid === undefined) {
      this.#seen.delete(key);
      return NONE;
    }
    const known = this.#seen.get(key);
    const seen = known?.uid === uid ? known : { uid, users: new Set<string>(), tenants: new Set<string>() };
    this.#seen.set(key, seen);
    for (const user of users) seen.users.add(userName(user));
    for (const { name } of tenants) seen.tenants.add(name);
    const isExcluded = (username: string): boolean => {
      const { tenant, namespace = "" } = originOfUser(username);
      return tenants.some((each) => each.name === tenant && !listsNamespace(each, namespace));
    };
    return { user: (name) => !seen.users.has(name) && !isExcluded(name), tenant: (name) => !seen.tenants.has(name) };
  }
}
