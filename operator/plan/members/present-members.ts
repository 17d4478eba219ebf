import type { MemberView, View } from "../view.ts";

/**
 * Returns whether a former member is missing from the confirmed leader's configuration. If the status was lost, the
 * member itself is the evidence: a removed member reports that state, or repeatedly exits with code 0.
 */
export function isRemoved(view: View, member: MemberView): boolean {
  if (view.leader === undefined || member.configured !== undefined) return false;
  if (member.recorded?.id !== undefined || member.recorded?.state === "Removing") return true;
  if (member.report?.state === "removed") return true;
  const pod = member.pod;
  return pod?.running === false && pod.waitingReason === "CrashLoopBackOff" && pod.lastTermination?.exitCode === 0;
}

/** Returns the members that count towards the cluster size, which excludes removed ones. */
export const presentMembers = (view: View): readonly MemberView[] =>
  view.members.filter((member) => !isRemoved(view, member));
