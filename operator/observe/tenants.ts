import type { ObservedTenants } from "../plan/tenant.ts";
import type { OpenCluster } from "./user.ts";

export async function observeTenants({ access, auth, signal }: OpenCluster): Promise<ObservedTenants> {
  const [tenants, roles] = await Promise.all([access.tenants({ signal }), access.roles({ signal })]);
  return { auth, tenants, roles: roles.map(({ name }) => name) };
}
