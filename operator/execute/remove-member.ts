import type { RemoveMemberAction } from "../plan/actions.ts";
import { type ActionContext, openLeader, readLiveCluster } from "./context.ts";

/** Removes a member from the cluster. The leader rejects the removal if too few healthy voters would remain. */
export async function executeRemoveMember(context: ActionContext, action: RemoveMemberAction): Promise<void> {
  await readLiveCluster(context);
  const leader = await openLeader(context, action.leader);
  await leader.remove(action.memberId, { signal: context.signal });
}
