/** The result of reconciling a ConcordUser or ConcordTenant, and the conditions derived from it. */
import type { ConditionValue } from "../api/v1alpha1/conditions.ts";
import type { Condition } from "../api/v1alpha1/parts.ts";
import { conditionOf, withTransitionTimes } from "./status/condition-list.ts";
import { degraded, GRACE_MS, type Health, healthCondition, healthy, progressing } from "./status/health.ts";

/** A result that needs no further action for now. */
export interface Outcome {
  readonly type: "outcome";
  /** `stalled` means that a user must intervene. `unseen` means that the cluster could not be queried. */
  readonly state: "ready" | "waiting" | "stalled" | "unseen";
  readonly reason: string;
  readonly message: string;
  /** Time at which the next action is due. */
  readonly dueAt?: number;
}

export const outcome = (state: Outcome["state"], reason: string, message: string): Outcome => ({
  type: "outcome",
  state,
  reason,
  message,
});

export const authNotOn = (cluster: string): Outcome =>
  outcome(
    "waiting",
    "AuthNotOn",
    `ConcordCluster ${cluster} does not enforce tokens and permissions. Set its spec.access.mode to On`,
  );

export interface OutcomeStatus {
  readonly observedGeneration?: number;
  readonly conditions?: Condition[];
}

/**
 * Returns the status of a user or tenant after an outcome.
 *
 * @param others - further conditions, each of which reports a problem if it is true
 */
export function statusAfter<Status extends OutcomeStatus>(
  { generation, status }: { readonly generation: number; readonly status: Status },
  result: Outcome,
  now: number,
  others: readonly (readonly [string, ConditionValue])[] = [],
): Status {
  const { state, reason, message } = result;
  const wasReady =
    status.observedGeneration === generation && conditionOf(status.conditions, "Ready")?.status === "True";
  // A brief outage, such as an election, does not make a user or tenant unready.
  if (state === "unseen" && wasReady) return status;
  const holds = (isTrue: boolean): ConditionValue => ({ status: isTrue ? "True" : "False", reason, message });
  const values = [["Ready", holds(state === "ready")], ["Stalled", holds(state === "stalled")], ...others] as const;
  const warning = others.find(([, value]) => value.status === "True")?.[1];
  const health = state === "ready" && warning !== undefined ? degraded(warning) : healthOf(result);
  return {
    ...status,
    observedGeneration: generation,
    conditions: [
      ...withTransitionTimes(values, status.conditions ?? [], generation, now),
      ...healthCondition(health, status.conditions, generation, now),
    ],
  };
}

function healthOf(result: Outcome): Health {
  const { state, dueAt } = result;
  // A wait with a due time ends by itself. Any other is for an object or a setting that someone must provide.
  if (state === "waiting") return dueAt === undefined ? degraded(result, GRACE_MS) : progressing(result);
  return { ready: healthy, stalled: degraded, unseen: progressing }[state](result);
}
