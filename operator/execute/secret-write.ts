import { secretData } from "../observe/object-info.ts";
import type { SecretObject } from "../observe/shapes.ts";
import type { CaKind } from "../plan/actions.ts";
import { caSecretName } from "../resources/names.ts";
import { StaleObservationError, TerminalError } from "../runtime/errors.ts";
import type { KubernetesObject } from "../runtime/kubernetes-object.ts";
import type { CaMaterial } from "../tls/leaves.ts";
import { type ActionContext, belongsTo } from "./context.ts";

/**
 * Writes a Secret if it is unchanged since it was observed. The response is cached for the next observation.
 *
 * @param resourceVersion - the observed version, or undefined if the Secret must not exist
 * @throws StaleObservationError if the precondition does not hold
 */
export async function writeSecret(
  context: ActionContext,
  secret: KubernetesObject,
  data: Readonly<Record<string, string>>,
  resourceVersion: string | undefined,
): Promise<void> {
  const { name } = secret.metadata;
  if (resourceVersion === undefined) {
    const existing = await context.secrets.read(context.cluster.namespace, name, context.signal);
    if (existing !== undefined) {
      if (!belongsTo(context, existing)) {
        throw new TerminalError(
          `Secret ${name} already exists and is not owned by this ConcordCluster. Delete it, or use another cluster name`,
        );
      }
      throw new StaleObservationError(`Secret ${name} already exists`);
    }
  }
  const labels = { ...context.observedCluster.spec.commonLabels, ...secret.metadata.labels };
  const object = {
    ...secret,
    metadata: { ...secret.metadata, labels, ...(resourceVersion === undefined ? {} : { resourceVersion }) },
    data: Object.fromEntries(Object.entries(data).map(([key, value]) => [key, Buffer.from(value).toString("base64")])),
  };
  try {
    context.secrets.put(await context.client.apply<SecretObject>(object, { signal: context.signal }));
  } catch (error) {
    // After any failure, the cached copy of this Secret may be stale.
    context.secrets.forget(context.cluster.namespace, name);
    throw error;
  }
}

/**
 * Reads a CA, bypassing the cache.
 *
 * @throws StaleObservationError if it is missing or incomplete
 */
export async function readCa(context: ActionContext, ca: CaKind): Promise<CaMaterial> {
  const name = caSecretName(context.cluster, ca);
  const secret = await context.secrets.read(context.cluster.namespace, name, context.signal);
  const data = secret === undefined ? new Map<string, string>() : secretData(secret);
  const certificate = data.get("tls.crt");
  const privateKey = data.get("tls.key");
  if (certificate === undefined || privateKey === undefined) {
    throw new StaleObservationError(`Secret ${name} does not contain a CA`);
  }
  const roots = data.get("issuer.crt") ?? "";
  return { pair: { certificate, privateKey }, trust: data.get("ca.crt") ?? certificate, roots };
}
