import { contentHash } from "../../resources/hash.ts";
import { buildVolumeClaim } from "../../resources/pvc.ts";
import type { KubernetesObject } from "../../resources/object.ts";
import { act, type Step } from "../step.ts";
import { everJoined, type MemberView, type View } from "../view.ts";

export const claimOf = (view: View, serial: number): KubernetesObject =>
  buildVolumeClaim(view.observed.cluster, view.spec.storage, serial);

/**
 * A volume claim that the API server does not change to what is wanted now, and that never held any data: it has no volume
 * yet, or one whose member says, before a founder is chosen, that it is empty. Another one takes its place.
 */
export function isReplaceable(view: View, member: MemberView): boolean {
  const { claim, report, serial } = member;
  if (claim === undefined || claim.deleting || everJoined(member)) return false;
  const isUnused = claim.phase === "Pending" || (view.clusterId === undefined && report?.state === "waiting");
  if (!isUnused) return false;
  const hash = contentHash(claimOf(view, serial));
  return view.observed.refusals.some(
    (rejection) => rejection.reason === "ObjectRefused" && rejection.name === claim.name && rejection.hash === hash,
  );
}

/** So a typo in the storage class or size costs no more than its correction. */
export function replaceClaimStep(view: View): Step | undefined {
  const claim = view.members.find((member) => isReplaceable(view, member))?.claim;
  if (claim === undefined) return undefined;
  const reason = "it holds no data, and spec.storage changed";
  return act("CreatingMembers", `Recreating PVC ${claim.name}: ${reason}`, {
    type: "deleteObject",
    apiVersion: "v1",
    kind: "PersistentVolumeClaim",
    name: claim.name,
    uid: claim.uid,
    reason,
  });
}
