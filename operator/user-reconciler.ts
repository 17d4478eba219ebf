import { isDeepStrictEqual } from "node:util";
import { ConcordError } from "../node/client/index.ts";
import { API_VERSION } from "./api/v1alpha1/cluster.ts";
import { USER_KIND } from "./api/v1alpha1/user.ts";
import type { ExecutorParts } from "./execute/context.ts";
import { executeForUser, removeFormerUsers } from "./execute/user.ts";
import type { User } from "./observe/caches.ts";
import { clusterFacts, identityOf, secretData } from "./observe/facts.ts";
import { observeUser, type OpenCluster } from "./observe/user.ts";
import { ACCESS_VERSION } from "./plan/access.ts";
import type { ClusterFacts } from "./plan/observed.ts";
import { isPaused } from "./plan/plan.ts";
import { authNotOn, outcome, planUser, type UserFacts, type UserOutcome, userStatus } from "./plan/user.ts";
import { clientSecretName, podName, userSecretName } from "./resources/names.ts";
import { isAlreadyExists, isConflict, isNamespaceTerminating, isNotFound, isRefused } from "./runtime/api-error.ts";
import type { ReconcileResult } from "./runtime/controller.ts";
import type { EventRecorder } from "./runtime/events.ts";
import { objectKey, splitKey } from "./runtime/kubernetes-object.ts";

export interface UserReconcilerParts extends Pick<
  ExecutorParts,
  "client" | "caches" | "secrets" | "doors" | "failpoint"
> {
  readonly events: EventRecorder;
}

/** Neither Secrets nor the users of a cluster are watched. */
const RESTING_MS = 30_000;
const LOOK_AGAIN_MS = 2_000;
/** More than any repair needs. */
const ACTIONS_MAX = 16;

const CONTESTED = outcome(
  "unseen",
  "Retrying",
  "Somebody else has changed the user or its Secret. The operator tries again",
);

/**
 * One pass for all ConcordUsers of one cluster. It removes the users whose objects are gone, whenever it finds them. So
 * ConcordUsers need no finalizer, and a user that a restore brings back goes again.
 */
export class UserReconciler {
  readonly #parts: UserReconcilerParts;

  constructor(parts: UserReconcilerParts) {
    this.#parts = parts;
  }

  /** @param key - of the cluster */
  async reconcile(key: string, signal: AbortSignal): Promise<ReconcileResult> {
    const { namespace, name } = splitKey(key);
    const { caches } = this.#parts;
    if (!caches.hasListedUsers(namespace)) return {};
    const { clusters, users: all } = caches.in(namespace);
    const isWanted = ({ metadata, spec }: User): boolean =>
      metadata.namespace === namespace && spec.clusterRef.name === name && metadata.deletionTimestamp === undefined;
    const users = all.values().filter(isWanted);
    const object = clusters.get(key);
    const cluster = object && clusterFacts(object);
    if (cluster === undefined || cluster.deleting) {
      const message = `There is no ConcordCluster ${name} in this namespace. Create it, or a user for another one`;
      for (const user of users) await this.#report(user, outcome("waiting", "NoCluster", message), signal);
      return {};
    }
    if (users.length === 0 && (cluster.status.machineVersion ?? 0) < ACCESS_VERSION) return {};
    const open = await this.#open(cluster, signal).catch(outcomeOfFailure);
    const present = new Set(users.map(({ metadata }) => metadata.name));
    const results = ["access" in open ? await this.#removeOthers(open, present) : open];
    for (const user of users) {
      const result = "access" in open ? await this.#settle(open, userFacts(user)).catch(outcomeOfFailure) : open;
      await this.#report(user, result, signal);
      results.push(result);
    }
    const waits = results.map((result) =>
      result?.state === "unseen" ? LOOK_AGAIN_MS : (result?.dueAt ?? Infinity) - Date.now(),
    );
    return { requeueAfterMs: Math.max(1, Math.min(RESTING_MS, ...waits)) };
  }

  async #open(cluster: ClusterFacts, signal: AbortSignal): Promise<OpenCluster | UserOutcome> {
    const { caches, doors, secrets } = this.#parts;
    const { name, namespace, status } = cluster;
    if (isPaused(cluster))
      return outcome("unseen", "Paused", `The operator changes nothing while ConcordCluster ${name} is paused`);
    const unavailable = outcome(
      "unseen",
      "WaitingForCluster",
      `ConcordCluster ${name} is not available: see its conditions`,
    );
    const pod = caches.in(namespace).pods.get(objectKey(namespace, podName(status.leader ?? "")));
    const admin = pod && (await doors.open(cluster, pod, signal));
    const trust = admin && (await secrets.get(namespace, clientSecretName(cluster), signal));
    const authorities = trust && secretData(trust).get("ca.crt");
    if (admin === undefined || authorities === undefined) return unavailable;
    const { state, clusterId, machineVersion, auth } = await admin.status({ signal });
    if (state !== "running" || clusterId !== status.clusterID) return unavailable;
    // The first user would raise the machine version. That cannot be undone, so it is left to the owner of the cluster.
    if (auth === undefined || machineVersion < ACCESS_VERSION) return authNotOn(name);
    return { cluster, clusterId, auth, authorities, access: admin.access, signal };
  }

