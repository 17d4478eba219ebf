import { mayStop } from "../invariants.ts";
import { heirsOf, transferStep } from "./membership.ts";
import { wait, type Step } from "../step.ts";
import { majority, isLeader, type ConfirmedLeader, type MemberView, type View } from "../view.ts";

/** Of those that a person names, only as many as a majority can do without. */
function isFenced(view: View, { name }: MemberView): boolean {
  const desired = view.observed.cluster.spec.fencedMembers ?? [];
  const present = view.members.filter((member) => desired.includes(member.name)).map((member) => member.name);
  return present.slice(0, view.members.length - majority(view.members.length)).includes(name);
}

/** Whether a member shall have no pod: it stopped once, and stays so whatever happens to the others. */
export const isStopped = (view: View, member: MemberView): boolean =>
  view.hibernating || (isFenced(view, member) && member.statefulSet?.replicas === 0);

/** Stops the members that a person wants to have stopped, one after the other, while the others can do without them. */
export function fenceStep(view: View, leader: ConfirmedLeader): Step | undefined {
  const member = view.members.find((each) => isFenced(view, each) && each.pod !== undefined);
  if (member === undefined) return undefined;
  if (isStopped(view, member)) return wait("Fencing", `Waiting for ${member.name} to stop`);
  const rejection = mayStop(view, leader, member);
  if (rejection !== undefined) return rejection;
  if (isLeader(view, member)) return transferStep(leader, "Fencing", "the leader is being fenced", heirsOf(view)[0]);
  return { ...wait("Fencing", `Stopping ${member.name}`), stopMember: member.name };
}
