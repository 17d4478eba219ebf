import { ConcordError } from "../../common/errors.ts";
import type { MemberStatus } from "../contract/admin.ts";
import { hasDiverged } from "../contract/health/divergence.ts";
import { atAnyEndpoint, type ClientOptions, endpointsOf, loadAdminClient } from "./context.ts";

const RANK = { follower: 0, leader: 1, leaderless: 2, silent: 3 } as const;

function rankOf(status: MemberStatus | undefined): number {
  if (status === undefined) return RANK.silent;
  if (status.leaderId === "") return RANK.leaderless;
  return status.role === "leader" ? RANK.leader : RANK.follower;
}

/**
 * Orders endpoints so that followers come first, to spare the leader. Members without a leader follow it, and those that
 * do not respond come last. The most up-to-date member is preferred, because it has the most data if the quorum is lost.
 * A diverged member is left out, because it may have applied the most entries but refuses a backup.
 *
 * @throws ConcordError `CONCORD_UNHEALTHY` if all members that respond have diverged
 */
export async function followersFirst(options: ClientOptions): Promise<readonly string[]> {
  const endpoints = endpointsOf(options);
  if (endpoints.length === 1) return endpoints;
  const statusOf = async (endpoint: string): Promise<MemberStatus> =>
    atAnyEndpoint({ ...options, endpoints: endpoint }, loadAdminClient, async (admin) => admin.status());
  const known = await Promise.all(
    endpoints.map(async (endpoint) => {
      const status = await statusOf(endpoint).catch(() => undefined);
      const rank = rankOf(status);
      const isDiverged = status?.health?.members.some((it) => it.id === status.id && hasDiverged(it)) === true;
      return { endpoint, isDiverged, rank, applied: status?.appliedIndex ?? 0 };
    }),
  );
  const usable = known.filter(({ isDiverged }) => !isDiverged);
  if (usable.length < known.length && usable.every(({ rank }) => rank === RANK.silent)) {
    const message = `The members have diverged, so none has the cluster's data. Run "concord status". To save one member's data, pass --diverged, and only that member in --endpoints`;
    throw new ConcordError("CONCORD_UNHEALTHY", message);
  }
  return usable.sort((a, b) => a.rank - b.rank || b.applied - a.applied).map(({ endpoint }) => endpoint);
}
