import { ConcordError } from "../../node/client/index.ts";
import { secretData } from "../observe/object-info.ts";
import type { PodObject, SecretObject } from "../observe/shapes.ts";
import type {
  Action,
  AddLearnerAction,
  CompactAction,
  CopyClientSecretAction,
  DeleteObjectAction,
  DeletePodAction,
  DisarmAlarmsAction,
  IssueCaAction,
  IssueLeavesAction,
  LabelPodAction,
  PromoteAction,
  RaiseVersionAction,
  RemoveMemberAction,
  TransferLeadershipAction,
} from "../plan/actions.ts";
import { clientSecretName } from "../resources/names.ts";
import { isConflict, isNotFound, isRejected } from "../runtime/api-error.ts";
import { StaleObservationError } from "../runtime/errors.ts";
import { RESOURCES, resourceTypeOf } from "../runtime/kubernetes-object.ts";
import { type CaData, changeCa, type ProvidedPair } from "../tls/ca.ts";
import { issueLeaves } from "../tls/leaves.ts";
import { executeApply } from "./apply.ts";
import {
  type ActionContext,
  belongsTo,
  expectDelete,
  expectWrite,
  openLeader,
  readLive,
  readLiveCluster,
} from "./context.ts";
import { createJob } from "./create-job.ts";
import { executeGrantBootstrap } from "./grant-bootstrap.ts";
import { executeAdopt, executeSetVolumeOwners } from "./adopt.ts";
import { executeSetAuth } from "./set-auth.ts";
import { readCa, writeSecret } from "./secret-write.ts";

const CLIENT_SECRET_KEYS = ["ca.crt", "tls.crt", "tls.key"];

/**
 * Executes one action. It is safe to repeat: each action either takes effect once, or finds that the state has changed.
 *
 * @throws StaleObservationError if a precondition no longer holds, in which case nothing was done
 * @throws ConcordError if a member rejects the request or does not respond
 * @throws ApiError if the API server rejects the request
 */
export async function execute(context: ActionContext, action: Action): Promise<void> {
  await context.failpoint(`before:${action.type}`);
  try {
    await dispatch(context, action);
  } finally {
    context.memberClients.expire(context.cluster);
  }
  await context.failpoint(`after:${action.type}`);
}

function dispatch(context: ActionContext, action: Action): Promise<void> {
  switch (action.type) {
    case "apply":
      return executeApply(context, action);
    case "issueAuthority":
      return executeIssueCa(context, action);
    case "issueLeaves":
      return executeIssueLeaves(context, action);
    case "copyClientSecret":
      return executeCopyClientSecret(context, action);
    case "labelPod":
      return executeLabelPod(context, action);
    case "adopt":
      return executeAdopt(context, action);
    case "setVolumeOwners":
      return executeSetVolumeOwners(context, action);
    case "grantFounding":
      return executeGrantBootstrap(context, action);
    case "addLearner":
      return executeAddLearner(context, action);
    case "promote":
      return executePromote(context, action);
    case "removeMember":
      return executeRemoveMember(context, action);
    case "transferLeadership":
      return executeTransferLeadership(context, action);
    case "createJob":
      return createJob(context, action.job);
    case "compact":
      return executeCompact(context, action);
    case "disarmAlarms":
      return executeDisarmAlarms(context, action);
    case "setAuth":
      return executeSetAuth(context, action);
    case "raiseVersion":
      return executeRaiseVersion(context, action);
    case "deletePod":
      return executeDeletePod(context, action);
    case "deleteObject":
      return executeDeleteObject(context, action);
    default:
      return unreachable(action);
  }
}

function unreachable(action: never): never {
  throw new TypeError(`Cannot execute ${JSON.stringify(action)}`);
}

/**
 * Adds a member as a learner. The leader queries the new member for its Raft ID, and rejects a member that is not
 * empty.
 */
async function executeAddLearner(context: ActionContext, action: AddLearnerAction): Promise<void> {
  await readLiveCluster(context);
  const leader = await openLeader(context, action.leader);
  await leader.addLearner({ name: action.memberName, peerUrls: [...action.peerUrls] }, { signal: context.signal });
}

/** Promotes a learner to a voter. The leader rejects one that has not caught up. */
async function executePromote(context: ActionContext, action: PromoteAction): Promise<void> {
  await readLiveCluster(context);
  const leader = await openLeader(context, action.leader);
  await leader.promote(action.memberId, { signal: context.signal }).catch((error: unknown) => {
    // A member that rejoins after a rollback of its volume requests its own promotion.
    if (!ConcordError.is(error) || error.code !== "CONCORD_MEMBER_NOT_LEARNER") throw error;
  });
}

/** Removes a member from the cluster. The leader rejects the removal if too few healthy voters would remain. */
async function executeRemoveMember(context: ActionContext, action: RemoveMemberAction): Promise<void> {
  await readLiveCluster(context);
  const leader = await openLeader(context, action.leader);
  await leader.remove(action.memberId, { signal: context.signal });
}

async function executeTransferLeadership(context: ActionContext, action: TransferLeadershipAction): Promise<void> {
  await readLiveCluster(context);
  const leader = await openLeader(context, action.leader);
  await leader.transfer(action.toId, { signal: context.signal });
}

async function executeRaiseVersion(context: ActionContext, { leader }: RaiseVersionAction): Promise<void> {
  await readLiveCluster(context);
  const admin = await openLeader(context, leader);
  await admin.raiseVersion({ signal: context.signal });
}

