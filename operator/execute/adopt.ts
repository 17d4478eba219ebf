import { invariant } from "../../common/assert.ts";
import type { SecretObject } from "../observe/shapes.ts";
import type { AdoptAction, SetVolumeOwnersAction } from "../plan/actions.ts";
import { ownerReference, volumeOwnerReference } from "../resources/owner.ts";
import { StaleObservationError } from "../runtime/errors.ts";
import { controllerOf, isVolumeOwner, RESOURCES } from "../runtime/kubernetes-object.ts";
import { type ActionContext, expectWrite, readLive, readLiveCluster } from "./context.ts";

/** Makes the ConcordCluster the owner of an object, unless the object has got one in the meantime. */
export async function executeAdopt(context: ActionContext, { kind, name, uid }: AdoptAction): Promise<void> {
  const { client, cluster, secrets, signal } = context;
  const type = Object.values(RESOURCES).find((each) => each.kind === kind);
  invariant(type !== undefined, `The kind ${kind} is unknown`);
  const isSecret = type === RESOURCES.secrets;
  if (isSecret) secrets.forget(cluster.namespace, name);

  // The garbage collector would delete an object whose new owner is already gone.
  await readLiveCluster(context);
  const live = await readLive(context, type, name, uid);
  if (controllerOf(live) !== undefined) throw new StaleObservationError(`${kind} ${name} already has an owner`);
  const { resourceVersion, ownerReferences = [] } = live.metadata;
  const metadata = { resourceVersion, ownerReferences: [...ownerReferences, ownerReference(cluster)] };
  const response = await client.patchMerge<SecretObject>(type, cluster.namespace, name, { metadata }, { signal });
  if (isSecret) secrets.put(response);
  expectWrite(context, kind, response);
}

export async function executeSetVolumeOwners(context: ActionContext, action: SetVolumeOwnersAction): Promise<void> {
  const { client, cluster, secrets, signal } = context;
  const { name, uid, owners } = action;
  secrets.forget(cluster.namespace, name);
  const { resourceVersion, ownerReferences = [] } = (await readLive(context, RESOURCES.secrets, name, uid)).metadata;
  const others = ownerReferences.filter((owner) => !isVolumeOwner(owner));
  const metadata = { resourceVersion, ownerReferences: [...others, ...owners.map(volumeOwnerReference)] };
  secrets.put(
    await client.patchMerge<SecretObject>(RESOURCES.secrets, cluster.namespace, name, { metadata }, { signal }),
  );
}
