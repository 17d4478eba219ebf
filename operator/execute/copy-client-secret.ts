import type { SecretObject } from "../observe/shapes.ts";
import type { CopyClientSecretAction } from "../plan/actions.ts";
import { clientSecretName } from "../resources/names.ts";
import { isConflict, isNotFound, isRejected } from "../runtime/api-error.ts";
import { StaleObservationError } from "../runtime/errors.ts";
import { controllerOf, RESOURCES } from "../runtime/kubernetes-object.ts";
import type { ActionContext } from "./context.ts";

const KEYS = ["ca.crt", "tls.crt", "tls.key"];

/**
 * Fills a Secret of another namespace. A merge patch never makes an object, and its resource version lets it change only the
 * Secret that was seen to agree. What others do to their Secret holds up nothing here: the next look sees it.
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
    if (isRejected(error)) context.lastApplied.refuse(context.clusterKey, action, error.message);
    else if (!isConflict(error) && !isNotFound(error)) throw error;
  }
}