async function executeCompact(context: ActionContext, { leader, revision }: CompactAction): Promise<void> {
  const admin = await openLeader(context, leader);
  try {
    await admin.compact(revision, { signal: context.signal });
  } catch (error) {
    // The revision is already compacted, either by another client or by an earlier attempt.
    if (!ConcordError.is(error) || error.code !== "CONCORD_COMPACTED") throw error;
  }
}

async function executeDisarmAlarms(context: ActionContext, { leader }: DisarmAlarmsAction): Promise<void> {
  const admin = await openLeader(context, leader);
  await admin.disarm("", { signal: context.signal });
}

async function executeDeleteObject(context: ActionContext, action: DeleteObjectAction): Promise<void> {
  await readLiveCluster(context);
  const { namespace } = context.cluster;
  const identity = { apiVersion: action.apiVersion, kind: action.kind };
  const type = resourceTypeOf({ ...identity, metadata: { name: action.name } });
  const live = await readLive(context, type, action.name, action.uid);
  await context.client.delete(type, namespace, action.name, {
    uid: action.uid,
    propagationPolicy: action.withPods === true ? "Foreground" : "Background",
    ...(action.force === true ? { gracePeriodSeconds: 0 } : {}),
    signal: context.signal,
  });
  if (action.kind === "Secret") context.secrets.forget(namespace, action.name);
  context.lastApplied.drop(action.kind, live);
  expectDelete(context, action.kind, live);
}

async function executeDeletePod(context: ActionContext, action: DeletePodAction): Promise<void> {
  await readLiveCluster(context);
  const pod = await readLive<PodObject>(context, RESOURCES.pods, action.podName, action.podUid);
  if (pod.metadata.deletionTimestamp !== undefined) {
    throw new StaleObservationError(`Pod ${action.podName} is already being deleted`);
  }
  const { namespace } = context.cluster;
  await context.client.delete(RESOURCES.pods, namespace, action.podName, {
    uid: action.podUid,
    signal: context.signal,
  });
  expectDelete(context, RESOURCES.pods.kind, pod);
}

/**
 * Sets labels on a pod. The UID acts as a precondition, because the API server rejects a patch that would change it.
 */
async function executeLabelPod(context: ActionContext, action: LabelPodAction): Promise<void> {
  const patch = { metadata: { uid: action.podUid, labels: action.labels } };
  const { namespace } = context.cluster;
  const response = await context.client.patchMerge(RESOURCES.pods, namespace, action.podName, patch, {
    signal: context.signal,
  });
  expectWrite(context, RESOURCES.pods.kind, response);
}

/**
 * Populates a Secret in another namespace. A merge patch never creates an object, and the resourceVersion limits it to
 * the Secret that was seen to opt in. Concurrent changes to that Secret do not fail the plan, since the next reconcile
 * sees them.
 */
async function executeCopyClientSecret(context: ActionContext, action: CopyClientSecretAction): Promise<void> {
  const { client, cluster, secrets, signal } = context;
  const source = await secrets.read(cluster.namespace, clientSecretName(cluster), signal);
  if (source === undefined || !belongsTo(context, source)) {
    throw new StaleObservationError(`Secret ${clientSecretName(cluster)} not found`);
  }
  const { name, namespace } = action.object.metadata;
  const data = Object.fromEntries(
    Object.entries(source.data ?? {}).filter(([key]) => CLIENT_SECRET_KEYS.includes(key)),
  );
  const patch = { metadata: { resourceVersion: action.resourceVersion }, data };
  try {
    secrets.put(await client.patchMerge<SecretObject>(RESOURCES.secrets, namespace, name, patch, { signal }));
  } catch (error) {
    secrets.forget(namespace, name);
    if (isRejected(error)) context.lastApplied.recordRejection(context.clusterKey, action, error.message);
    else if (!isConflict(error) && !isNotFound(error)) throw error;
  }
}

async function executeIssueCa(context: ActionContext, action: IssueCaAction): Promise<void> {
  const { secret, resourceVersion, givenBy } = action;
  const present = resourceVersion === undefined ? {} : await dataOf(context, secret.metadata.name);
  const given = givenBy === undefined ? undefined : ((await dataOf(context, givenBy)) as ProvidedPair);
  await writeSecret(context, secret, await changeCa(action, present, given), resourceVersion);
}

async function dataOf(context: ActionContext, name: string): Promise<CaData> {
  const secret = await context.secrets.read(context.cluster.namespace, name, context.signal);
  if (secret === undefined) throw new StaleObservationError(`Secret ${name} not found`);
  return Object.fromEntries(secretData(secret));
}

async function executeIssueLeaves(context: ActionContext, action: IssueLeavesAction): Promise<void> {
  const authorities = {
    client: await readCa(context, "client"),
    peer: await readCa(context, "peer"),
  };
  const providers = [...action.leaves.map(({ givenBy }) => givenBy), ...action.trust.map(({ alsoOf }) => alsoOf)];
  const given = new Map<string, ReadonlyMap<string, string>>();
  for (const name of new Set(providers)) {
    if (name === undefined) continue;
    const secret = await context.secrets.read(context.cluster.namespace, name, context.signal);
    // An additional CA bundle may be missing, but a provided certificate must exist.
    if (secret !== undefined) given.set(name, secretData(secret));
    else if (action.leaves.some(({ givenBy }) => givenBy === name)) {
      throw new StaleObservationError(`Secret ${name} not found`);
    }
  }
  await writeSecret(context, action.secret, await issueLeaves(action, authorities, given), action.resourceVersion);
}
