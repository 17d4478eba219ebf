import type { ClusterMember, ClusterStatus, MemberDetails } from "../../../contract/cluster/status.ts";
import type { MemberHealth } from "../../../contract/health/health.ts";
import { visible } from "../../text/bytes.ts";

export type Member = MemberHealth & ClusterMember;

/** Both halves of what the status says of each member. One that was added before it ran has no name yet. */
export function membersOf({ health, members }: ClusterStatus): Member[] {
  return health.members.map((member, at) => ({ ...member, ...members[at], name: visible(member.name) || member.id }));
}

/** Those of a silent member are its last ones, and say nothing about now. */
export const presentDetails = (status: ClusterStatus): MemberDetails[] =>
  membersOf(status).flatMap(({ answers, details }) => (answers && details) || []);

export const sum = (values: readonly number[]): number => values.reduce((a, b) => a + b, 0);
