import { isDeepStrictEqual } from "node:util";
import { ConcordError } from "../node/client/index.ts";
import { API_VERSION } from "./api/v1alpha1/cluster.ts";
import { TENANT_KIND } from "./api/v1alpha1/tenant.ts";
import { USER_KIND } from "./api/v1alpha1/user.ts";
import type { ExecutorParts } from "./execute/context.ts";
import { copyIssuer } from "./execute/issuer.ts";
import { KeptTokens } from "./execute/kept-tokens.ts";
import { executeForTenant, removeTenant } from "./execute/tenant.ts";
import { executeForUser, removeFormerUsers } from "./execute/user.ts";
import { type AccessObjects, accessObjects } from "./observe/access-objects.ts";
import { type AwaitedObjects, AwaitedAccess, isBeingRestored } from "./observe/awaited-access.ts";
import { clusterInfo, secretData } from "./observe/object-info.ts";
import type { ServiceAccountIssuer } from "./observe/service-account-issuer.ts";
import { observeTenants } from "./observe/tenants.ts";
import {
  observeUser,
  type OpenCluster,
  tokensIn,
  type UserSecrets,
  type UserSnapshot,
  withSecrets,
} from "./observe/user.ts";
import { ACCESS_VERSION } from "./plan/access.ts";
import { isTooOld } from "./plan/old-members.ts";
import { conditionOf } from "./plan/status/condition-list.ts";
import { parseVersion } from "./plan/version.ts";
import type { KeptUser } from "./plan/kept-tokens.ts";
import type { ClusterInfo } from "./plan/observed.ts";
import { authNotOn, type Outcome, outcome, type OutcomeStatus } from "./plan/outcome.ts";
import { isPaused } from "./plan/plan.ts";
import { GRACE_MS } from "./plan/status/health.ts";
import {
  exclusion,
  formerTenants,
  type ObservedTenants,
  planTenant,
  type TenantInfo,
  type TenantOutcome,
  tenantStatus,
} from "./plan/tenant.ts";
import {
  hasServiceAccounts,
  outdatedForHub,
  planPermissions,
  planUser,
  type UserState,
  type UserOutcome,
  userStatus,
} from "./plan/user.ts";
import { clientSecretName, originOfUser, podName, userName, userSecretName } from "./resources/names.ts";
import { isAlreadyExists, isConflict, isNamespaceTerminating, isNotFound, isRejected } from "./runtime/api-error.ts";
import type { ReconcileResult } from "./runtime/controller.ts";
import { NotLeaderError } from "./runtime/errors.ts";
import type { EventRecorder } from "./runtime/events.ts";
import { type KubernetesObject, objectKey, splitKey } from "./runtime/kubernetes-object.ts";
import type { Logger } from "./runtime/logger.ts";

export interface AccessReconcilerParts extends Pick<
  ExecutorParts,
  "client" | "caches" | "secrets" | "memberClients" | "failpoint"
> {
  readonly events: EventRecorder;
  readonly log: Logger;
  readonly issuer: ServiceAccountIssuer;
}

/** One reconcile of a cluster's users, which collects their tokens by the name of the user. */
interface Pass {
  readonly cluster: ClusterInfo;
  readonly users: Map<string, KeptUser>;
}

/** Polling interval. Secrets, the API server's signing keys and the cluster's own state cannot be watched. */
const RESYNC_MS = 30_000;
const REQUEUE_MS = 2_000;
/** An upper bound on actions per object, above what any repair needs. */
const ACTIONS_MAX = 16;

const CONFLICT = outcome(
  "unseen",
  "Retrying",
  "The update conflicted with a concurrent change. The operator will retry",
);
const FAILED = outcome(
  "unseen",
  "Retrying",
  "A request failed, and the operator will retry. See the operator's log for the cause",
);
const TENANT_NOT_READY = outcome(
  "waiting",
  "TenantNotReady",
  "The ConcordTenant is not ready. The cluster's owner can find the cause in its conditions",
);
const SERVICE_ACCOUNT_TAKEN = outcome(
  "stalled",
  "ServiceAccountTaken",
  "One of these ServiceAccounts belongs to another user of the cluster. Remove it from spec.serviceAccounts of either user",
);

