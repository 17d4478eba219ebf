import { NAME } from "../api/v1alpha1/deletion-protection.ts";
import { isForbidden } from "../runtime/api-error.ts";
import { type KubernetesObject, RESOURCES } from "../runtime/kubernetes-object.ts";
import type { RestClient } from "../runtime/rest-client.ts";
import { NamedCache } from "./named-cache.ts";

const AGE_MS_MAX = 10_000;

/** Reads the admission policy behind `spec.deletionProtection`, and its binding. */
export class DeletionPolicy {
  readonly #caches: readonly NamedCache<KubernetesObject>[];

  constructor(client: RestClient) {
    const types = [RESOURCES.admissionPolicies, RESOURCES.admissionPolicyBindings];
    this.#caches = types.map((type) => new NamedCache(client, type, { ageMsMax: AGE_MS_MAX }));
  }

  /** Returns undefined if the operator may not read them. */
  async isInstalled(signal: AbortSignal): Promise<boolean | undefined> {
    try {
      const objects = await Promise.all(this.#caches.map((cache) => cache.get("", NAME, signal)));
      return !objects.includes(undefined);
    } catch (error) {
      if (isForbidden(error)) return undefined;
      throw error;
    }
  }
}
