import type { OperationInfo } from "../plan/observed.ts";
import { ANNOTATION } from "../resources/labels.ts";
import type { ObjectMeta } from "../runtime/kubernetes-object.ts";
import type { CacheSet } from "./caches.ts";
import { identityOf } from "./object-info.ts";

/** The labels and annotations with which Argo CD, Flux, Fleet and Config Sync mark the objects that they keep in sync. */
const TRACKING_KEYS = [
  "argocd.argoproj.io/tracking-id",
  "argocd.argoproj.io/instance",
  "kustomize.toolkit.fluxcd.io/name",
  "helm.toolkit.fluxcd.io/name",
  "objectset.rio.cattle.io/id",
  "configmanagement.gke.io/managed",
];

function isTracked({ labels, annotations, managedFields = [] }: ObjectMeta): boolean {
  const keys = { ...labels, ...annotations };
  // Argo CD creates a hook only during a sync. Before version 3, it marks objects with a label that others use too.
  if ("argocd.argoproj.io/hook" in keys) return false;
  return (
    TRACKING_KEYS.some((key) => key in keys) || managedFields.some(({ manager }) => manager === "argocd-controller")
  );
}

/** Returns a cluster's operations in creation order. */
export const operationsOf = (
  { operations }: Pick<CacheSet, "operations">,
  cluster: { readonly namespace: string; readonly name: string },
): readonly OperationInfo[] =>
  operations
    .values()
    .filter(({ metadata, spec }) => metadata.namespace === cluster.namespace && spec.clusterRef.name === cluster.name)
    .map((object) => ({
      ...identityOf(object),
      spec: object.spec,
      status: object.status ?? {},
      record: object.metadata.annotations?.[ANNOTATION.operationRecord],
      isTracked: isTracked(object.metadata),
    }))
    .toSorted((a, b) => a.createdAt - b.createdAt || (a.name < b.name ? -1 : 1));
