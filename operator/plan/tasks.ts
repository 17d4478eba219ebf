import type { RenewalStatus } from "../api/v1alpha1/cluster-status.ts";
import { OPERATION_TASKS, type ConcordOperationSpec, type ConcordOperationStatus } from "../api/v1alpha1/operation.ts";
import { caSecretName } from "../resources/names.ts";
import { providedCaName, secretOf } from "./certificates/ca.ts";
import { fullMembers, FREE_SPACE } from "./status/alarms.ts";
import { mayRaiseVersion, mayRestart } from "./invariants.ts";
import { leaderCandidates, removeStep, transferStep } from "./members/membership.ts";
import type { OperationInfo } from "./observed.ts";
import { relocateStep, mayRelocate } from "./members/relocation.ts";
import { restart, rolloutStep } from "./members/rollout.ts";
import { act, wait, type Step } from "./step.ts";
import { parseTime } from "./time.ts";
import { isLeader, isVoter, type ConfirmedLeader, type MemberView, type View } from "./view.ts";

/** An operation's next step in this reconcile. */
export type TaskPlan =
  /** The operation starts. Its status records the initial state before any action is taken. */
  | { readonly type: "begin"; readonly initial: Partial<ConcordOperationStatus> }
  | { readonly type: "step"; readonly step: Step }
  /** The cluster is bootstrapped again. All further steps follow from the cluster's status. */
  | { readonly type: "renew"; readonly renewal: RenewalStatus }
  | { readonly type: "done"; readonly message: string }
  /** The operation has failed permanently. */
  | { readonly type: "failed"; readonly reason: string; readonly message: string };

type TaskName = (typeof OPERATION_TASKS)[number];
type Task<Name extends TaskName> = (
  view: View,
  leader: ConfirmedLeader,
  desired: NonNullable<ConcordOperationSpec[Name]>,
  status: ConcordOperationStatus,
  now: number,
) => TaskPlan;

const REASON = "RunningOperation";
const REQUESTED = "requested by a ConcordOperation";

export const begin = (initial: Partial<ConcordOperationStatus>): TaskPlan => ({ type: "begin", initial });
export const step = (next: Step): TaskPlan => ({ type: "step", step: next });
export const done = (message: string): TaskPlan => ({ type: "done", message });
export const failed = (reason: string, message: string): TaskPlan => ({ type: "failed", reason, message });
const waiting = (message: string): TaskPlan => step(wait(REASON, message));

/** Returns the name of the spec field that defines the task. */
export const taskOf = (spec: ConcordOperationSpec): TaskName | "" =>
  OPERATION_TASKS.find((name) => spec[name] !== undefined) ?? "";

/**
 * Decides the next step of any operation other than a restore or recovery. Each task infers its progress from the
 * observed state, and its status holds only what can no longer be observed.
 */
export function planTask(view: View, { spec, status }: OperationInfo, now: number): TaskPlan {
  const { leader } = view;
  if (spec.rotateCA !== undefined) return rotateCA(view, status);
  if (leader === undefined) return waiting("Waiting for a leader that a majority of voters recognizes");
  if (spec.transferLeader !== undefined) return transferLeader(view, leader, spec.transferLeader, status, now);
  if (spec.replaceMember !== undefined) return replaceMember(view, leader, spec.replaceMember, status, now);
  if (spec.rollingRestart !== undefined) return rollingRestart(view, leader, spec.rollingRestart, status, now);
  if (spec.compact !== undefined) return compact(view, leader, spec.compact, status, now);
  if (spec.disarmAlarms !== undefined) return disarmAlarms(view, leader, spec.disarmAlarms, status, now);
  if (spec.checkConsistency !== undefined) return checkConsistency(view, leader, {}, status, now);
  if (spec.fullBackup !== undefined) return fullBackup(view, status, now);
  if (spec.raiseMachineVersion !== undefined) return raiseMachineVersion(view, leader, {}, status, now);
  return failed("UnknownTask", "This version of the operator does not support the task. Upgrade the operator");
}

const transferLeader: Task<"transferLeader"> = (view, leader, { to }, { leader: before }) => {
  const isNamed = ({ name }: { readonly name: string }) => name === to;
  if (to !== undefined && !leader.voters.some(isNamed)) return failed("NoSuchMember", `${to} is not a voting member`);
  if (leader.voters.length === 1) return failed("NoOtherVoter", "There is no other voting member");
  const now = leader.report.name;
  if (before === undefined) return begin({ leader: now });
  if (to === undefined ? now !== before : now === to) return done(`${now} is the leader`);
  const candidates = leaderCandidates(view);
  return step(transferStep(leader, REASON, REQUESTED, to === undefined ? candidates[0] : candidates.find(isNamed)));
};

