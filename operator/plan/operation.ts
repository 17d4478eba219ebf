import type { PlannedEvent } from "./status/events.ts";
import type { ConcordOperationStatus } from "../api/v1alpha1/operation.ts";
import { unblocked } from "./backups/blocked-jobs.ts";
import { finiteStatus, isOver, type Outcome } from "./backups/finite.ts";
import type { ClusterName } from "../resources/names.ts";
import { carriedOver, operationRecord, syncedAgain } from "./identity/operation-record.ts";
import type { OperationInfo } from "./observed.ts";
import { planRenewal } from "./members/rebootstrap.ts";
import { obstacleIn, type Step } from "./step.ts";
import { planTask, taskOf, type TaskPlan } from "./tasks.ts";
import { formatTime, parseTime } from "./time.ts";
import type { View } from "./view.ts";

/** The plan for one ConcordOperation in this reconcile. */
export interface PlannedOperation {
  readonly operation: OperationInfo;
  readonly status: ConcordOperationStatus;
  readonly events: readonly PlannedEvent[];
  /** The annotation that outlives the status. */
  readonly record: string | undefined;
  /** Whether `ttlSecondsAfterFinished` has passed, so the object is deleted. */
  readonly expired: boolean;
}

const isRenewal = ({ spec }: OperationInfo): boolean => (spec.restore ?? spec.recoverQuorum) !== undefined;

const openOperations = (operations: readonly OperationInfo[]): readonly OperationInfo[] =>
  operations.filter((operation) => !operation.deleting && !isOver(operation));

/** A CA rotation takes hours and conflicts with nothing, so it runs alongside the other operations. */
export const currentRotation = (operations: readonly OperationInfo[]): OperationInfo | undefined =>
  openOperations(operations).find(({ status }) => status.authorities !== undefined);

/**
 * Returns the oldest unfinished operation. A restore or recovery goes first, because the other operations would wait
 * forever for a cluster that has lost quorum.
 */
export function currentOperation(operations: readonly OperationInfo[]): OperationInfo | undefined {
  const waiting = openOperations(operations).filter((operation) => operation !== currentRotation(operations));
  return waiting.find(isRenewal) ?? waiting[0];
}

/** Plans the running operations, and returns their tasks by UID. */
export function currentTasks(view: View, now: number): ReadonlyMap<string, TaskPlan> {
  const { cluster, operations } = view.observed;
  const active = [currentOperation(operations), currentRotation(operations)].filter((each) => each !== undefined);
  return new Map(
    active.map((each) => [
      each.uid,
      carriedOver(cluster, each) ??
        (isRenewal(each) ? renewalTask(view, each) : (syncedAgain(cluster, each) ?? planTask(view, each, now))),
    ]),
  );
}

function renewalTask(view: View, operation: OperationInfo): TaskPlan {
  const task = planRenewal(view, operation);
  return task.type === "step" ? { ...task, step: unblocked(view, task.step, [view.observed.verification]) } : task;
}

/**
 * Plans the status of all operations of a cluster.
 *
 * @param tasks - the plans of the running operations
 * @param pass - the cluster if it exists, the step chosen for this reconcile, and the reason why the cluster cannot run operations, if any
 */
export function planOperations(
  operations: readonly OperationInfo[],
  tasks: ReadonlyMap<string, TaskPlan>,
  pass: { readonly cluster?: ClusterName; readonly chosen: Step | undefined; readonly obstacle: string | undefined },
  now: number,
): readonly PlannedOperation[] {
  const current = currentOperation(operations);
  return operations
    .filter(({ deleting }) => !deleting)
    .map((operation) => {
      const rest = { operation, status: operation.status, events: [], expired: hasExpired(operation, now) };
      if (isOver(operation)) return rest;
      const task = tasks.get(operation.uid);
      if (task !== undefined) return { ...rest, ...advance(operation, task, pass.chosen, now) };
      const obstacle = operation === current ? pass.obstacle : `Waiting for ConcordOperation ${current?.name ?? ""}`;
      return { ...rest, status: pending(operation, obstacle ?? "", now, pass.cluster === undefined) };
    })
    .map((planned) => {
      const { operation, status } = planned;
      return { ...planned, record: pass.cluster ? operationRecord(pass.cluster, operation, status) : operation.record };
    });
}

/** Returns the status of an operation that cannot start yet. */
export const pending = (
  operation: OperationInfo,
  why: string,
  now: number,
  lacksCluster = false,
): ConcordOperationStatus =>
  finiteStatus(operation, { ...unknown("Pending", why), lacksCluster }, { task: taskOf(operation.spec) }, now);

function advance(
  operation: OperationInfo,
  task: TaskPlan,
  chosen: Step | undefined,
  now: number,
): Pick<PlannedOperation, "status" | "events"> {
  const { spec, status } = operation;
  const known = { task: taskOf(spec), startTime: status.startTime ?? formatTime(now) };
  if (task.type === "begin" || task.type === "renew") {
    const info = { ...known, ...(task.type === "begin" && task.initial) };
    return { status: finiteStatus(operation, unknown("Running", ""), info, now), events: [] };
  }
  if (task.type === "step") {
    const obstacle = obstacleIn(task.step) ?? obstacleIn(chosen);
    if (obstacle !== undefined)
      return { status: finiteStatus(operation, { succeeded: "Unknown", ...obstacle }, known, now), events: [] };
    // A more urgent step may go first, which does not fail the operation.
    const outcome =
      chosen === undefined || chosen === task.step
        ? unknown("Running", task.step.message)
        : unknown("Waiting", `Waiting for a higher-priority step: ${chosen.message}`);
    return { status: finiteStatus(operation, outcome, known, now), events: [] };
  }
  const succeeded = task.type === "done";
  const { message } = task;
  const outcome: Outcome = succeeded
    ? { succeeded: "True", reason: "Done", message }
    : { succeeded: "False", reason: task.reason, message };
  const event: PlannedEvent = succeeded
    ? { type: "Normal", reason: "OperationSucceeded", message }
    : { type: "Warning", reason: "OperationFailed", message };
  const state = { ...known, completionTime: formatTime(now) };
  return { status: finiteStatus(operation, outcome, state, now), events: [event] };
}

const unknown = (reason: string, message: string): Outcome => ({ succeeded: "Unknown", reason, message });

function hasExpired({ spec, status, isTracked }: OperationInfo, now: number): boolean {
  // The object is the record that the operation has run.
  if (isTracked === true) return false;
  const endedAt = parseTime(status.completionTime ?? "");
  const { ttlSecondsAfterFinished: seconds } = spec;
  return seconds !== undefined && endedAt !== undefined && now >= endedAt + seconds * 1000;
}