/**
 * Reconciles all ConcordTenants and ConcordUsers of one cluster together. Every reconcile removes the tenants and users
 * whose objects are gone, so neither kind needs a finalizer, and any that a restore brings back are removed again. The
 * exception is a cluster that has just adopted earlier data, where removal waits for the objects to be restored.
 */
export class AccessReconciler {
  readonly #parts: AccessReconcilerParts;
  readonly #awaited = new AwaitedAccess();

  constructor(parts: AccessReconcilerParts) {
    this.#parts = parts;
  }

  /**
   * Reconciles the tenants and users of one cluster.
   *
   * @param key - the cluster's key
   */
  async reconcile(key: string, signal: AbortSignal): Promise<ReconcileResult> {
    const { namespace, name } = splitKey(key);
    const { caches } = this.#parts;
    const objects = accessObjects(caches, key);
    if (!caches.watches(namespace)) {
      const message = `The operator does not watch namespace ${namespace}. The same operator must watch both that namespace and this one`;
      for (const user of objects.users) await this.#reportUser(user, outcome("stalled", "NotWatched", message), signal);
      return {};
    }
    const object = caches.in(namespace).clusters.get(key);
    const cluster = object && clusterInfo(object);
    const restoredUid = object !== undefined && isBeingRestored(object, Date.now()) ? object.metadata.uid : undefined;
    const awaited = this.#awaited.observe(key, restoredUid, stayingUsers(objects), objects.tenants);
    if (cluster === undefined || cluster.deleting) {
      const message = `ConcordCluster ${name} not found in namespace ${namespace}. Create it, or recreate this object for another cluster`;
      const results = await this.#reportAll(objects, outcome("waiting", "NoCluster", message), signal);
      return results.length > 1 ? nextRequeue(results) : {};
    }
    const isUnused = objects.users.length === 0 && objects.tenants.length === 0;
    // If the status lacks the version, only the members know whether there are users to remove.
    if (isUnused && (cluster.status.machineVersion ?? ACCESS_VERSION) < ACCESS_VERSION) return {};
    const open = await this.#open(cluster, restoredUid !== undefined, signal).catch(
      (error: unknown) => outcomeOfFailure(error) ?? this.#unexpected(error, signal),
    );
    const failed = (error: unknown): Outcome => outcomeOfFailure(error) ?? this.#unexpected(error, signal);
    const users = new Map(stayingUsers(objects).map((user) => [userName(user), { uid: user.uid }]));
    const pass: Pass = { cluster, users };
    const results =
      "access" in open
        ? await this.#reconcileAll(open, objects, awaited, pass)
        : await this.#reportAll(objects, open, signal);
    const keep = async (): Promise<undefined> => {
      const kept = await KeptTokens.read(this.#parts, cluster, signal);
      await kept.update({ users: pass.users, isAwaited: awaited.user }, signal);
    };
    return nextRequeue([...results, isPaused(cluster) ? undefined : await keep().catch(failed)]);
  }

