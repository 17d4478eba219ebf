import { API_VERSION, KIND } from "../api/v1alpha1/cluster.ts";
import { type ClusterName, objectUid } from "./names.ts";
import type { OwnerReference } from "./object.ts";

/**
 * Makes the ConcordCluster the owner of an object, so that the object is garbage-collected with it.
 *
 * The reference of an adopted cluster is not marked as the controller. An operator up to 0.3.0 would rewrite such a
 * cluster under the wrong identity, but changes nothing while it sees objects that it does not control.
 */
export const ownerReference = (cluster: ClusterName): OwnerReference => ({
  apiVersion: API_VERSION,
  kind: KIND,
  name: cluster.name,
  uid: objectUid(cluster),
  controller: cluster.adoptedBy === undefined,
  blockOwnerDeletion: true,
});

/** Makes a PVC an owner of an object. Kubernetes deletes an object only when all of its owners are gone. */
export const volumeOwnerReference = ({
  name,
  uid,
}: {
  readonly name: string;
  readonly uid: string;
}): OwnerReference => ({
  apiVersion: "v1",
  kind: "PersistentVolumeClaim",
  name,
  uid,
  controller: false,
  blockOwnerDeletion: false,
});