const replaceMember: Task<"replaceMember"> = (view, leader, { name }, { memberID }) => {
  const member = view.members.find((each) => each.name === name);
  if (memberID === undefined) {
    if (member?.configured === undefined) return failed("NoSuchMember", `${name} is not a member`);
    if (isVoter(member) && leader.voters.length === 1) {
      return failed("NoOtherVoter", `${name} holds the only copy of the data: scale to 3 first`);
    }
    return begin({ memberID: member.configured.id });
  }
  if (member?.configured?.id === memberID) {
    if (mayRelocate(view, member)) return step(relocateStep(member, REQUESTED));
    const next = removeStep(view, leader, member, "Replacing", REQUESTED);
    // The obstacle may be temporary, so the operation waits without stalling the cluster.
    if (next !== undefined) return step(next.type === "blocked" ? wait("Replacing", next.message) : next);
  }
  if (leader.voters.length < view.desired) return waiting(`Waiting for the member that replaces ${name}`);
  // Do not wait for a pod on an unreachable node.
  if (member !== undefined && member.pod?.overdue !== true)
    return waiting(`Waiting for the objects of ${name} to be deleted`);
  return done(`${name} was replaced. The members are ${names(leader.voters)}`);
};

const rollingRestart: Task<"rollingRestart"> = (view, leader, { members }, { podUIDs }) => {
  if (podUIDs === undefined) {
    const unknownNames = members?.filter((name) => view.members.every((member) => member.name !== name)) ?? [];
    if (unknownNames.length > 0) return failed("NoSuchMember", `Member ${unknownNames.join(", ")} not found`);
    const chosen = view.members.filter(({ name }) => members?.includes(name) ?? true);
    return begin({ podUIDs: chosen.flatMap(({ pod }) => pod?.uid ?? []) });
  }
  const left = view.members.filter(({ pod }) => pod !== undefined && podUIDs.includes(pod.uid));
  const next = left.find((member) => !isLeader(view, member)) ?? left[0];
  if (next !== undefined) return step(restartStep(view, leader, next, left));
  const unready = view.members.filter((member) => isVoter(member) && member.pod?.ready !== true);
  return unready.length > 0
    ? waiting(`Waiting for ${names(unready)} to be ready`)
    : done("All requested members restarted");
};

function restartStep(view: View, leader: ConfirmedLeader, member: MemberView, left: readonly MemberView[]): Step {
  if (member.pod?.deleting === true) return wait(REASON, `Waiting for ${member.name} to restart`);
  const rejection = mayRestart(view, leader, member);
  if (rejection !== undefined) return wait(REASON, rejection.message);
  if (!isLeader(view, member) || leader.voters.length === 1) return restart(member, REQUESTED, REASON);
  const candidates = leaderCandidates(view);
  const heir = candidates.find((each) => !left.includes(each)) ?? candidates[0];
  return transferStep(leader, REASON, "it is about to restart", heir);
}

const compact: Task<"compact"> = (_view, leader, desired, { revision }) => {
  const { revision: newest, compactRevision } = leader.report;
  if (revision === undefined) {
    const { revision: asked = newest } = desired;
    return asked > newest
      ? failed("FutureRevision", `Revision ${asked} does not exist yet: the latest is ${newest}`)
      : begin({ revision: asked });
  }
  if (compactRevision >= revision) return done(`The history before revision ${compactRevision} was deleted`);
  const message = `Compacting the history before revision ${revision}`;
  return step(act(REASON, message, { type: "compact", leader: leader.target, revision }));
};

/** A full member raises its alarm again. After this much time, the operation fails and the user must free space. */
const DISARM_MS_MAX = 20_000;

const disarmAlarms: Task<"disarmAlarms"> = (view, leader, _desired, { startTime }, now) => {
  const { alarms } = leader.report;
  if (startTime === undefined) return alarms.length === 0 ? done("No alarm was set") : begin({});
  if (alarms.length === 0) return done("All alarms are cleared: the cluster accepts writes");
  const full = fullMembers(view, alarms);
  if (now - (parseTime(startTime) ?? now) > DISARM_MS_MAX)
    return failed("NoSpace", `${full} raised the alarm again. ${FREE_SPACE}`);
  return step(act(REASON, `Clearing the alarm of ${full}`, { type: "disarmAlarms", leader: leader.target }));
};

