import type { LabelPodAction } from "../plan/actions.ts";
import { RESOURCES } from "../runtime/kubernetes-object.ts";
import { type ActionContext, expectWrite } from "./context.ts";

/**
 * Sets labels on a pod. The UID acts as a precondition, because the API server rejects a patch that would change it.
 */
export async function executeLabelPod(context: ActionContext, action: LabelPodAction): Promise<void> {
  const patch = { metadata: { uid: action.podUid, labels: action.labels } };
  const { namespace } = context.cluster;
  const response = await context.client.patchMerge(RESOURCES.pods, namespace, action.podName, patch, {
    signal: context.signal,
  });
  expectWrite(context, RESOURCES.pods.kind, response);
}
