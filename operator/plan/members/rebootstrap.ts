import type { ConcordClusterStatus, RenewalStatus } from "../../api/v1alpha1/cluster-status.ts";
import { buildSnapshotJob } from "../../resources/jobs.ts";
import { clientUrl, verifyJobName } from "../../resources/names.ts";
import { compact } from "../../resources/object.ts";
import { ownerReference } from "../../resources/owner.ts";
import { retireStep } from "./discard.ts";
import type { OperationInfo, RestoredFrom } from "../observed.ts";
import { targetFlags } from "../backups/restoring.ts";
import { act, wait, type Step } from "../step.ts";
import { done, failed, step, type TaskPlan } from "../tasks.ts";
import { majority, type MemberView, type View } from "../view.ts";

const HOLDING: ReadonlySet<string> = new Set(["founding", "running"]);

/**
 * A cluster that is founded again in place, with the data of a backup or of a member that is left. It keeps its name, Services and
 * certificate authorities, and gets another cluster id, other members and other volumes:
 *
 * 1. status names the renewal: members below a serial are former ones from here on, and the cluster id is open again;
 * 2. the former members stop, all but the one whose data is wanted; nobody can write to them any more;
 * 3. new members are made, and one of them is founded with the data, under the same rules as ever (`bootstrap.ts`);
 * 4. the last former member stops.
 *
 * The volumes of former members stay: what was wrong about the decision can still be found there.
 */
export function planRenewal(view: View, operation: OperationInfo): TaskPlan {
  const { spec, uid } = operation;
  const renewal = view.observed.cluster.status.renewal;
  if (renewal?.operationUID === uid) return progress(view, renewal);
  const confirmed = (spec.recoverQuorum ?? spec.restore)?.confirmClusterID;
  if (confirmed === undefined || confirmed !== view.clusterId) {
    const message = `confirmClusterID is ${confirmed ?? ""}, but the cluster ID is ${view.clusterId ?? "not known yet"}`;
    return failed("WrongClusterID", message);
  }
  const begun = { operationUID: uid, previousClusterID: confirmed, firstMemberSerial: view.nextSerial };
  if (spec.restore !== undefined) {
    const { source, fault } = view.observed.restoreSource ?? { source: undefined, fault: "" };
    if (source === undefined) return failed("NoBackup", fault);
    return verify(view, operation, source) ?? { type: "renew", renewal: { ...begun, ...source } };
  }
  if (view.leader !== undefined)
    return failed(
      "QuorumPresent",
      `The cluster has quorum and ${view.leader.report.name} is the leader, so there is nothing to recover`,
    );
  const holders = holdersOf(view);
  const voters = view.members.filter(({ recorded }) => recorded?.role === "Leader" || recorded?.role === "Follower");
  // Members that come back together find their leader by themselves, and lose nothing.
  if (holders.length >= majority(voters.length))
    return step(wait("RunningOperation", "A majority of members is responding and may still elect a leader"));
  const named = spec.recoverQuorum?.survivor;
  const survivor = named === undefined ? furthest(holders) : holders.find(({ name }) => name === named);
  if (survivor === undefined) {
    // It is not waited for: who comes first later need not be who has the most.
    const silence = named === undefined ? "No member with data is responding" : `${named} is not responding`;
    return failed("NoSurvivor", `${silence}. Create the operation again when a survivor is reachable`);
  }
  const location = clientUrl(view.observed.cluster, survivor.name);
  return { type: "renew", renewal: { ...begun, survivor: survivor.name, location } };
}

/** Looks whether the backup can be restored, in a Job, while the cluster runs. @returns undefined when it can */
function verify(view: View, { uid }: OperationInfo, source: RestoredFrom): TaskPlan | undefined {
  const { cluster, verification } = view.observed;
  if (verification === undefined) {
    const job = buildSnapshotJob({
      name: verifyJobName(cluster, uid),
      namespace: cluster.namespace,
      owner: ownerReference(cluster),
      image: view.spec.image,
      assignsUserIds: view.observed.settings.assignsUserIds,
      destination: source.destination,
      command: ["verify", source.location, ...targetFlags(source)],
      env: { CONCORD_SHIPPED_BY: source.shippedBy },
      backoffLimit: 1,
    });
    return step(
      act("RunningOperation", `Verifying that ${source.location} can be restored`, { type: "createJob", job }),
    );
  }
  const problem = verification.message === "" ? "" : `: ${verification.message}`;
  if (verification.state === "running") return step(wait("RunningOperation", `Verifying ${source.location}${problem}`));
  if (verification.state === "succeeded") return undefined;
  return failed("UnusableBackup", `Cannot restore ${source.location}: ${verification.message}`);
}

/** Members that answer and have the cluster's data. */
const holdersOf = (view: View): readonly MemberView[] =>
  view.members.filter(({ report }) => report !== undefined && HOLDING.has(report.state));

/** Whose log would win an election: it has everything that was ever acknowledged to clients, if anybody has. */
const furthest = (holders: readonly MemberView[]): MemberView | undefined =>
  holders.toSorted((a, b) => {
    const [left, right] = [a.report?.lastLog, b.report?.lastLog];
    return (right?.term ?? 0) - (left?.term ?? 0) || (right?.index ?? 0) - (left?.index ?? 0);
  })[0];

/** The status in which a cluster has nothing but its name and a source of data. */
export const renewedStatus = (view: View, renewal: RenewalStatus): ConcordClusterStatus => {
  const { observedGeneration, conditions, image, selector } = view.observed.cluster.status;
  return compact({
    ...{ observedGeneration, conditions, image, selector },
    members: [],
    nextMemberSerial: renewal.firstMemberSerial,
    renewal,
  }) as ConcordClusterStatus;
};

function progress(view: View, renewal: RenewalStatus): TaskPlan {
  const { leader, clusterId = "" } = view;
  const voters = leader?.voters.length ?? 0;
  // What runs on a node that does not answer is stopped as far as anybody can.
  const isStopping = view.former.some(({ statefulSet, pod }) => statefulSet !== undefined || pod?.overdue === false);
  if (leader === undefined || !view.founded || voters < view.wanted || isStopping) {
    return step(wait("Restoring", `Restarting the cluster with data from ${renewal.location}`));
  }
  return done(`Cluster ${clusterId} replaced cluster ${renewal.previousClusterID}`);
}

/** Former members that must stop now: all, or all but the one whose data is not copied yet. */
export function retiring(view: View): readonly MemberView[] {
  const { renewal } = view.observed.cluster.status;
  // Where status was lost, nobody knows any more what the new members are to begin with.
  if (renewal === undefined && view.clusterId === undefined) return [];
  return view.former.filter(({ name }) => view.leader !== undefined || name !== renewal?.survivor);
}

/** Its node does not answer the API server, but the member answers us: it may still serve clients. */
const stillServes = (view: View, { pod }: MemberView): boolean =>
  pod?.overdue === true && view.observed.reports.some(({ podUid }) => podUid === pod.uid);

/** Stops former members, one thing in a pass. */
export function retireFormerStep(view: View): Step | undefined {
  for (const member of retiring(view)) {
    const { name, pod } = member;
    const next = stillServes(view, member)
      ? wait(
          "Restoring",
          `${name} is still serving clients on node ${pod?.nodeName ?? ""}, which Kubernetes cannot reach. Shut down that node`,
        )
      : retireStep(view, member);
    if (next !== undefined) return next;
  }
  return undefined;
}
