import type { RelocationStatus } from "../../api/v1alpha1/cluster-status.ts";
import { LABEL } from "../../resources/labels.ts";
import { hasOtherClass } from "./claims.ts";
import { byNode, usableNodes } from "./redundancy.ts";
import { wait, type Step, type WaitStep } from "../step.ts";
import { formatTime, parseTime } from "../time.ts";
import { isHealthy, isLeader, isVoter, type MemberView, type View } from "../view.ts";

/**
 * Replaces a healthy member. The new member becomes a voter before the old one is removed, so fault tolerance is never
 * reduced. The status names the old member, and the rest follows from a temporarily larger desired size (`view.ts`,
 * `scale.ts`).
 */

/** Time before another attempt, after no better node was found. */
const RETRY_MS = 3_600_000;
const UNSCHEDULED_MS_MAX = 60_000;

/** Members on the same node fail together, so one of them is moved when another node is free. */
export function spreadStep(view: View): Step | undefined {
  const { spec, status } = view.observed.cluster;
  const { affinity, antiAffinity } = spec.scheduling ?? {};
  const hasCustomPlacement =
    affinity !== undefined || antiAffinity === "Disabled" || ownAffinity(spec.podTemplate?.spec);
  if (hasCustomPlacement || !view.spec.memberReplacement.enabled || status.relocation !== undefined) return undefined;
  const voters = view.members.filter(isVoter);
  if (!voters.every((member) => isHealthy(view, member) && member.pod?.ready === true)) return undefined;
  const taken = byNode(voters);
  const [node = "", crowd = []] = [...taken].toSorted(([, a], [, b]) => b.length - a.length)[0] ?? [];
  if (crowd.length < 2) return undefined;
  const member = crowd.filter((each) => !isLeader(view, each)).at(-1);
  const free = usableNodes(view).filter((name) => !taken.has(name));
  if (member === undefined || free.length === 0) return undefined;
  const others = crowd.filter((each) => each !== member).map(({ name }) => name);
  return relocateStep(
    member,
    `${member.name} shares ${node} with ${others.join(", ")}, and ${free.join(", ")} is free`,
  );
}

const ownAffinity = (podSpec: Readonly<Record<string, unknown>> | undefined): boolean =>
  podSpec?.["affinity"] !== undefined;

export const relocateStep = ({ name }: MemberView, why: string): WaitStep => ({
  ...wait("Replacing", `Replacing ${name} with a new member: ${why}`),
  relocate: name,
});

/** Returns whether the new member can be added first. Otherwise the old one is removed first, which frees its node. */
export const mayRelocate = (view: View, member: MemberView): boolean => {
  const { relocation } = view.observed.cluster.status;
  const isComplete = view.members.filter((each) => isVoter(each)).every((each) => isHealthy(view, each));
  return isComplete && isVoter(member) && (relocation === undefined || relocation.member === member.name);
};

export function relocationStatus(view: View, step: Step | undefined, now: number): RelocationStatus | undefined {
  const { storageClassName } = view.spec.storage;
  const started = view.members.find(({ name }) => step?.type === "wait" && name === step.relocate);
  if (started !== undefined) {
    const isMoving = storageClassName !== undefined && hasOtherClass(view, started);
    return { member: started.name, ...(isMoving && { storageClassName }), startTime: formatTime(now) };
  }
  const before = view.observed.cluster.status.relocation;
  if (before === undefined || view.leader === undefined) return before;
  if (before.member === undefined) return now - (parseTime(before.startTime) ?? 0) < RETRY_MS ? before : undefined;
  const member = view.members.find(({ name }) => name === before.member);
  if (member?.configured === undefined) return undefined;
  // A storage class change needs no better node, so it is never abandoned. A replacement that cannot start is reported.
  if (storageClassName !== undefined && hasOtherClass(view, member)) return { ...before, storageClassName };
  if (before.storageClassName !== undefined) return undefined;
  return hasNoBetterNode(view, member) ? { startTime: formatTime(now) } : before;
}

/** Returns whether the new member is unschedulable, or would also share a node. */
function hasNoBetterNode(view: View, leaving: MemberView): boolean {
  const neighbours = (node: string | undefined, self: MemberView): number =>
    view.members.filter((each) => each !== self && each !== leaving && each.pod?.nodeName === node).length;
  return view.members.some((member) => {
    const { pod } = member;
    if (member === leaving || isVoter(member) || pod === undefined) return false;
    if (pod.nodeName === undefined) return pod.unscheduledMs > UNSCHEDULED_MS_MAX;
    return neighbours(pod.nodeName, member) >= Math.max(1, neighbours(leaving.pod?.nodeName, leaving));
  });
}

/**
 * Returns whether a voter is kept out of client traffic, because it exists only to help replace a single member. One of
 * the last two voters cannot stop before it is removed, so its clients' requests would fail.
 */
export function isStandby(view: View, member: MemberView): boolean {
  const leads = view.leader === undefined ? member.recorded?.role === "Leader" : isLeader(view, member);
  return view.spec.replicas === 1 && !leads && member.pod !== undefined && member.pod.labels[LABEL.serving] !== "true";
}
