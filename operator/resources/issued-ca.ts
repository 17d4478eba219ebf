import type { IssuerRef } from "../api/v1alpha1/tls.ts";
import { clusterLabels } from "./labels.ts";
import { issuedCaName, type CaKind, type ClusterName } from "./names.ts";
import type { KubernetesObject } from "./object.ts";
import { ownerReference } from "./owner.ts";

/** Builds the cert-manager Certificate that requests a CA. The result is stored in a Secret with the same name. */
export function buildIssuedCa(
  cluster: ClusterName,
  ca: CaKind,
  { name, kind = "Issuer", group = "cert-manager.io" }: IssuerRef,
  durationSeconds: number,
): KubernetesObject {
  const secretName = issuedCaName(cluster, ca);
  return {
    apiVersion: "cert-manager.io/v1",
    kind: "Certificate",
    metadata: {
      name: secretName,
      namespace: cluster.namespace,
      labels: clusterLabels(cluster),
      ownerReferences: [ownerReference(cluster)],
    },
    spec: {
      secretName,
      isCA: true,
      commonName: `${cluster.name} ${ca} CA`,
      duration: `${durationSeconds}s`,
      privateKey: { algorithm: "ECDSA", size: 256 },
      issuerRef: { name, kind, group },
    },
  };
}
