import { useRef } from "preact/hooks";
import type { ClusterStatus } from "../../contract/cluster/status.ts";
import { ConcordError } from "../../contract/errors.ts";
import type { StoreStatus } from "../../contract/rest.ts";
import { offers } from "./account.ts";
import { call } from "./api.ts";
import { joinHistory } from "./history.ts";
import { type Loaded, useLoad } from "./load.ts";

const EVERY_MS = 1000;

/** The state of all members, every second. Only the first answer brings the whole history. */
export function useClusterStatus(): Loaded<ClusterStatus> {
  const known = useRef<ClusterStatus["history"]>(undefined);
  const load = async (signal: AbortSignal): Promise<ClusterStatus> => {
    if (!offers("cluster")) return ofOlderMember(await call<StoreStatus>("GET", "api/v1/status", { signal }));
    const query = { since: known.current?.cursor };
    const answer = await call<ClusterStatus>("GET", "api/v1/cluster", { query, signal });
    known.current = answer.history && joinHistory(known.current, answer.history);
    return { ...answer, ...(known.current && { history: known.current }) };
  };
  return useLoad(load, [], EVERY_MS);
}

/** It tells what it sees by itself, without times and details. */
function ofOlderMember({ memberId, memberName, clusterId, health }: StoreStatus): ClusterStatus {
  if (health === undefined)
    throw new ConcordError("CONCORD_MEMBERS_TOO_OLD", "This member is too old to tell the state of its cluster");
  const { awaited, members, time } = health;
  return { memberId, memberName, clusterId, clusterUid: "", atMs: Date.parse(time), awaited, health, members };
}
