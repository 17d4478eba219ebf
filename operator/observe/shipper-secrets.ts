import type { ClusterInfo } from "../plan/observed.ts";
import { contentHash } from "../resources/hash.ts";
import { ANNOTATION } from "../resources/labels.ts";
import type { NamedCache } from "./named-cache.ts";
import type { SecretObject, StatefulSetObject } from "./shapes.ts";

/** This is below the interval between reconciles, so each of them notices a change. */
const AGE_MS_MAX = 5_000;

/**
 * Returns a hash that changes with the Secrets that a shipper reads only at startup: the bucket's credentials and its
 * CA bundle. It covers their versions and not their values, because anyone who can read the pod can see the hash.
 */
export async function shipperSecretsVersion(
  secrets: NamedCache<SecretObject>,
  { namespace, spec }: ClusterInfo,
  shipper: StatefulSetObject | undefined,
  signal: AbortSignal,
): Promise<string | undefined> {
  const { credentialsSecretRef, caSecretRef } = spec.continuousBackup?.destination.s3 ?? {};
  const names = [credentialsSecretRef, caSecretRef].flatMap((reference) => reference?.name ?? []);
  if (names.length === 0) return undefined;
  const found = await Promise.all(names.map((name) => secrets.get(namespace, name, signal, AGE_MS_MAX)));
  // A running shipper keeps working without its Secret, but a new one could not start.
  if (found.includes(undefined)) return shipper?.spec?.template?.metadata?.annotations?.[ANNOTATION.secretsVersion];
  return contentHash(found.map((secret) => [secret?.metadata.uid, secret?.metadata.resourceVersion]));
}
