import { clusterLabels, memberLabels } from "./labels.ts";
import { memberSecretName, type ClusterName } from "./names.ts";
import type { KubernetesObject } from "./object.ts";
import { ownerReference } from "./owner.ts";

/** Builds a TLS Secret without its data, which only the executor handles. */
export function buildTlsSecret(
  cluster: ClusterName,
  name: string,
  annotations: Readonly<Record<string, string>> = {},
): KubernetesObject {
  const { metadata, ...rest } = secret(cluster, name, clusterLabels(cluster), "kubernetes.io/tls");
  return { ...rest, metadata: { ...metadata, annotations } };
}

/** Builds the Secret for a member's certificates. It is Opaque because it holds two key pairs. */
export function buildMemberSecret(cluster: ClusterName, member: string): KubernetesObject {
  return secret(cluster, memberSecretName(member), memberLabels(cluster, member), "Opaque");
}

function secret(cluster: ClusterName, name: string, labels: Record<string, string>, type: string): KubernetesObject {
  return {
    apiVersion: "v1",
    kind: "Secret",
    metadata: { name, namespace: cluster.namespace, labels, ownerReferences: [ownerReference(cluster)] },
    type,
  };
}