  async #open(cluster: ClusterInfo, isRestored: boolean, signal: AbortSignal): Promise<OpenCluster | Outcome> {
    const { caches, memberClients, secrets } = this.#parts;
    const { name, namespace, status } = cluster;
    if (isPaused(cluster))
      return outcome("unseen", "Paused", `The operator makes no changes while ConcordCluster ${name} is paused`);
    // Such members would treat the certificate of a deleted user as unknown, which may give it access to all keys.
    const support = conditionOf(status.conditions, "VersionSupported");
    if (support?.status === "False") return outcome("stalled", support.reason, support.message);
    const unavailable = outcome(
      "unseen",
      "WaitingForCluster",
      `ConcordCluster ${name} is not available: see its conditions`,
    );
    const pod = caches.in(namespace).pods.get(objectKey(namespace, podName(status.leader ?? "")));
    const admin = pod && (await memberClients.open(cluster, pod, signal));
    const trust = admin && (await secrets.get(namespace, clientSecretName(cluster), signal));
    const authorities = trust && secretData(trust).get("ca.crt");
    if (admin === undefined || authorities === undefined) return unavailable;
    const { state, clusterId, version, machineVersion, auth } = await admin.status({ signal });
    if (state !== "running" || clusterId !== status.clusterID || isTooOld(parseVersion(version))) return unavailable;
    // The first user would raise the machine version. That is irreversible, so it is left to the cluster's owner.
    if (auth === undefined || machineVersion < ACCESS_VERSION) return authNotOn(name);
    return { cluster, clusterId, auth, authorities, isBeingRestored: isRestored, access: admin.access, signal };
  }

  /** Revokes access first, so that no later failure can delay the revocation. */
  async #reconcileAll(
    open: OpenCluster,
    objects: AccessObjects,
    awaited: AwaitedObjects,
    pass: Pass,
  ): Promise<(Outcome | undefined)[]> {
    const { users, tenants } = objects;
    const failed = (error: unknown): Outcome => outcomeOfFailure(error) ?? this.#unexpected(error, open.signal);
    const staying = stayingUsers(objects);
    const results = [await this.#removeUsers(open, staying, awaited.user).catch(failed)];
    const seen = await removeTenants(open, tenants, awaited).catch(failed);
    if ("type" in seen) results.push(seen);
    const tenantResults = new Map<string, TenantOutcome>();
    for (const tenant of tenants) {
      const result = "type" in seen ? seen : await reconcileTenant(open, tenant, seen).catch(failed);
      tenantResults.set(tenant.name, result);
      results.push(await this.#reportTenant(tenant, result, open.signal));
    }
    const issuerResult = await copyIssuer(open, this.#parts.issuer, staying.some(hasServiceAccounts)).catch(failed);
    // All permissions are settled before any Secret, because a namespace can make requests for its objects fail or
    // hang.
    const begun = new Map<UserState, UserSnapshot | Outcome>();
    for (const user of users)
      begun.set(
        user,
        exclusion(user, objects.tenants) ??
          outdatedForHub(pass.cluster, user) ??
          (await this.#reconcilePermissions(open, user, tenantResults, issuerResult).catch(failed)),
      );
    for (const [user, partial] of begun) {
      const result = "type" in partial ? partial : await this.#reconcileUser(open, partial, pass).catch(failed);
      const reported = await this.#reportUser(user, result, open.signal);
      // A deleted user can stay in the cache longer than its Secret. The token that it gets then must not be kept.
      if (reported !== result) pass.users.set(userName(user), { uid: user.uid });
      results.push(reported);
    }
    return results;
  }

  async #removeUsers(
    open: OpenCluster,
    staying: readonly UserState[],
    mayExist: (username: string) => boolean,
  ): Promise<undefined> {
    const names = new Set(staying.map(userName));
    for (const removed of await removeFormerUsers(open, (name) => names.has(name) || mayExist(name))) {
      const { name, namespace = open.cluster.namespace } = originOfUser(removed);
      this.#parts.secrets.forget(namespace, userSecretName(name));
    }
  }

  async #reconcilePermissions(
    open: OpenCluster,
    user: UserState,
    tenantResults: ReadonlyMap<string, TenantOutcome>,
    issuerFault: Outcome | undefined,
  ): Promise<UserSnapshot | Outcome> {
    const { client, failpoint } = this.#parts;
    const tenant = tenantResults.get(user.spec.tenant ?? "");
    const prefix = user.spec.tenant === undefined ? "" : tenant?.stored?.prefix;
    if (prefix === undefined) return tenant?.state === "unseen" ? tenant : TENANT_NOT_READY;
    for (let count = 0; count < ACTIONS_MAX; count += 1) {
      const seen = await observeUser(open, { user, prefix, issuerFault });
      const next = planPermissions(seen);
      if (next === undefined || next.type === "outcome") return next ?? seen;
      await executeForUser({ ...open, client, failpoint }, seen, next);
    }
    return CONFLICT;
  }

  async #reconcileUser(open: OpenCluster, before: UserSnapshot, { cluster, users }: Pass): Promise<UserOutcome> {
    const { secrets, client, failpoint } = this.#parts;
    const { user } = before;
    const kept = open.isBeingRestored ? await KeptTokens.read(this.#parts, cluster, open.signal) : undefined;
    const secretsOf = async (ageMsMax: number): Promise<UserSecrets> => {
      const read = (name: string) => secrets.get(user.namespace, name, open.signal, ageMsMax);
      const { secretRef } = user.spec.token ?? {};
      const provided = secretRef && (await read(secretRef.name));
      return { own: await read(userSecretName(user.name)), provided, inheritedTokens: kept?.inherited(userName(user)) };
    };
    const finish = ({ secretObject, stored }: UserSnapshot, result: UserOutcome): UserOutcome => {
      // A disabled user must not come back enabled, with its old token.
      const tokens = stored?.disabled === true ? undefined : secretObject && tokensIn(secretObject);
      if (result.secret !== undefined) users.set(userName(user), { uid: user.uid, tokens: tokens ?? null });
      return result;
    };
    // A cached Secret is enough to see that nothing needs doing. Actions need a fresh one, because they revoke any
    // token that it does not contain.
    const cached = withSecrets(open, before, await secretsOf(RESYNC_MS));
    const cachedPlan = planUser(cached, Date.now());
    if (cachedPlan.type === "outcome" && cachedPlan.state !== "stalled" && cachedPlan.secret !== undefined)
      return finish(cached, cachedPlan);
    for (let count = 0; count < ACTIONS_MAX; count += 1) {
      const fresh = await secretsOf(0);
      const seen = withSecrets(open, await observeUser(open, before), fresh);
      const next = planUser(seen, Date.now());
      if (next.type === "outcome") return finish(seen, next);
      await executeForUser({ ...open, client, failpoint }, seen, next);
    }
    return CONFLICT;
  }

  /**
   * Reports an outcome in the status of every tenant and user.
   *
   * @param why - the reason why the cluster cannot be reconciled
   */
  async #reportAll(objects: AccessObjects, why: Outcome, signal: AbortSignal): Promise<Outcome[]> {
    const results = [why];
    for (const tenant of objects.tenants) results.push(await this.#reportTenant(tenant, why, signal));
    for (const user of objects.users)
      results.push(await this.#reportUser(user, exclusion(user, objects.tenants) ?? why, signal));
    return results;
  }

  #reportTenant(tenant: TenantInfo, result: TenantOutcome, signal: AbortSignal): Promise<Outcome> {
    return this.#report(TENANT_KIND, tenant, tenantStatus(tenant, result, Date.now()), result, signal);
  }

  async #reportUser(user: UserState, result: UserOutcome, signal: AbortSignal): Promise<Outcome> {
    const reported = await this.#report(USER_KIND, user, userStatus(user, result, Date.now()), result, signal);
    const id = result.secret?.token?.id;
    if (reported === result && id !== undefined && id !== user.status.tokenID) {
      const note = `Secret ${userSecretName(user.name)} now contains the token with ID ${id}`;
      this.#parts.events.record(objectOf(USER_KIND, user), {
        type: "Normal",
        reason: "TokenIssued",
        action: "Reconcile",
        note,
      });
    }
    return reported;
  }

  /**
   * Writes the status of a user or tenant if it has changed.
   *
   * @returns the result, or the reason why the status was not written
   */
  async #report(
    kind: string,
    info: UserState | TenantInfo,
    status: OutcomeStatus,
    result: Outcome,
    signal: AbortSignal,
  ): Promise<Outcome> {
    if (isDeepStrictEqual(status, info.status)) return result;
    const { client, events } = this.#parts;
    const object = objectOf(kind, info);
    try {
      await client.apply({ ...object, status }, { subresource: "status", signal });
    } catch (error) {
      return isConflict(error) || isNotFound(error) ? CONFLICT : this.#unexpected(error, signal);
    }
    const { state, reason, message } = result;
    if (state === "stalled") events.record(object, { type: "Warning", reason, action: "Reconcile", note: message });
    return result;
  }

  /**
   * Logs an unexpected error and turns it into an outcome, because a failure for one object must not block the others.
   * Only errors that end the whole reconcile are rethrown.
   */
  #unexpected(error: unknown, signal: AbortSignal): Outcome {
    if (signal.aborted || error instanceof NotLeaderError) throw error;
    this.#parts.log.warn({ event: "reconcile.access_request_failed", err: error }, "User or tenant request failed");
    return FAILED;
  }
}

