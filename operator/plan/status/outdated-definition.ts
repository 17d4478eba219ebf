import type { ConcordClusterStatus } from "../../api/v1alpha1/cluster-status.ts";
import type { ClusterInfo } from "../observed.ts";
import { withTransitionTimes } from "./condition-list.ts";

/**
 * Returns the status of a cluster whose planned status does not fit the installed CRD. It changes only conditions, which
 * the CRD of every release accepts.
 */
export function outdatedDefinitionStatus({ status, generation }: ClusterInfo, now: number): ConcordClusterStatus {
  const { conditions = [] } = status;
  const cause = {
    reason: "DefinitionOutdated",
    message:
      "The CustomResourceDefinition of ConcordCluster is older than the operator, which therefore neither repairs this cluster nor renews its certificates. " +
      "Apply the definitions of the operator's release: upgrade its chart, or run kubectl apply --server-side -f crds",
  };
  const stalled = withTransitionTimes(
    [
      ["Reconciling", { ...cause, status: "False" }],
      ["Stalled", { ...cause, status: "True" }],
      ["Healthy", { ...cause, status: "False" }],
    ],
    conditions,
    generation,
    now,
  );
  const others = conditions.filter(({ type }) => stalled.every((each) => each.type !== type));
  return { ...status, conditions: [...others, ...stalled] };
}
