import { isRemoved } from "../members/present-members.ts";
import { isStopped } from "../members/fencing.ts";
import type { Problem } from "../observed.ts";
import type { MemberView, View } from "../view.ts";

/** A problem that prevents one member from starting or following the leader. */
export interface MemberProblem extends Problem {
  readonly member: string;
}

/** Returns the known problems of all members that should be running but are not ready. */
export const problemsOf = (view: View): readonly MemberProblem[] =>
  view.members
    .filter((member) => !isRemoved(view, member) && !isStopped(view, member) && member.pod?.ready !== true)
    .flatMap((member) => {
      const problem = problemOf(view, member);
      return problem === undefined ? [] : [{ member: member.name, ...problem }];
    });

const CORRECT_TEMPLATE = "Correct spec.podTemplate, or create the missing object";
const CHECK_VOLUME = "Check the storage driver, and make sure that the volume is not still attached to another node";

/** The next step for each reason. Kubernetes reports the cause, but does not know the fields of a ConcordCluster. */
const NEXT_STEPS: Readonly<Record<string, string>> = {
  Unschedulable: "Add nodes, lower spec.resources.requests, or relax spec.scheduling",
  Pulling: "If this takes long, check spec.image and the node's access to the registry",
  ImagePullBackOff: "Correct spec.image, or add spec.image.pullSecrets",
  ErrImageNeverPull: "Correct spec.image, or load the image onto the node",
  InvalidImageName: "Correct spec.image",
  CrashLoopBackOff: "Check spec.config, and read the log with kubectl logs --previous",
  OOMKilled: "Raise spec.resources.limits.memory",
  CreateContainerConfigError: CORRECT_TEMPLATE,
  CreateContainerError: CORRECT_TEMPLATE,
  RunContainerError: CORRECT_TEMPLATE,
  FailedCreate: "Change the namespace's quota or policy, or adjust the spec to satisfy it",
  ProvisioningFailed: "Check spec.storage.storageClassName and its provisioner",
  FailedBinding: "Set spec.storage.storageClassName, or configure a default StorageClass",
  FailedMount: CHECK_VOLUME,
  FailedAttachVolume: CHECK_VOLUME,
  Isolated: "Check the network, and make sure that no NetworkPolicy blocks port 2380",
};

/** Formats causes, then each next step once: `prod-m4: Unschedulable: 0/3 nodes are available. Add nodes, …`. */
export function problemText(problems: readonly MemberProblem[]): string {
  const causes = problems.map(({ member, reason, message }) =>
    [member, reason, message.replace(/\.$/, "")].filter((part) => part !== "").join(": "),
  );
  const steps = new Set(problems.flatMap(({ reason }) => NEXT_STEPS[reason] ?? []));
  return [...causes, ...steps].join(". ");
}

/** Finds the root cause. A pod on a lost node, or without its volume, only reports that it is waiting. */
function problemOf(view: View, member: MemberView): Problem | undefined {
  const { pod, claim, statefulSet, report, configured } = member;
  const incidentOf = (object: { readonly uid: string } | undefined): Problem | undefined => {
    const incident = view.observed.incidents.find(({ uid }) => uid === object?.uid);
    return incident && { reason: incident.reason, message: incident.message };
  };
  const node = view.observed.nodes.find(({ name }) => name === pod?.nodeName);
  if (node !== undefined && node.silentMs > 0) {
    return {
      reason: "NodeNotReady",
      message: `node ${node.name} ${node.gone ? "was deleted" : "is not responding"}${replacementNote(view, member)}`,
    };
  }
  const unbound = claim?.phase === "Pending" ? incidentOf(claim) : undefined;
  if (unbound !== undefined) return { ...unbound, message: `PVC ${claim?.name ?? ""}: ${unbound.message}` };
  if (pod === undefined) return incidentOf(statefulSet);
  if (pod.problem !== undefined) return pod.problem;
  const isAlone = report?.state === "running" && report.leaderId === "" && configured?.active === false;
  return isAlone ? { reason: "Isolated", message: "it is running but cannot reach any other member" } : incidentOf(pod);
}

/** Explains what will happen to a member on an unreachable node. */
function replacementNote({ leader, spec }: View, { configured }: MemberView): string {
  if (leader === undefined || configured === undefined) return "";
  const { enabled, unreachableMs } = spec.memberReplacement;
  return enabled
    ? `. The member will be replaced if this lasts for ${unreachableMs / 1000} seconds`
    : ". To replace the member, create a ConcordOperation with replaceMember";
}