/** A waiting operation blocks others, such as a restore, so this one ends if the shipper does not work. */
function fullBackup({ observed, spec }: View, { startTime }: ConcordOperationStatus, now: number): TaskPlan {
  if (observed.cluster.spec.continuousBackup === undefined)
    return failed("NoContinuousBackup", "The cluster has no spec.continuousBackup. Create a ConcordBackup instead");
  if (startTime === undefined) return begin({});
  const startedAt = parseTime(startTime) ?? now;
  const { full } = observed.shipper?.report ?? {};
  if (full !== undefined && full.timeMs >= startedAt) return done(`The full backup has revision ${full.revision}`);
  if (now - startedAt < spec.progressDeadlineMs / 2) return waiting("Waiting for the shipper to take a full backup");
  const why =
    "The shipper has not finished a full backup yet, and keeps trying. Check the condition ContinuousBackup, and that spec.image is 0.7.0 or later";
  return failed("NoFullBackup", why);
}

const raiseMachineVersion: Task<"raiseMachineVersion"> = (view, leader, _desired, { startTime }) => {
  if (startTime === undefined) return begin({});
  // A waiting operation blocks rolling updates, and this one needs them to finish, so it drives the update itself.
  const update = rolloutStep(view, leader);
  if (update !== undefined) return step(update);
  const obstacle = mayRaiseVersion(view);
  if (obstacle !== undefined) return waiting(obstacle);
  const { machineVersion: version, machineVersionMax: newest } = leader.report;
  if (version >= newest) return done(`The machine version is ${version}, the latest that the members support`);
  return step(act(REASON, `Raising the machine version to ${newest}`, { type: "raiseVersion", leader: leader.target }));
};

/** Tracks a CA rotation. `ca.ts` performs it, and completes it even if this operation is deleted midway. */
function rotateCA(view: View, { authorities }: ConcordOperationStatus): TaskPlan {
  const { cluster } = view.observed;
  const present = (["client", "peer"] as const).map((ca) => secretOf(view, caSecretName(cluster, ca)));
  const keys = present.flatMap((secret) => secret?.certificates["tls.crt"]?.publicKeyFingerprint ?? []);
  if (keys.length < 2) return waiting("Waiting for the CAs to be created");
  if (authorities === undefined) {
    const given = (["client", "peer"] as const).map((ca) => providedCaName(cluster, view.spec, ca));
    const provider = given.find((name) => name !== undefined);
    return provider === undefined
      ? begin({ authorities: keys })
      : failed(
          "GivenAuthority",
          `The CA comes from Secret ${provider}. Replace it there, and the operator rotates all members`,
        );
  }
  const rotating = present.some((secret) => (secret?.certificates["ca.crt"]?.fingerprints.length ?? 0) > 1);
  if (keys.some((key) => authorities.includes(key)))
    return waiting("Waiting until all members and clients trust the new keys");
  return rotating ? waiting("Waiting until the old keys are no longer needed") : done("Both CAs have new keys");
}

const checkConsistency: Task<"checkConsistency"> = (view, leader, _desired, { revision }) => {
  const { hashes } = view.observed;
  // If the revision has been compacted in the meantime, start again with one that all members have.
  if (revision === undefined || hashes?.some(({ type }) => type === "compacted") === true) {
    return begin({ revision: leader.report.revision });
  }
  const members = [...leader.voters, ...leader.learners];
  const responses = members.map(({ id, name }) => ({
    name,
    response: hashes?.find(({ memberId }) => memberId === id),
  }));
  const silent = responses.filter(({ response }) => response === undefined);
  if (silent.length > 0) return waiting(`Waiting for ${names(silent)} to hash the data at revision ${revision}`);
  const reported = responses.flatMap(({ name, response }) =>
    response?.type === "hash" ? [{ name, ...response }] : [],
  );
  const different = new Set(reported.map(({ hash }) => hash));
  if (different.size === 1) return done(`${reported.length} members have the same data at revision ${revision}`);
  const list = reported.map(({ name, hash }) => `${name} ${hash}`).join(", ");
  return failed("Inconsistent", `Members have different data at revision ${revision}: ${list}`);
};

const names = (members: readonly { readonly name: string }[]): string => members.map(({ name }) => name).join(", ");
