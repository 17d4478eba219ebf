import { mayRemove, mayStop } from "../invariants.ts";
import { act, wait, type Step, type StepReason } from "../step.ts";
import { isHealthy, isLeader, type ConfirmedLeader, type MemberView, type View } from "../view.ts";

/**
 * Takes a member out of the Raft configuration: leadership away first, then its pod, then the removal, each in a pass of its
 * own. Its StatefulSet and volume follow only when the leader shows a configuration without it (`discard`).
 */
export function removeStep(
  view: View,
  leader: ConfirmedLeader,
  member: MemberView,
  reason: StepReason,
  why: string,
): Step | undefined {
  if (member.configured === undefined) return undefined;
  const rejection = mayRemove(view, leader, member);
  if (rejection !== undefined)
    return { ...rejection, reason, message: `Cannot remove ${member.name} yet (${why}). ${rejection.message}` };
  if (isLeader(view, member)) {
    return transferStep(leader, reason, `${member.name} will be removed: ${why}`, heirsOf(view)[0]);
  }
  if (mustStopFirst(view, leader, member))
    return { ...wait(reason, `Stopping ${member.name} before removing it: ${why}`), stopMember: member.name };
  return act(reason, `Removing ${member.name} from the configuration: ${why}`, {
    type: "removeMember",
    leader: leader.target,
    memberName: member.name,
    memberId: member.configured.id,
    reason: why,
  });
}

/**
 * A member that is told to stop sends its clients to others first; what it had passed on to the leader when it was removed
 * would get no answer. Where a majority needs it until the end, it is removed as it runs.
 */
function mustStopFirst(view: View, leader: ConfirmedLeader, member: MemberView): boolean {
  const { pod, statefulSet } = member;
  if (pod === undefined || pod.overdue) return false;
  return statefulSet?.replicas === 0 || (isHealthy(view, member) && mayStop(view, leader, member) === undefined);
}

/** Voters that can take the lead now. */
export const heirsOf = (view: View): readonly MemberView[] =>
  view.members.filter(
    (member) =>
      member.configured?.learner === false &&
      !isLeader(view, member) &&
      isHealthy(view, member) &&
      member.configured.caughtUp,
  );

/** Moves leadership, or waits for an heir. */
export function transferStep(
  leader: ConfirmedLeader,
  reason: StepReason,
  why: string,
  heir: MemberView | undefined,
): Step {
  if (heir?.configured === undefined) return wait(reason, `No other voter can become the leader yet: ${why}`);
  return act(reason, `Transferring leadership from ${leader.report.name} to ${heir.name}: ${why}`, {
    type: "transferLeadership",
    leader: leader.target,
    toName: heir.name,
    toId: heir.configured.id,
    reason: why,
  });
}
