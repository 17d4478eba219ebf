import { isDeepStrictEqual } from "node:util";
import { API_VERSION } from "../api/v1alpha1/cluster.ts";
import { OPERATION_KIND } from "../api/v1alpha1/operation.ts";
import type { PlannedOperation } from "../plan/operation.ts";
import { type KubernetesObject, RESOURCES } from "../runtime/kubernetes-object.ts";
import { type ActionContext, expectWrite } from "./context.ts";

/**
 * Writes the changed statuses of a cluster's operations, and deletes expired operations. Each request has a
 * precondition on the observed object.
 */
export async function writeOperations(context: ActionContext, planned: readonly PlannedOperation[]): Promise<void> {
  const { client, signal } = context;
  for (const { operation, status, expired } of planned) {
    const { name, namespace, uid, resourceVersion } = operation;
    if (expired) {
      await client.delete(RESOURCES.concordOperations, namespace, name, { uid, signal });
      continue;
    }
    if (isDeepStrictEqual(status, operation.status)) continue;
    await context.failpoint("before:writeOperation");
    const metadata = { name, namespace, uid, resourceVersion };
    const object = { apiVersion: API_VERSION, kind: OPERATION_KIND, metadata, status };
    const response = await client.apply<KubernetesObject>(object, { subresource: "status", signal });
    expectWrite(context, RESOURCES.concordOperations.kind, response);
    await context.failpoint("after:writeOperation");
  }
}
