import type { SecretObject } from "../observe/shapes.ts";
import type { CopyClientSecretAction } from "../plan/actions.ts";
import { clientSecretName } from "../resources/names.ts";
import { isConflict, isNotFound, isRejected } from "../runtime/api-error.ts";
import { StaleObservationError } from "../runtime/errors.ts";
import { controllerOf, RESOURCES } from "../runtime/kubernetes-object.ts";
import type { ActionContext } from "./context.ts";

const KEYS = ["ca.crt", "tls.crt", "tls.key"];

/**
 * Populates a Secret in another namespace. A merge patch never creates an object, and the resourceVersion limits it to
 * the Secret that was seen to opt in. Concurrent changes to that Secret do not fail the plan, since the next reconcile
 * sees them.
 */
export async function executeCopyClientSecret(context: ActionContext, action: CopyClientSecretAction): Promise<void> {
  const { client, cluster, secrets, signal } = context;
  const source = await secrets.read(cluster.namespace, clientSecretName(cluster), signal);
  if (source === undefined || controllerOf(source)?.uid !== cluster.uid) {
    throw new StaleObservationError(`Secret ${clientSecretName(cluster)} not found`);
  }
  const { name, namespace } = action.object.metadata;
  const data = Object.fromEntries(Object.entries(source.data ?? {}).filter(([key]) => KEYS.includes(key)));
  const patch = { metadata: { resourceVersion: action.resourceVersion }, data };
  try {
    secrets.put(await client.patchMerge<SecretObject>(RESOURCES.secrets, namespace, name, patch, { signal }));
  } catch (error) {
    secrets.forget(namespace, name);
    if (isRejected(error)) context.lastApplied.recordRejection(context.clusterKey, action, error.message);
    else if (!isConflict(error) && !isNotFound(error)) throw error;
  }
}
