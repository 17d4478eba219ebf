import { buildDeletionProtection } from "../api/v1alpha1/deletion-protection.ts";
import type { KubernetesObject } from "../runtime/kubernetes-object.ts";
import type { Logger } from "../runtime/logger.ts";
import type { RestClient } from "../runtime/rest-client.ts";

/** Applies the policy for `spec.deletionProtection`. The operator works without it, so a failure is only logged. */
export async function applyDeletionProtection(client: RestClient, log: Logger, signal: AbortSignal): Promise<void> {
  try {
    for (const object of buildDeletionProtection()) {
      await client.apply(object as unknown as KubernetesObject, { signal });
    }
  } catch (error) {
    log.error(
      { event: "reconcile.deletion_unprotected", err: error },
      "spec.deletionProtection is not enforced: apply crds/deletion-protection.yaml",
    );
  }
}
