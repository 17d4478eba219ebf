import type { RestClient } from "../runtime/rest-client.ts";

/** The API group of OpenShift's security context constraints, which give each namespace its own range of user IDs. */
const OPENSHIFT_SECURITY = "security.openshift.io";

interface ApiGroups {
  readonly groups?: readonly { readonly name: string }[];
}

/** Returns whether the platform assigns user IDs and rejects pods that set one. API discovery needs no permission. */
export async function assignsUserIds(client: RestClient, signal: AbortSignal): Promise<boolean> {
  const { groups = [] } = JSON.parse(await client.text("/apis", { signal })) as ApiGroups;
  return groups.some(({ name }) => name === OPENSHIFT_SECURITY);
}
