import { ANNOTATION } from "../../resources/labels.ts";
import { volumeClaimName, volumeClaimSerial } from "../../resources/names.ts";
import type { KubernetesObject } from "../../resources/object.ts";
import { buildVolumeClaim } from "../../resources/pvc.ts";
import type { VolumeClaimInfo } from "../observed.ts";
import { everJoined, type MemberView, type View } from "../view.ts";
import { volumeSize } from "./volume-size.ts";

/** The annotation's value for an unset storage class. It cannot collide with a real class name. */
const DEFAULT_CLASS = "(default)";

/**
 * Returns whether a PVC's storage class differs from the spec's. An unset class matches every PVC. The class that the
 * PVC was requested with also matches, because an admission policy that rewrote it would also rewrite a replacement.
 */
const isOfOtherClass = (view: View, claim: VolumeClaimInfo): boolean =>
  ![undefined, claim.storageClassName ?? "", requestedClass(view, claim)].includes(view.spec.storage.storageClassName);

/**
 * Returns the class that a PVC was requested with. Releases up to 0.3.0 did not record it, so the spec's class is
 * assumed if such a release reported the current spec as Ready.
 */
function requestedClass({ spec, observed }: View, claim: VolumeClaimInfo | undefined): string | undefined {
  const { status, generation } = observed.cluster;
  const ready = status.identity === undefined ? status.conditions?.find(({ type }) => type === "Ready") : undefined;
  const wasAccepted = ready?.status === "True" && ready.observedGeneration === generation;
  return claim?.annotations[ANNOTATION.storageClass] ?? (wasAccepted ? spec.storage.storageClassName : undefined);
}

export const hasOtherClass = (view: View, { claim }: MemberView): boolean =>
  claim !== undefined && isOfOtherClass(view, claim);

/** Returns whether a member may still get another PVC, because it is known not to have joined a cluster. */
export const isNewcomer = (view: View, member: MemberView): boolean =>
  !everJoined(member) &&
  (member.report?.state ?? "waiting") === "waiting" &&
  (view.clusterId === undefined || view.leader !== undefined);

/** Builds the desired PVC of a member. One that may hold data keeps its class, which Kubernetes cannot change. */
export function claimOf(view: View, serial: number): KubernetesObject {
  const { cluster, volumeClaims } = view.observed;
  const storage = { ...view.spec.storage, size: volumeSize(view, serial) };
  const desired = storage.storageClassName ?? DEFAULT_CLASS;
  const claim = volumeClaims.find(({ name }) => name === volumeClaimName(cluster, serial));
  const isNew = view.members.some((member) => member.serial === serial && isNewcomer(view, member));
  const recorded = requestedClass(view, claim);
  if (claim === undefined || (isNew && recorded !== desired)) return build(view, serial, storage, desired);
  const requested = recorded ?? (desired === DEFAULT_CLASS ? desired : (claim.storageClassName ?? DEFAULT_CLASS));
  // A server-side apply must repeat a class that it has set, and must not take over one that Kubernetes filled in.
  const storageClassName = requested === DEFAULT_CLASS ? undefined : claim.storageClassName;
  // A volume that will be replaced, or that no member uses, is not expanded. Its class may not even allow that.
  const isMember = view.members.some((member) => member.serial === serial);
  const isKept = isMember && !isOfOtherClass(view, claim);
  // A volume retained from an earlier member stays retained, even if the policy has changed since.
  const whenDeleted = isMember || claim.controllerUid !== undefined ? storage.whenDeleted : "Retain";
  return build(
    view,
    serial,
    { ...storage, storageClassName, whenDeleted, ...(!isKept && { size: claim.requestedSize }) },
    requested,
  );
}

function build(view: View, serial: number, storage: View["spec"]["storage"], requested: string): KubernetesObject {
  const claim = buildVolumeClaim(view.observed.cluster, storage, serial, view.record);
  const annotations = { ...claim.metadata.annotations, [ANNOTATION.storageClass]: requested };
  return { ...claim, metadata: { ...claim.metadata, annotations } };
}

/** Returns the PVCs of earlier members with their manifests, which keep their record and their owner up to date. */
export const earlierClaims = (view: View): readonly (readonly [KubernetesObject, VolumeClaimInfo])[] =>
  view.observed.volumeClaims.flatMap((claim) => {
    const serial = volumeClaimSerial(view.observed.cluster, claim.name);
    const isMember = view.members.some((member) => member.serial === serial);
    return serial === undefined || isMember ? [] : [[claimOf(view, serial), claim]];
  });
