import { ConcordError } from "../../node/client/index.ts";
import type { SetAuthAction } from "../plan/actions.ts";
import { StaleObservationError } from "../runtime/errors.ts";
import { type ActionContext, openLeader, readLiveCluster } from "./context.ts";

export async function executeSetAuth(context: ActionContext, { leader, from, auth }: SetAuthAction): Promise<void> {
  const { signal } = context;
  await readLiveCluster(context);
  const { access } = await openLeader(context, leader);
  const { mode } = await access.auth({ signal });
  if (mode !== from) throw new StaleObservationError(`The auth mode was changed to ${mode} concurrently`);
  try {
    await access.setAuth(auth, { signal });
  } catch (error) {
    if (ConcordError.is(error) && !error.retryable && error.outcome !== "unknown")
      context.lastApplied.recordAuthRejection(context.clusterKey, auth, error.message);
    throw error;
  }
}
