/** How the work on a ConcordUser or a ConcordTenant ends, and the conditions that follow from it. */
import type { ConditionValue } from "../api/v1alpha1/conditions.ts";
import type { Condition } from "../api/v1alpha1/parts.ts";
import { conditionOf, dateConditions } from "./status/status.ts";

/** Nothing is left to do now. */
export interface Outcome {
  readonly type: "outcome";
  /** `stalled`: until a person acts. `unseen`: the cluster could not be asked. */
  readonly state: "ready" | "waiting" | "stalled" | "unseen";
  readonly reason: string;
  readonly message: string;
  /** When there is something to do again. */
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

/** @param others - conditions besides Ready and Stalled */
export function statusAfter<Status extends OutcomeStatus>(
  { generation, status }: { readonly generation: number; readonly status: Status },
  { state, reason, message }: Outcome,
  now: number,
  others: readonly (readonly [string, ConditionValue])[] = [],
): Status {
  const wasReady =
    status.observedGeneration === generation && conditionOf(status.conditions, "Ready")?.status === "True";
  // An election changes nothing about a user or a tenant.
  if (state === "unseen" && wasReady) return status;
  const holds = (isTrue: boolean): ConditionValue => ({ status: isTrue ? "True" : "False", reason, message });
  const values = [["Ready", holds(state === "ready")], ["Stalled", holds(state === "stalled")], ...others] as const;
  return {
    ...status,
    observedGeneration: generation,
    conditions: dateConditions(values, status.conditions ?? [], generation, now),
  };
}
