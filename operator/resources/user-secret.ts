import { API_VERSION } from "../api/v1alpha1/cluster.ts";
import { USER_KIND } from "../api/v1alpha1/user.ts";
import { ANNOTATION, LABEL, MANAGED_BY } from "./labels.ts";
import { CLIENT_PORT, type ClusterName, serviceHost, serviceUrl, userSecretName } from "./names.ts";
import type { KubernetesObject } from "./object.ts";

/** The Secret of a ConcordUser without its data. */
export function buildUserSecret(
  { name, namespace, uid }: { readonly name: string; readonly namespace: string; readonly uid: string },
  clusterId: string,
  rotatedAt: string,
): KubernetesObject {
  return {
    apiVersion: "v1",
    kind: "Secret",
    metadata: {
      name: userSecretName(name),
      namespace,
      labels: { [LABEL.managedBy]: MANAGED_BY, [LABEL.user]: name },
      annotations: { [ANNOTATION.clusterId]: clusterId, [ANNOTATION.rotatedAt]: rotatedAt },
      ownerReferences: [
        { apiVersion: API_VERSION, kind: USER_KIND, name, uid, controller: true, blockOwnerDeletion: false },
      ],
    },
    type: "servicebinding.io/concord",
  };
}

/** Returns the Secret's contents other than tokens, using the key names of the Service Binding specification. */
export function connectionData(cluster: ClusterName, username: string, authorities: string): Record<string, string> {
  const host = serviceHost(cluster);
  const port = String(CLIENT_PORT);
  return { type: "concord", endpoints: serviceUrl(cluster), host, port, username, "ca.crt": authorities };
}
