import type { MemberStatus } from "../contract/admin.ts";
import { atAnyEndpoint, type ClientOptions, endpointsOf, loadAdminClient } from "./context.ts";

/**
 * Orders endpoints so that followers come first, to spare the leader. The most up-to-date follower is preferred,
 * because it has the most data if the quorum is lost. Members that do not respond come last.
 */
export async function followersFirst(options: ClientOptions): Promise<readonly string[]> {
  const endpoints = endpointsOf(options);
  if (endpoints.length === 1) return endpoints;
  const statusOf = async (endpoint: string): Promise<MemberStatus> =>
    atAnyEndpoint({ ...options, endpoints: endpoint }, loadAdminClient, async (admin) => admin.status());
  const known = await Promise.all(
    endpoints.map(async (endpoint) => {
      const status = await statusOf(endpoint).catch(() => undefined);
      const rank = status === undefined ? 2 : Number(status.role === "leader");
      return { endpoint, rank, applied: status?.appliedIndex ?? 0 };
    }),
  );
  return known.sort((a, b) => a.rank - b.rank || b.applied - a.applied).map(({ endpoint }) => endpoint);
}
