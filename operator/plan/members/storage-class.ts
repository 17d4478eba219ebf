import { hasOtherClass } from "./claims.ts";
import { relocateStep } from "./relocation.ts";
import { closedWindow } from "./rollout.ts";
import { held, wait, type Step } from "../step.ts";
import { isHealthy, isLeader, isVoter, type View } from "../view.ts";

/**
 * Moves the members to another storage class by replacing them one at a time, the leader last. Like a rolling update, each
 * replacement waits until all members are ready, and follows the update strategy and maintenance windows. Kubernetes
 * cannot change the class of a PVC. The PVCs show what is left to do, so this needs no record in the status.
 */
export function storageClassStep(view: View): Step | undefined {
  const voters = view.members.filter(isVoter);
  const outdated = voters.filter((member) => hasOtherClass(view, member));
  const member = outdated.find((each) => !isLeader(view, each)) ?? outdated[0];
  if (member === undefined) return undefined;
  const target = `storage class "${view.spec.storage.storageClassName ?? ""}"`;
  const pending = `The volumes of ${outdated.map(({ name }) => name).join(", ")} must move to ${target}`;
  const { type, minReadyMs } = view.spec.updateStrategy;
  if (type === "OnDelete" || (type === "Supervised" && isLeader(view, member))) {
    const byHand = voters.length === 1 ? "" : ", or create a ConcordOperation with replaceMember for each";
    return held(type, `${pending}: set spec.updateStrategy.type to Rolling${byHand}`);
  }
  const closed = closedWindow(view, pending);
  if (closed !== undefined) return closed;
  const unready = voters.find(
    (each) => !isHealthy(view, each) || each.pod?.ready !== true || each.pod.readyMs < minReadyMs,
  );
  if (unready === undefined) return relocateStep(member, `it moves to ${target}`);
  const duration = minReadyMs === 0 ? "is ready" : `has been ready for ${minReadyMs / 1000} seconds`;
  return wait("WaitingForMembers", `${pending}. Waiting until ${unready.name} ${duration}`);
}
