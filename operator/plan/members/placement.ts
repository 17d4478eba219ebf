import type { KubernetesObject } from "../../resources/object.ts";
import type { NodeInfo } from "../observed.ts";

interface Expression {
  readonly key: string;
  readonly operator: string;
  readonly values?: readonly string[];
}

interface Toleration {
  readonly key?: string;
  readonly operator?: string;
  readonly value?: string;
  readonly effect?: string;
}

/** The fields of a pod spec that restrict its nodes independently of other pods. */
interface PodSpec {
  readonly nodeSelector?: Readonly<Record<string, string>>;
  readonly tolerations?: readonly Toleration[];
  readonly affinity?: {
    readonly nodeAffinity?: {
      readonly requiredDuringSchedulingIgnoredDuringExecution?: {
        readonly nodeSelectorTerms?: readonly {
          readonly matchExpressions?: readonly Expression[];
          readonly matchFields?: readonly Expression[];
        }[];
      };
    };
  };
}

/**
 * Returns whether the scheduler would consider a node for a StatefulSet's pods, based on its labels, taints and
 * readiness. Free memory and volume topology are ignored, because only a scheduling attempt reveals them.
 */
export function mayRunOn(statefulSet: KubernetesObject, node: NodeInfo): boolean {
  const { spec = {} } = (statefulSet as { readonly spec?: { readonly template?: { readonly spec?: PodSpec } } }).spec
    ?.template ?? { spec: {} };
  const { nodeSelector = {}, tolerations = [], affinity } = spec;
  const terms = affinity?.nodeAffinity?.requiredDuringSchedulingIgnoredDuringExecution?.nodeSelectorTerms;
  const fields = { "metadata.name": node.name };
  return (
    !node.gone &&
    node.silentMs === 0 &&
    Object.entries(nodeSelector).every(([key, value]) => node.labels[key] === value) &&
    node.taints.every(
      (taint) => taint.effect === "PreferNoSchedule" || tolerations.some((each) => covers(each, taint)),
    ) &&
    (terms === undefined ||
      terms.some(({ matchExpressions = [], matchFields = [] }) => {
        const isEmpty = matchExpressions.length + matchFields.length === 0;
        return !isEmpty && matches(matchExpressions, node.labels) && matches(matchFields, fields);
      }))
  );
}

const covers = (toleration: Toleration, taint: NodeInfo["taints"][number]): boolean =>
  (toleration.effect === undefined || toleration.effect === taint.effect) &&
  (toleration.operator === "Exists"
    ? toleration.key === undefined || toleration.key === taint.key
    : toleration.key === taint.key && (toleration.value ?? "") === (taint.value ?? ""));

const matches = (expressions: readonly Expression[], labels: Readonly<Record<string, string>>): boolean =>
  expressions.every(({ key, operator, values = [] }) => {
    const value = labels[key];
    switch (operator) {
      case "In":
        return value !== undefined && values.includes(value);
      case "NotIn":
        return value === undefined || !values.includes(value);
      case "Exists":
        return value !== undefined;
      case "DoesNotExist":
        return value === undefined;
      case "Gt":
        return Number(value) > Number(values[0]);
      case "Lt":
        return Number(value) < Number(values[0]);
      default:
        return false;
    }
  });
