import { ConcordError } from "../node/client/index.ts";
import type { ConcordClusterStatus } from "./api/v1alpha1/cluster-status.ts";
import { CONDITION_TYPES } from "./api/v1alpha1/conditions.ts";
import { type ActionContext, contextFor, type ExecutorParts } from "./execute/context.ts";
import { execute } from "./execute/executor.ts";
import { writeOperations } from "./execute/write-operations.ts";
import { writeStatus } from "./execute/write-status.ts";
import type { Caches, Cluster } from "./observe/caches.ts";
import { clusterInfo } from "./observe/object-info.ts";
import type { Observer } from "./observe/observer.ts";
import { operationsOf } from "./observe/operations.ts";
import { type Action, isDecisive } from "./plan/actions.ts";
import type { Observed } from "./plan/observed.ts";
import { planOperations } from "./plan/operation.ts";
import { plan, type Plan } from "./plan/plan.ts";
import { GRACE_MS, isUnsettled } from "./plan/status/health.ts";
import { outdatedDefinitionStatus } from "./plan/status/outdated-definition.ts";
import { isConflict, isNamespaceTerminating, isNotFound, isUnknownField } from "./runtime/api-error.ts";
import { CHANNELS, traced } from "./runtime/channels.ts";
import type { ReconcileResult } from "./runtime/controller.ts";
import { NotLeaderError, StaleObservationError } from "./runtime/errors.ts";
import type { EventRecorder } from "./runtime/events.ts";
import { splitKey } from "./runtime/kubernetes-object.ts";
import type { Logger } from "./runtime/logger.ts";
import type { OperatorMetrics } from "./runtime/metrics.ts";

export interface ReconcilerParts extends ExecutorParts {
  readonly observer: Observer;
  readonly events: EventRecorder;
  readonly metrics: OperatorMetrics;
  readonly log: Logger;
  /** Unix milliseconds. @default Date.now */
  readonly now?: () => number;
}

/** Requeue delay after a stale observation, or after a request to a member with an unknown outcome. */
const REQUEUE_MS = 1000;
/** Requeue delays vary by up to this fraction, so that many clusters are not reconciled at the same moment. */
const JITTER = 0.1;

/** Reconciles one ConcordCluster: observe, plan, write the status, execute, requeue. Its memory is safe to lose. */
export class ClusterReconciler {
  readonly #parts: ReconcilerParts;
  readonly #caches: Caches;
  /** The UID of each known cluster by key, used to clean up after a deleted one. */
  readonly #known = new Map<string, string>();

  constructor(parts: ReconcilerParts) {
    this.#parts = parts;
    this.#caches = parts.caches;
  }

  #now(): number {
    return (this.#parts.now ?? Date.now)();
  }

