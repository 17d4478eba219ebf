import type { ApplyAction } from "../plan/actions.ts";
import { FIELD_MANAGER, LABEL } from "../resources/labels.ts";
import { isNotFound, isRejected } from "../runtime/api-error.ts";
import { StaleObservationError, TerminalError } from "../runtime/errors.ts";
import {
  controllerOf,
  type KubernetesObject,
  type ResourceType,
  resourceTypeOf,
  RESOURCES,
} from "../runtime/kubernetes-object.ts";
import { type ActionContext, expectWrite } from "./context.ts";

/**
 * Applies one object. What the decision saw must still be there; what it did not see must not be somebody else's, because
 * an apply with force would take it over. An object that is refused keeps nothing else from being done: the next look
 * reports it.
 */
export async function executeApply(context: ActionContext, action: ApplyAction): Promise<void> {
  const { client, signal } = context;
  const type = resourceTypeOf(action.object);
  const { metadata } = action.object;
  let object: KubernetesObject = action.object;
  if (action.uid === undefined) {
    const holder = await client.get(type, metadata.namespace, metadata.name, { signal });
    if (holder !== undefined && !belongsTo(context, holder)) {
      throw new TerminalError(`${type.kind} ${metadata.name} already exists and is not owned by this ConcordCluster`);
    }
    if (holder?.metadata.deletionTimestamp !== undefined) {
      throw new StaleObservationError(`${type.kind} ${metadata.name} is still being deleted`);
    }
  } else {
    object = { ...action.object, metadata: { ...metadata, uid: action.uid } };
  }
  const by = context.lastApplied.isContested(type.kind, object) ? await lastWriter(context, object) : "";
  const response = await client.apply(object, { signal }).catch((error: unknown) => {
    const reason = isRejected(error) ? error.message : isNotFound(error) ? whoIsMissing(type) : undefined;
    if (reason === undefined) throw error;
    context.lastApplied.refuse(context.clusterKey, action, reason);
  });
  if (response === undefined) return;
  context.lastApplied.remember(context.clusterKey, action, response, by);
  expectWrite(context, type.kind, response);
}

/** An apply makes what is not there, so that a kind of others cannot be found means that they are not installed. */
const whoIsMissing = ({ group, kind }: ResourceType): string | undefined =>
  group === RESOURCES.certificates.group
    ? `cert-manager is not installed: the API server has no kind ${kind} in ${group}`
    : undefined;

/** The field manager of the last change by somebody else; empty when nobody is named. */
async function lastWriter({ client, signal }: ActionContext, object: KubernetesObject): Promise<string> {
  const { namespace, name } = object.metadata;
  const live = await client.get(resourceTypeOf(object), namespace, name, { signal });
  const others = (live?.metadata.managedFields ?? []).filter(
    ({ manager, subresource }) => manager !== FIELD_MANAGER && subresource !== "status",
  );
  const [last] = others.toSorted((a, b) => Date.parse(b.time ?? "") - Date.parse(a.time ?? ""));
  return last?.manager ?? "";
}

/** Ours by its owner, or, where the owner was left out to outlive the cluster, by its label. */
function belongsTo(context: ActionContext, object: KubernetesObject): boolean {
  const owner = controllerOf(object);
  if (owner !== undefined) return owner.uid === context.cluster.uid;
  return object.metadata.labels?.[LABEL.clusterUid] === context.cluster.uid;
}
