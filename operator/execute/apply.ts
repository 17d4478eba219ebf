import type { ApplyAction } from "../plan/actions.ts";
import { FIELD_MANAGER } from "../resources/labels.ts";
import { isNotFound, isRejected } from "../runtime/api-error.ts";
import { StaleObservationError, TerminalError } from "../runtime/errors.ts";
import { type KubernetesObject, type ResourceType, resourceTypeOf, RESOURCES } from "../runtime/kubernetes-object.ts";
import { type ActionContext, belongsTo, expectWrite } from "./context.ts";

/**
 * Applies one object. An observed object must still exist. An unobserved one must not have another owner, because a
 * forced apply would adopt it. A rejection does not block the other actions, and the next reconcile reports it.
 */
export async function executeApply(context: ActionContext, action: ApplyAction): Promise<void> {
  const { client, signal } = context;
  const type = resourceTypeOf(action.object);
  const { metadata } = action.object;
  let object: KubernetesObject = action.object;
  if (action.uid === undefined) {
    const existing = await client.get(type, metadata.namespace, metadata.name, { signal });
    if (existing !== undefined && !belongsTo(context, existing)) {
      throw new TerminalError(
        `${type.kind} ${metadata.name} already exists and is not owned by this ConcordCluster. Delete it, or use another cluster name`,
      );
    }
    if (existing?.metadata.deletionTimestamp !== undefined) {
      throw new StaleObservationError(`${type.kind} ${metadata.name} is still being deleted`);
    }
  } else {
    object = { ...action.object, metadata: { ...metadata, uid: action.uid } };
  }
  const by = context.lastApplied.hasConflict(type.kind, object) ? await lastWriter(context, object) : "";
  const response = await client.apply(object, { signal }).catch((error: unknown) => {
    const reason = isRejected(error) ? error.message : isNotFound(error) ? notInstalledReason(type) : undefined;
    if (reason === undefined) throw error;
    context.lastApplied.recordRejection(context.clusterKey, action, reason);
  });
  if (response === undefined) return;
  context.lastApplied.remember(context.clusterKey, action, response, by);
  expectWrite(context, type.kind, response);
}

/**
 * Explains a 404 for a third-party kind. An apply creates missing objects, so it means that the CRD is not installed.
 */
const notInstalledReason = ({ group, kind }: ResourceType): string | undefined =>
  group === RESOURCES.certificates.group
    ? `cert-manager is not installed: the API server has no kind ${kind} in ${group}`
    : undefined;

/** Returns the field manager of the latest change by another writer, or an empty string if there is none. */
async function lastWriter({ client, signal }: ActionContext, object: KubernetesObject): Promise<string> {
  const { namespace, name } = object.metadata;
  const live = await client.get(resourceTypeOf(object), namespace, name, { signal });
  const others = (live?.metadata.managedFields ?? []).filter(
    ({ manager, subresource }) => manager !== FIELD_MANAGER && subresource !== "status",
  );
  const [last] = others.toSorted((a, b) => Date.parse(b.time ?? "") - Date.parse(a.time ?? ""));
  return last?.manager ?? "";
}
