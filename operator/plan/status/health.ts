import type { Condition } from "../../api/v1alpha1/parts.ts";
import { parseTime } from "../time.ts";
import { conditionOf, withTransitionTimes } from "./condition-list.ts";

/**
 * The summary of an object that GitOps tools and `kubectl get` show, as its `Healthy` condition. `Ready` cannot serve,
 * because a cluster that matches its spec can still have a failing backup. Degraded means that a person must act.
 */
export interface Health {
  readonly state: "Healthy" | "Progressing" | "Degraded";
  readonly reason: string;
  readonly message: string;
  /** How long the cause counts as Progressing, because it often ends by itself. @default 0 */
  readonly graceMs?: number;
}

type Cause = Pick<Health, "reason" | "message">;

/** The objects of one sync arrive in any order, so a missing one is not an error at first. */
export const GRACE_MS = 15_000;

export const healthy = ({ reason, message }: Cause): Health => ({ state: "Healthy", reason, message });
export const progressing = ({ reason, message }: Cause): Health => ({ state: "Progressing", reason, message });
export const degraded = ({ reason, message }: Cause, graceMs = 0): Health => ({
  state: "Degraded",
  reason,
  message,
  graceMs,
});

/** Returns the `Healthy` condition. Its transition time also changes with its reason, which starts a grace period. */
export function healthCondition(
  { state, reason, message, graceMs = 0 }: Health,
  previous: readonly Condition[] | undefined,
  generation: number,
  now: number,
): Condition[] {
  const last = conditionOf(previous, "Healthy");
  const before = last?.reason === reason ? last : undefined;
  const since = before?.status === "Unknown" ? (parseTime(before.lastTransitionTime) ?? now) : now;
  const isDegraded = state === "Degraded" && (before?.status === "False" || now >= since + graceMs);
  const status = state === "Healthy" ? "True" : isDegraded ? "False" : "Unknown";
  return withTransitionTimes([["Healthy", { status, reason, message }]], before ? [before] : [], generation, now);
}

/** Returns whether the health may change without any event, so that the object must be checked again soon. */
export function isUnsettled(conditions: readonly Condition[] | undefined): boolean {
  const health = conditionOf(conditions, "Healthy");
  return health?.status === "Unknown" && health.reason !== "Paused";
}
