import { truncateText } from "../../../common/text/truncate.ts";
import type { ConditionValue } from "../../api/v1alpha1/conditions.ts";
import type { Condition } from "../../api/v1alpha1/parts.ts";
import { formatTime } from "../time.ts";

/** The API server rejects the entire status if a message is longer than this. */
const MESSAGE_BYTES_MAX = 32_768;

export const conditionOf = (conditions: readonly Condition[] | undefined, type: string): Condition | undefined =>
  conditions?.find((condition) => condition.type === type);

/** Sets the last transition time of each condition. */
export function withTransitionTimes(
  values: readonly (readonly [type: string, value: ConditionValue])[],
  previous: readonly Condition[],
  generation: number,
  now: number,
): Condition[] {
  return values.map(([type, value]) => {
    const before = conditionOf(previous, type);
    const lastTransitionTime = before?.status === value.status ? before.lastTransitionTime : formatTime(now);
    const message = truncateText(value.message, MESSAGE_BYTES_MAX);
    return { type, ...value, message, observedGeneration: generation, lastTransitionTime };
  });
}
