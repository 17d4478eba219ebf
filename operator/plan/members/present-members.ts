import type { MemberView, View } from "../view.ts";

/**
 * Returns whether a former member is missing from the confirmed leader's configuration. If the status was lost, the
 * member itself is the evidence: a removed member reports that state, or repeatedly exits with code 0.
 */
export function isRemoved(view: View, member: MemberView): boolean {
  if (view.leader === undefined || member.configured !== undefined) return false;
  if (isRejoining(view, member)) return false;
  if (member.recorded?.id !== undefined || member.recorded?.state === "Removing") return true;
  if (member.report?.state === "removed") return true;
  const pod = member.pod;
  return pod?.running === false && pod.waitingReason === "CrashLoopBackOff" && pod.lastTermination?.exitCode === 0;
}

/** Returns whether a member has found that its volume was restored to an earlier state, and has not rejoined yet. */
export function isRolledBack({ report, configured, recorded }: MemberView): boolean {
  const id = configured?.id ?? recorded?.id;
  return report?.state === "running" && id !== undefined && (report.id !== id || report.isRolledBack === true);
}

/**
 * Returns whether a member has set diverged data aside, and waits to be added under its new ID. Replacing it would
 * delete that data with its volume.
 */
export function isStartingOver({ report, configured, recorded }: MemberView): boolean {
  const id = configured?.id ?? recorded?.id;
  const hasSetAside = report?.setAside?.some((name) => name.startsWith("diverged-")) === true;
  return hasSetAside && report.state !== "waiting" && id !== undefined && report.id !== id;
}

/**
 * The leader repairs a rolled-back or diverged member by removing its old ID and adding the new one. The operator does
 * not interfere in between, unless the removal was its own.
 */
function isRejoining({ observed, leader, spec }: View, member: MemberView): boolean {
  const { report, recorded, pod } = member;
  if (recorded?.id === undefined) return false;
  const isRestarting = pod?.lastTermination !== undefined && pod.restartCount < spec.memberReplacement.restartThreshold;
  // If the member misses a status request or restarts, the leader still knows why it was removed.
  const isExpected =
    report === undefined &&
    (pod?.running === true || isRestarting) &&
    !pod.overdue &&
    leader?.report.departedIds?.includes(recorded.id) === true;
  const hasNewId = report?.state === "running" ? report.id !== recorded.id : isStartingOver(member);
  if (!isExpected && !hasNewId) return false;
  const isRequested = observed.operations.some(({ status }) => status.memberID === recorded.id);
  return !isRequested && recorded.state !== "Removing" && recorded.state !== "Replacing";
}

/** Returns the members that count towards the cluster size, which excludes removed ones. */
export const presentMembers = (view: View): readonly MemberView[] =>
  view.members.filter((member) => !isRemoved(view, member));
