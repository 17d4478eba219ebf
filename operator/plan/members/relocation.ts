import type { RelocationStatus } from "../../api/v1alpha1/cluster-status.ts";
import { byNode, usableNodes } from "./redundancy.ts";
import { wait, type Step, type WaitStep } from "../step.ts";
import { formatTime, parseTime } from "../time.ts";
import { isHealthy, isLeader, isVoter, type MemberView, type View } from "../view.ts";

/**
 * A member that takes part makes room for another one: the new one votes before the old one goes, so that no failure more is
 * dangerous in between. Status names it; the rest follows from the size that is wanted meanwhile (`view.ts`, `scale.ts`).
 */

/** For so long nothing is tried again where no better place was found. */
const AGAIN_MS = 3_600_000;
const UNSCHEDULED_MS_MAX = 60_000;

/** Members on one node fail together. Where another node is free, one of them goes there. */
export function spreadStep(view: View): Step | undefined {
  const { spec, status } = view.observed.cluster;
  const { affinity, antiAffinity } = spec.scheduling ?? {};
  const isLeftToOthers = affinity !== undefined || antiAffinity === "Disabled" || ownAffinity(spec.podTemplate?.spec);
  if (isLeftToOthers || !view.spec.memberReplacement.enabled || status.relocation !== undefined) return undefined;
  const voters = view.members.filter(isVoter);
  if (!voters.every((member) => isHealthy(view, member) && member.pod?.ready === true)) return undefined;
  const taken = byNode(voters);
  const [node = "", crowd = []] = [...taken].toSorted(([, a], [, b]) => b.length - a.length)[0] ?? [];
  if (crowd.length < 2) return undefined;
  const member = crowd.filter((each) => !isLeader(view, each)).at(-1);
  const free = usableNodes(view).filter((name) => !taken.has(name));
  if (member === undefined || free.length === 0) return undefined;
  const others = crowd.filter((each) => each !== member).map(({ name }) => name);
  return handOver(member, `${member.name} shares ${node} with ${others.join(", ")}, and ${free.join(", ")} is free`);
}

const ownAffinity = (podSpec: Readonly<Record<string, unknown>> | undefined): boolean =>
  podSpec?.["affinity"] !== undefined;

export const handOver = ({ name }: MemberView, why: string): WaitStep => ({
  ...wait("Replacing", `Replacing ${name} with a new member: ${why}`),
  relocate: name,
});

/** Whether the other one can come first. Else the old one goes first, which frees its node. */
export const mayHandOver = (view: View, member: MemberView): boolean => {
  const { relocation } = view.observed.cluster.status;
  const isComplete = view.members.filter((each) => isVoter(each)).every((each) => isHealthy(view, each));
  return isComplete && isVoter(member) && (relocation === undefined || relocation.member === member.name);
};

/** What status says of it from now on. */
export function relocationStatus(view: View, step: Step | undefined, now: number): RelocationStatus | undefined {
  if (step?.type === "wait" && step.relocate !== undefined)
    return { member: step.relocate, startTime: formatTime(now) };
  const before = view.observed.cluster.status.relocation;
  if (before === undefined || view.leader === undefined) return before;
  if (before.member === undefined) return now - (parseTime(before.startTime) ?? 0) < AGAIN_MS ? before : undefined;
  const member = view.members.find(({ name }) => name === before.member);
  if (member?.configured === undefined) return undefined;
  return isFutile(view, member) ? { startTime: formatTime(now) } : before;
}

/** The new member finds no node, or would share one as well. */
function isFutile(view: View, leaving: MemberView): boolean {
  const neighbours = (node: string | undefined, self: MemberView): number =>
    view.members.filter((each) => each !== self && each !== leaving && each.pod?.nodeName === node).length;
  return view.members.some((member) => {
    const { pod } = member;
    if (member === leaving || isVoter(member) || pod === undefined) return false;
    if (pod.nodeName === undefined) return pod.unscheduledMs > UNSCHEDULED_MS_MAX;
    return neighbours(pod.nodeName, member) >= Math.max(1, neighbours(leaving.pod?.nodeName, leaving));
  });
}
