import type { Joining } from "../joining/joining.ts";
import { lostCluster } from "../joining/problems.ts";
import type { MemberHost } from "./member-host.ts";
import { rollbackProblems } from "./rollback-watch.ts";

/** See `MemberHost.problems`. */
export function problemsOf({ replica, options, clusterId, seen }: MemberHost, joining: Joining | undefined): string[] {
  const own = replica && [replica.divergence.problems, rollbackProblems(replica, options), replica.catchUp.problems];
  const isLost = clusterId === "" && seen !== "";
  return [...(own?.flat() ?? []), ...(joining?.problems() ?? (isLost ? [lostCluster(seen)] : []))];
}
