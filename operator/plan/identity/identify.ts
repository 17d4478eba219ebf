import { type ClusterName, objectUid, volumeClaimSerial } from "../../resources/names.ts";
import { volumeRecordOf } from "../../resources/volume-record.ts";
import type { AdoptAction } from "../actions.ts";
import type { ClusterInfo, ObjectInfo, Observed } from "../observed.ts";
import { adoptableCluster, asksForOtherData, clusterUidOf, isVolume, retainedClusters } from "./retained.ts";

/** Returns the cluster under the given identity. */
export function withIdentity<Cluster extends ClusterName>(cluster: Cluster, uid: string): Cluster {
  const object = objectUid(cluster);
  return { ...cluster, uid, adoptedBy: uid === object ? undefined : object };
}

/**
 * Determines the cluster identity of a ConcordCluster (adr/0006). A new object continues an earlier cluster of the same
 * name if that cluster's objects were restored, or if its volumes remain and the spec asks to adopt them. The decision
 * is final once the object has members or owns anything.
 *
 * @param cluster - with the identity that its status records
 * @param labelled - all objects in the namespace that are labelled with the cluster's name
 */
export function identify(
  cluster: ClusterInfo,
  labelled: readonly ObjectInfo[],
): Pick<Observed, "cluster" | "leftovers"> {
  const uid = identityOf(cluster, labelled);
  return {
    cluster: withIdentity(cluster, uid),
    leftovers: labelled.filter((each) => isUnowned(each) && clusterUidOf(each) !== uid),
  };
}

function identityOf(cluster: ClusterInfo, labelled: readonly ObjectInfo[]): string {
  const owned = labelled.find(({ controllerUid }) => controllerUid === objectUid(cluster));
  if (owned !== undefined) return clusterUidOf(owned) ?? cluster.uid;
  const { members = [], clusterID, renewal } = cluster.status;
  if (members.length > 0 || clusterID !== undefined || renewal !== undefined) return cluster.uid;

  const unowned = labelled.filter(isUnowned);
  const retained = retainedClusters(unowned);
  // Deleting a ConcordCluster leaves only PVCs behind, so any other object was restored or deliberately orphaned.
  const restored = unowned.filter((each) => !isVolume(each)).map(clusterUidOf)[0];
  const record = retained.find(({ uid }) => uid === restored)?.record;
  // If the ConcordCluster was itself restored, its `bootstrap.restore` is old and does not request other data.
  if (restored !== undefined && (cluster.isRestored === true || !asksForOtherData(cluster.spec, record)))
    return restored;
  return adoptableCluster(cluster, retained)?.uid ?? objectUid(cluster);
}

const isUnowned = (object: ObjectInfo): boolean =>
  object.controllerUid === undefined && !object.deleting && clusterUidOf(object) !== undefined;

/**
 * Returns whether the status describes other objects than those that exist. That happens if a tool restores it together
 * with its object, or if it was rebuilt from old volumes before the newer ones were restored.
 */
export function isStatusObsolete({ cluster, objects, volumeClaims }: Observed): boolean {
  const { identity, members = [], renewal } = cluster.status;
  const object = objectUid(cluster);
  if (identity !== undefined && identity.objectUID !== object) return true;
  // Releases up to 0.3.0 record no identity, but derive the names of their PVCs from the object's UID.
  const isOfOtherObject = members.some(
    ({ volumeClaimName }) => volumeClaimSerial({ ...cluster, uid: object }, volumeClaimName) === undefined,
  );
  if (identity === undefined && isOfOtherObject && objects.every((each) => each.controllerUid !== object)) return true;

  const firstSerial = Math.max(1, ...volumeClaims.map((claim) => volumeRecordOf(claim)?.firstSerial ?? 1));
  const isFormer = (name: string): boolean => (volumeClaimSerial(cluster, name) ?? Infinity) < firstSerial;
  const isBehind = (renewal?.firstMemberSerial ?? 1) < firstSerial;
  return isBehind && members.length > 0 && members.every(({ volumeClaimName }) => isFormer(volumeClaimName));
}

/**
 * Adopts the objects that have lost their owner reference. Call it only if all objects belong to the cluster
 * (`OwnObjectsOnly`). Secrets come first: they are never listed, so they alone could not identify the cluster.
 */
export const planAdoption = ({ secrets, objects, statefulSets }: Observed): readonly AdoptAction[] =>
  [...secrets, ...objects, ...statefulSets]
    .filter(({ controllerUid, deleting }) => controllerUid === undefined && !deleting)
    .map(({ kind, name, uid }) => ({ type: "adopt", kind, name, uid }));
