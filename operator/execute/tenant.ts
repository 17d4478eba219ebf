import { ifFound, type OpenCluster } from "../observe/user.ts";
import type { TenantAction, TenantInfo } from "../plan/tenant.ts";
import { tenantMarkName } from "../resources/names.ts";

export function executeForTenant(
  { access, signal }: OpenCluster,
  { name, spec }: TenantInfo,
  action: TenantAction,
): Promise<unknown> {
  switch (action.type) {
    case "markTenant":
      return access.putRole(tenantMarkName(name), { permissions: [] }, { signal });
    case "putTenant":
      return access.putTenant(
        name,
        { prefix: spec.prefix, limits: action.limits },
        { signal, ifEpoch: action.ifEpoch },
      );
  }
}

/**
 * Deletes a tenant and its users, but not its keys. The marker role goes last, so a retry after a crash finds the rest.
 */
export async function removeTenant({ access, signal }: OpenCluster, name: string): Promise<void> {
  await ifFound(access.deleteTenant(name, { signal }));
  await access.deleteRole(tenantMarkName(name), { signal });
}
