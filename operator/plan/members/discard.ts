import { memberSecretName } from "../../resources/names.ts";
import type { DecisiveAction } from "../actions.ts";
import { isRemoved, presentMembers } from "./present-members.ts";
import { act, wait, type Step, type StepReason } from "../step.ts";
import { parseTime } from "../time.ts";
import { everJoined, type MemberView, type View } from "../view.ts";

/**
 * Returns removed members whose pod still occupies a node or could be recreated. A new member waits for them, because
 * the scheduler would count the old pod and place the new one next to another member, even though a node is about to
 * become free. A pod on an unreachable node is ignored: nothing is scheduled there, and it may never terminate.
 */
export const membersOccupyingNodes = (view: View): readonly MemberView[] =>
  view.members.filter(
    (member) => isRemoved(view, member) && (member.statefulSet !== undefined || member.pod?.overdue === false),
  );

/**
 * Returns members beyond the desired count that never joined, newest first. They hold no data and can simply be
 * deleted. Returns none while a bootstrapped cluster has no leader, because it is then unknown who has joined.
 */
export function surplusMembers(view: View): readonly MemberView[] {
  if (view.clusterId !== undefined && view.leader === undefined) return [];
  const surplus = Math.max(0, presentMembers(view).length - view.desired);
  return presentMembers(view)
    .filter((member) => !everJoined(member) && (member.report?.state ?? "waiting") === "waiting")
    .toReversed()
    .slice(0, surplus);
}

/** Returns the members whose objects are no longer created or renewed. */
export const discardedMembers = (view: View): readonly MemberView[] => [
  ...view.members.filter((member) => isRemoved(view, member)),
  ...surplusMembers(view),
];

/**
 * Returns whether to keep a discarded member's volume. `whenScaled` applies to removed members. After the status is
 * rebuilt, it is unknown whether a member ever joined, and a volume older than the status may hold data. Such a volume
 * is deleted only if it is empty.
 */
export function keepsVolume(view: View, member: MemberView): boolean {
  const { founding, bootstrapTime = "" } = view.observed.cluster.status;
  const isRetained = view.spec.storage.whenScaled === "Retain";
  if (view.clusterId === undefined || founding !== undefined || everJoined(member))
    return isRetained && isRemoved(view, member);
  const isInherited = (member.claim?.createdAt ?? Infinity) <= (parseTime(bootstrapTime) ?? Infinity);
  return (isRetained || isInherited) && member.report?.state !== "waiting";
}

export function surplusStep(view: View): Step | undefined {
  return firstStep(surplusMembers(view), (member) =>
    discardStep(view, member, {
      reason: "ScalingDown",
      why: "it is not needed",
      deleteVolume: !keepsVolume(view, member),
    }),
  );
}

/**
 * Cleans up after removed members. The first reconcile only records the state Removing. Objects are deleted once a
 * later observation still shows the member outside the configuration.
 */
export function clearRemovedStep(view: View): Step | undefined {
  const removed = view.members.filter((member) => isRemoved(view, member));
  return firstStep(removed, (member) =>
    member.recorded?.state === "Removing"
      ? discardStep(view, member, {
          reason: "RemovingMember",
          why: "it was removed from the configuration",
          deleteVolume: !keepsVolume(view, member),
        })
      : wait("RemovingMember", `${member.name} was removed from the configuration`),
  );
}

/** Stops a former member. Its volume is kept. */
export const retireStep = (view: View, member: MemberView): Step | undefined =>
  discardStep(view, member, {
    reason: "Restoring",
    why: "it belongs to an earlier state of the cluster",
    deleteVolume: false,
  });

/** Returns the discarded members that have no objects left, and can be dropped from the status. */
export function forgottenMembers(view: View): ReadonlySet<string> {
  const forgotten = discardedMembers(view).filter((member) => {
    const keepVolume = keepsVolume(view, member);
    const { statefulSet, pod, claim } = member;
    return (
      statefulSet === undefined && pod === undefined && (claim === undefined || keepVolume) && !secretOf(view, member)
    );
  });
  return new Set(forgotten.map((member) => member.name));
}

const secretOf = (view: View, member: MemberView) =>
  view.observed.secrets.find((secret) => secret.name === memberSecretName(member.name));

function firstStep(members: readonly MemberView[], stepOf: (member: MemberView) => Step | undefined): Step | undefined {
  for (const member of members) {
    const step = stepOf(member);
    if (step !== undefined) return step;
  }
  return undefined;
}

/**
 * Deletes the objects of a member outside the configuration, one per reconcile: the StatefulSet with its pod, the PVC
 * if `deleteVolume` is set, and then the certificates. Returns undefined if nothing is left or nothing can be done.
 */
function discardStep(
  view: View,
  member: MemberView,
  options: { readonly reason: StepReason; readonly why: string; readonly deleteVolume: boolean },
): Step | undefined {
  const { statefulSet, pod, claim } = member;
  if (statefulSet !== undefined) {
    if (statefulSet.deleting) return wait(options.reason, `Waiting for StatefulSet ${member.name} to be deleted`);
    return deleteObject(options, "apps/v1", "StatefulSet", statefulSet);
  }
  // The cluster does not wait for a pod that may never terminate. Its volume is kept until it does.
  if (pod?.overdue === true) return undefined;
  // A restored pod has no owner until its StatefulSet is restored too.
  if (pod?.deleting === false && pod.controllerUid === undefined) return deleteObject(options, "v1", "Pod", pod);
  if (pod !== undefined) return wait(options.reason, `Waiting for pod ${pod.name} to terminate`);
  if (options.deleteVolume && claim !== undefined) {
    if (claim.deleting) return wait(options.reason, `Waiting for PVC ${claim.name} to be deleted`);
    return deleteObject(options, "v1", "PersistentVolumeClaim", claim);
  }
  const secret = secretOf(view, member);
  return secret === undefined || secret.deleting ? undefined : deleteObject(options, "v1", "Secret", secret);
}

type DeletableKind = Extract<DecisiveAction, { type: "deleteObject" }>["kind"];

function deleteObject(
  options: { readonly reason: StepReason; readonly why: string },
  apiVersion: string,
  kind: DeletableKind,
  object: { readonly name: string; readonly uid: string },
): Step {
  return act(options.reason, `Deleting ${kind} ${object.name}: ${options.why}`, {
    type: "deleteObject",
    apiVersion,
    kind,
    name: object.name,
    uid: object.uid,
    reason: options.why,
  });
}
