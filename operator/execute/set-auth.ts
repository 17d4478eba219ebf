import { type AdminClient, ConcordError } from "../../node/client/index.ts";
import type { SetAuthAction } from "../plan/actions.ts";
import { clientUserName } from "../resources/names.ts";
import { StaleObservationError } from "../runtime/errors.ts";
import { type ActionContext, openLeader, readLiveCluster } from "./context.ts";

export async function executeSetAuth(context: ActionContext, action: SetAuthAction): Promise<void> {
  const { leader, clusterId, from, auth, formerFallback } = action;
  const { signal } = context;
  const clientUser = clientUserName(context.cluster);
  await readLiveCluster(context);
  const { access } = await openLeader(context, leader);
  const { mode } = await access.auth({ signal });
  if (mode !== from) throw new StaleObservationError(`The auth mode was changed to ${mode} concurrently`);
  try {
    if (formerFallback !== undefined) await copyUser(access, formerFallback, clientUser, signal);
    await access.setAuth(auth, { signal });
    if (auth.certificates.user === clientUser) context.lastApplied.clientUsers.set(context.clusterKey, clusterId);
  } catch (error) {
    if (ConcordError.is(error) && !error.retryable && error.outcome !== "unknown")
      context.lastApplied.recordAuthRejection(context.clusterKey, auth, error.message);
    throw error;
  }
}

/**
 * Gives a missing user the roles of another. In a cluster that was restored under a new name, the client Secret has no
 * user of its own, and would be locked out together with the unknown certificates.
 */
export async function copyUser(
  access: AdminClient["access"],
  from: string,
  to: string,
  signal: AbortSignal,
): Promise<void> {
  const users = await access.users({ signal });
  const original = users.find(({ name }) => name === from);
  if (original === undefined || users.some(({ name }) => name === to)) return;
  const { roles, disabled, requestsPerSecond } = original;
  await access.putUser(to, { roles, disabled, requestsPerSecond }, { signal });
}
