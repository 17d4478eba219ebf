import { clusterLabels, selectorLabels } from "./labels.ts";
import { podDisruptionBudgetName, type ClusterName } from "./names.ts";
import type { KubernetesObject } from "./object.ts";
import { ownerReference } from "./owner.ts";

/**
 * Prevents node drains from breaking quorum.
 *
 * @param minAvailable - the number of pods, minus the voters that quorum can spare
 */
export function buildPodDisruptionBudget(cluster: ClusterName, minAvailable: number): KubernetesObject {
  return {
    apiVersion: "policy/v1",
    kind: "PodDisruptionBudget",
    metadata: {
      name: podDisruptionBudgetName(cluster),
      namespace: cluster.namespace,
      labels: clusterLabels(cluster),
      ownerReferences: [ownerReference(cluster)],
    },
    spec: { minAvailable, selector: { matchLabels: selectorLabels(cluster) } },
  };
}