  /** @returns why it has to be tried again */
  async #removeOthers(open: OpenCluster, present: ReadonlySet<string>): Promise<UserOutcome | undefined> {
    try {
      for (const name of await removeFormerUsers(open, present))
        this.#parts.secrets.forget(open.cluster.namespace, userSecretName(name));
      return undefined;
    } catch (error) {
      return outcomeOfFailure(error);
    }
  }

  async #settle(open: OpenCluster, user: UserFacts): Promise<UserOutcome> {
    const { secrets, client, failpoint } = this.#parts;
    const place = [user.namespace, userSecretName(user.name), open.signal] as const;
    // A remembered Secret may show that all is well. Actions need the present one: they revoke what it does not hold.
    const glance = planUser(await observeUser(open, user, await secrets.get(...place, RESTING_MS)), Date.now());
    if (glance.type === "outcome" && glance.state !== "stalled") return glance;
    for (let count = 0; count < ACTIONS_MAX; count += 1) {
      const seen = await observeUser(open, user, await secrets.read(...place));
      const next = planUser(seen, Date.now());
      if (next.type === "outcome") return next;
      await executeForUser({ ...open, client, failpoint }, seen, next);
    }
    return CONTESTED;
  }

  async #report(object: User, result: UserOutcome, signal: AbortSignal): Promise<void> {
    const { client, events } = this.#parts;
    const user = userFacts(object);
    const status = userStatus(user, result, Date.now());
    if (isDeepStrictEqual(status, user.status)) return;
    const { name, namespace, uid, resourceVersion } = user;
    const written = {
      apiVersion: API_VERSION,
      kind: USER_KIND,
      metadata: { name, namespace, uid, resourceVersion },
      status,
    };
    try {
      await client.apply(written, { subresource: "status", signal });
    } catch (error) {
      // The change that came first brings another pass.
      if (isConflict(error) || isNotFound(error)) return;
      throw error;
    }
    const { state, reason, message, token } = result;
    if (state === "stalled") events.record(object, { type: "Warning", reason, action: "Reconcile", note: message });
    if (token === undefined || token.id === user.status.tokenID) return;
    const note = `Secret ${userSecretName(name)} has the token with the id ${token.id}`;
    events.record(object, { type: "Normal", reason: "TokenIssued", action: "Reconcile", note });
  }
}

const userFacts = (user: User): UserFacts => ({ ...identityOf(user), spec: user.spec, status: user.status ?? {} });

/** What goes wrong with one user must not hold up the others. */
function outcomeOfFailure(error: unknown): UserOutcome {
  if ([isConflict, isAlreadyExists, isNotFound, isNamespaceTerminating].some((test) => test(error))) return CONTESTED;
  if (isRefused(error))
    return outcome("stalled", "SecretRefused", `The API server refuses the Secret: ${error.message}`);
  if (!ConcordError.is(error)) throw error;
  // Without the message, which may differ each time: every new status brings another pass.
  return error.retryable || error.outcome === "unknown"
    ? outcome("unseen", "WaitingForCluster", `The cluster is not available (${error.code}): see its conditions`)
    : outcome("stalled", "Refused", `The cluster refuses the change: ${error.message}`);
}
