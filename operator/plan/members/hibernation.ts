import { wait, type Step } from "../step.ts";
import type { View } from "../view.ts";

/**
 * With `replicas: 0`, all StatefulSets are scaled to 0 at once. The Raft configuration is unchanged, so the cluster
 * resumes with the same members, and is only then scaled to the new size.
 */
export function hibernationStep(view: View): Step | undefined {
  const running = view.members.filter(({ pod }) => pod !== undefined).map(({ name }) => name);
  return running.length === 0 ? undefined : wait("Hibernating", `Stopping ${running.join(", ")}`);
}

/** Returns whether hibernation is requested and all pods are gone. */
export const isHibernated = (view: View): boolean =>
  view.hibernating && view.members.every(({ pod }) => pod === undefined);
