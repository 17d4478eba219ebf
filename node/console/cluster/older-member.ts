import type { ClusterStatus } from "../../contract/cluster/status.ts";
import type { Finding, Health } from "../../contract/health/health.ts";
import type { StoreStatus } from "../../contract/rest.ts";

/** Builds a reduced cluster status, without history or details, for a member that lacks `/api/v1/cluster`. */
export function statusOfOlderMember(status: StoreStatus): ClusterStatus {
  const { memberId, memberName, clusterId, health = withoutMembers(status) } = status;
  const { awaited, members, time } = health;
  return { memberId, memberName, clusterId, clusterUid: "", atMs: Date.parse(time), awaited, health, members };
}

/** The oldest release reports only its leader and alarms. */
function withoutMembers({ leaderId, alarms, revision }: StoreStatus): Health {
  const code = leaderId === "" ? "noLeader" : "noSpace";
  const finding: Finding = { severity: "critical", code, message: "A member is out of space", next: "", members: [] };
  const state = leaderId === "" ? "unavailable" : alarms.length > 0 ? "degraded" : "healthy";
  const findings = state === "healthy" ? [] : [finding];
  return { state, findings, revision, summary: "", members: [], awaited: [], time: new Date().toISOString() };
}