  async reconcile(key: string, signal: AbortSignal): Promise<ReconcileResult> {
    const cluster = this.#caches.in(splitKey(key).namespace).clusters.get(key);
    await this.#forgetPrevious(key, cluster);
    if (cluster === undefined) return this.#withoutCluster(key, signal);
    const { observer, expectations, log } = this.#parts;
    const waiting = expectations.pending(key);
    if (waiting.length > 0)
      log.debug(
        { event: "reconcile.waiting_for_caches", key, waiting },
        "Waiting for caches to reflect the last action",
      );
    const observed = await observer.observe(cluster, signal);
    const next = plan(observed, this.#now());
    if (next.actions.filter(isDecisive).length > 1) throw new TypeError("Plan has more than one decisive action");
    this.#report(observed, next.status);
    const context = contextFor(this.#parts, observed.cluster, signal);
    try {
      // The status is written first, because bootstrap depends on it and serials must be reserved before they are used.
      if (!(await this.#writeStatusOrStall(context, observed, next.status))) return { requeueAfterMs: GRACE_MS };
      await this.#execute(context, cluster, next);
    } catch (error) {
      if (isNamespaceTerminating(error)) return {};
      if (!shouldRequeue(error)) throw error;
      log.info(
        { event: "reconcile.plan_interrupted", key, reason: error instanceof Error ? error.message : String(error) },
        "Plan was not completed, requeueing",
      );
      return { requeueAfterMs: REQUEUE_MS };
    }
    return { requeueAfterMs: next.requeueAfterMs * (1 + JITTER * (2 * Math.random() - 1)) };
  }

  /** Operations can be created before their cluster, or outlive it. */
  async #withoutCluster(key: string, signal: AbortSignal): Promise<ReconcileResult> {
    const { namespace, name } = splitKey(key);
    const operations = operationsOf(this.#caches.in(namespace), { namespace, name });
    if (operations.length === 0) return {};
    const context = contextFor(this.#parts, clusterInfo({ metadata: { namespace, name } }), signal);
    const why = `ConcordCluster ${name} not found`;
    const planned = planOperations(operations, new Map(), { chosen: undefined, obstacle: why }, this.#now());
    try {
      await writeOperations(context, planned);
    } catch (error) {
      if (!isConflict(error) && !isNotFound(error) && !isNamespaceTerminating(error)) throw error;
    }
    return planned.some(({ status }) => isUnsettled(status.conditions)) ? { requeueAfterMs: GRACE_MS } : {};
  }

  /** Returns false if the installed CRD lacks a field of the status, in which case the cluster reports that instead. */
  async #writeStatusOrStall(
    context: ActionContext,
    observed: Observed,
    status: ConcordClusterStatus,
  ): Promise<boolean> {
    try {
      await writeStatus(context, status);
      return true;
    } catch (error) {
      if (!isUnknownField(error)) throw error;
      const stalled = outdatedDefinitionStatus(observed.cluster, this.#now());
      this.#report(observed, stalled);
      await writeStatus(context, stalled);
      return false;
    }
  }

  async #execute(context: ActionContext, cluster: Cluster, next: Plan): Promise<void> {
    await writeOperations(context, next.operations);
    const operationEvents = next.operations.flatMap(({ operation, events }) =>
      events.map((event) => ({ ...event, message: `ConcordOperation ${operation.name}: ${event.message}` })),
    );
    for (const { type, reason, message } of [...next.events, ...operationEvents]) {
      this.#parts.events.record(cluster, { type, reason, action: "Reconcile", note: message });
    }
    for (const action of next.actions) await this.#act(context, cluster, action);
  }

  async #act(context: ActionContext, cluster: Cluster, action: Action): Promise<void> {
    const { metrics, events, log } = this.#parts;
    const acting = { action: action.type, ...describe(action) };
    const fields = { key: context.clusterKey, ...acting };
    if (isDecisive(action)) log.info({ event: "reconcile.action_started", ...fields }, "Executing action");
    else log.debug({ event: "reconcile.action_started", ...fields }, "Executing action");
    try {
      await traced(
        CHANNELS.action,
        () => acting,
        () => execute(context, action),
      );
      metrics.actions.inc({ action: action.type, result: "success" });
    } catch (error) {
      const stale = shouldRequeue(error);
      metrics.actions.inc({ action: action.type, result: stale ? "stale" : "error" });
      if (!stale && !isNamespaceTerminating(error) && !(error instanceof NotLeaderError) && !context.signal.aborted) {
        const note = `${action.type}: ${error instanceof Error ? error.message : String(error)}`;
        events.record(cluster, { type: "Warning", reason: "ActionFailed", action: "Reconcile", note });
      }
      throw error;
    }
  }

  #report(observed: Observed, { conditions = [] }: ConcordClusterStatus): void {
    const { metrics } = this.#parts;
    const { namespace, name } = observed.cluster;
    for (const { type, status, reason } of conditions) {
      const labels = { namespace, name, condition: type };
      if (reason === "NotWanted" || status === "Unknown") metrics.clusterCondition.remove(labels);
      else metrics.clusterCondition.set(labels, Number(status === "True"));
    }
    for (const secret of observed.secrets) {
      const ends = Object.values(secret.certificates).map(({ notAfter }) => notAfter / 1000);
      if (ends.length > 0) metrics.certificateNotAfter.set({ namespace, name: secret.name }, Math.min(...ends));
    }
  }

  async #forgetPrevious(key: string, cluster: Cluster | undefined): Promise<void> {
    const before = this.#known.get(key);
    const uid = cluster?.metadata.uid;
    if (before === uid) return;
    if (uid === undefined) this.#known.delete(key);
    else this.#known.set(key, uid);
    if (before === undefined) return;
    const { expectations, lastApplied, memberClients, observer, secrets, metrics } = this.#parts;
    const { namespace, name } = splitKey(key);
    expectations.forget(key);
    lastApplied.forget(key);
    observer.forget(before);
    secrets.forgetWhere(namespace, (secret) => {
      const ours = secret.startsWith(`${name}-`);
      if (ours) metrics.certificateNotAfter.remove({ namespace, name: secret });
      return ours;
    });
    for (const condition of CONDITION_TYPES) metrics.clusterCondition.remove({ namespace, name, condition });
    await memberClients.forget(before);
  }
}

/**
 * Returns whether an error means that the plan was stale or that its outcome is unknown. That is not a failure, and a
 * new observation resolves it.
 */
function shouldRequeue(error: unknown): boolean {
  if (error instanceof StaleObservationError || isConflict(error)) return true;
  return ConcordError.is(error) && (error.retryable || error.outcome === "unknown");
}

function describe(action: Action): Record<string, string> {
  const fields: Record<string, string> = {};
  if ("object" in action) fields["object"] = `${action.object.kind}/${action.object.metadata.name}`;
  if ("secret" in action) fields["secret"] = action.secret.metadata.name;
  if ("memberName" in action) fields["member"] = action.memberName;
  if ("target" in action) fields["member"] = action.target.memberName;
  if ("toName" in action) fields["to"] = action.toName;
  if ("podName" in action) fields["pod"] = action.podName;
  if ("name" in action) fields["object"] = `${"kind" in action ? action.kind : "Secret"}/${action.name}`;
  if ("reason" in action) fields["reason"] = action.reason;
  return fields;
}
