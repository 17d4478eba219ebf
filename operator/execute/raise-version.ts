import type { RaiseVersionAction } from "../plan/actions.ts";
import { type ActionContext, openLeader, readLiveCluster } from "./context.ts";

export async function executeRaiseVersion(context: ActionContext, { leader }: RaiseVersionAction): Promise<void> {
  await readLiveCluster(context);
  const admin = await openLeader(context, leader);
  await admin.raiseVersion({ signal: context.signal });
}