const objectOf = (
  kind: string,
  { name, namespace, uid, resourceVersion }: UserState | TenantInfo,
): KubernetesObject => ({
  apiVersion: API_VERSION,
  kind,
  metadata: { name, namespace, uid, resourceVersion },
});

const stayingUsers = ({ users, tenants }: AccessObjects): UserState[] =>
  users.filter((user) => exclusion(user, tenants) === undefined);

/**
 * Removes the tenants that are no longer desired.
 *
 * @returns the cluster's tenants after the removal
 */
async function removeTenants(
  open: OpenCluster,
  desired: AccessObjects["tenants"],
  awaited: AwaitedObjects,
): Promise<ObservedTenants> {
  const seen = await observeTenants(open);
  const former = formerTenants(desired, seen, awaited.tenant);
  for (const name of former) await removeTenant(open, name);
  return former.length === 0 ? seen : observeTenants(open);
}

/**
 * Plans and executes the actions for one tenant until it has an outcome.
 *
 * @param before - enough to see that nothing needs doing. Actions need a fresh observation, because an earlier tenant
 * in this reconcile may have taken the prefix.
 */
async function reconcileTenant(open: OpenCluster, tenant: TenantInfo, before: ObservedTenants): Promise<TenantOutcome> {
  const cachedPlan = planTenant(tenant, before);
  if (cachedPlan.type === "outcome") return cachedPlan;
  for (let count = 0; count < ACTIONS_MAX; count += 1) {
    const next = planTenant(tenant, await observeTenants(open));
    if (next.type === "outcome") return next;
    await executeForTenant(open, tenant, next);
  }
  return CONFLICT;
}

