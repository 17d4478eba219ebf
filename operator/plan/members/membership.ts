import { hasDiverged } from "../divergence.ts";
import { mayRemove, mayStop } from "../invariants.ts";
import { act, wait, type Step, type StepReason } from "../step.ts";
import { isHealthy, isLeader, isVoter, type ConfirmedLeader, type MemberView, type View } from "../view.ts";

/**
 * Removes a member from the Raft configuration in separate reconciles: transfer leadership, stop the pod, and remove
 * the member. Its StatefulSet and volume are deleted only after the leader reports a configuration without it
 * (`discard.ts`).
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
    return transferStep(leader, reason, `${member.name} will be removed: ${why}`, leaderCandidates(view)[0]);
  }
  if (mustStopFirst(view, leader, member))
    return { ...wait(reason, `Stopping ${member.name} before removing it: ${why}`), stopMember: member.name };
  // A new leader has not heard from every voter yet, so quorum may only seem to depend on this member.
  const unheard = isRunning(member) ? view.members.find((each) => each !== member && isUnheard(each)) : undefined;
  if (unheard !== undefined)
    return wait(reason, `Waiting for the leader to hear from ${unheard.name} before stopping ${member.name}: ${why}`);
  return act(reason, `Removing ${member.name} from the configuration: ${why}`, {
    type: "removeMember",
    leader: leader.target,
    memberName: member.name,
    memberId: member.configured.id,
    reason: why,
  });
}

/**
 * Returns whether a member must be stopped before it is removed. A stopping member first redirects its clients, whereas
 * requests that it has forwarded to the leader would get no response after its removal. A member that quorum depends on
 * is removed while it is still running.
 */
function mustStopFirst(view: View, leader: ConfirmedLeader, member: MemberView): boolean {
  const { pod, statefulSet } = member;
  if (pod === undefined || pod.overdue) return false;
  const mayHaveClients = isHealthy(view, member) || isRunning(member);
  return statefulSet?.replicas === 0 || (mayHaveClients && mayStop(view, leader, member) === undefined);
}

/** Returns whether a member says that it runs, even if its pod is terminating or the leader has not heard from it. */
const isRunning = ({ report, configured }: MemberView): boolean =>
  report?.state === "running" && report.id === configured?.id && !hasDiverged(report);

const isUnheard = (member: MemberView): boolean =>
  isVoter(member) && member.configured?.active === false && isRunning(member);

/** Returns the voters that can become the leader now. */
export const leaderCandidates = (view: View): readonly MemberView[] =>
  view.members.filter(
    (member) =>
      member.configured?.learner === false &&
      !isLeader(view, member) &&
      isHealthy(view, member) &&
      member.configured.caughtUp,
  );

/** Transfers leadership, or waits until there is a candidate. */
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
