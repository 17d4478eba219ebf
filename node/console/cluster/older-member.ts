import type { ClusterStatus } from "../../contract/cluster/status.ts";
import type { Finding, Health } from "../../contract/health/health.ts";
import type { StoreStatus } from "../../contract/rest.ts";

/** What a member without `/api/v1/cluster` sees by itself, without times and details. */
export function ofOlderMember(status: StoreStatus): ClusterStatus {
  const { memberId, memberName, clusterId, health = withoutMembers(status) } = status;
  const { awaited, members, time } = health;
  return { memberId, memberName, clusterId, clusterUid: "", atMs: Date.parse(time), awaited, health, members };
}

/** The oldest release tells only of its leader and of alarms. */
function withoutMembers({ leaderId, alarms, revision }: StoreStatus): Health {
  const code = leaderId === "" ? "noLeader" : "noSpace";
  const finding: Finding = { severity: "critical", code, message: "A member is out of space", next: "", members: [] };
  const state = leaderId === "" ? "unavailable" : alarms.length > 0 ? "degraded" : "healthy";
  const findings = state === "healthy" ? [] : [finding];
  return { state, findings, revision, summary: "", members: [], awaited: [], time: new Date().toISOString() };
}
