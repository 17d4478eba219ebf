import type { ConcordClusterStatus } from "../../../operator/api/v1alpha1/cluster-status.ts";
import { type DecisiveAction, isDecisive } from "../../../operator/plan/actions.ts";
import type { Plan } from "../../../operator/plan/plan.ts";
import { conditionOf } from "../../../operator/plan/status/condition-list.ts";
import type { KubernetesObject } from "../../../operator/resources/object.ts";

// These functions read the parts of a plan that its tests assert.

export const decisive = ({ actions }: Plan): DecisiveAction | undefined => actions.find(isDecisive);

/** Returns the status and the reason of a condition, such as `True AsSpecified`. */
export function condition({ conditions }: ConcordClusterStatus, type: string): string | undefined {
  const found = conditionOf(conditions, type);
  return found && `${found.status} ${found.reason}`;
}

/** Returns the name and the replicas of each StatefulSet that the plan applies. */
export function statefulSets({ actions }: Plan): Record<string, number> {
  const entryOf = ({ metadata, spec }: KubernetesObject) =>
    [metadata.name, (spec as { readonly replicas: number }).replicas] as const;
  const applied = actions.flatMap((action) => (action.type === "apply" ? [action.object] : []));
  return Object.fromEntries(applied.filter(({ kind }) => kind === "StatefulSet").map(entryOf));
}