function nextRequeue(results: readonly (Outcome | undefined)[]): ReconcileResult {
  const waits = results.map((result) =>
    result?.state === "unseen"
      ? REQUEUE_MS
      : result?.state === "waiting"
        ? GRACE_MS
        : (result?.dueAt ?? Infinity) - Date.now(),
  );
  return { requeueAfterMs: Math.max(1, Math.min(RESYNC_MS, ...waits)) };
}

/** Translates the error of a request into an outcome. Returns undefined for an unexpected error. */
function outcomeOfFailure(error: unknown): Outcome | undefined {
  if ([isConflict, isAlreadyExists, isNotFound, isNamespaceTerminating].some((test) => test(error))) return CONFLICT;
  if (isRejected(error))
    return outcome("stalled", "SecretRefused", `The API server rejected the Secret: ${error.message}`);
  if (!ConcordError.is(error)) return undefined;
  if (error.code === "CONCORD_CONDITION_FAILED") return CONFLICT;
  if (error.code === "CONCORD_SUBJECT_TAKEN") return SERVICE_ACCOUNT_TAKEN;
  // The error's message is omitted because it may differ each time, and every new status triggers another reconcile.
  return error.retryable || error.outcome === "unknown"
    ? outcome("unseen", "WaitingForCluster", `The cluster is not available (${error.code}): see its conditions`)
    : outcome("stalled", "Refused", `The cluster rejected the change: ${error.message}`);
}
