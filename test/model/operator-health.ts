import type { ConcordClusterStatus } from "../../operator/api/v1alpha1/cluster-status.ts";

/** Checks the table of health in the manual against a cluster's other conditions. */
export function checkHealth({ conditions = [] }: ConcordClusterStatus): void {
  const find = (type: string) => conditions.find((each) => each.type === type);
  const holds = (type: string) => find(type)?.status === "True";
  const health = find("Healthy");
  if (health === undefined) return;
  const fail = (rule: string) => {
    throw new Error(`${rule}: ${JSON.stringify(health)}`);
  };
  const needsPerson = ["Stalled", "EarlierBackup", "DataSetAside"].some(holds);
  const isBackedUp =
    holds("ContinuousBackup") || ["NotWanted", "Hibernated"].includes(find("ContinuousBackup")!.reason);
  if (health.status === "True" && !holds("Ready")) fail("A cluster that is not Ready is Healthy");
  if (health.status === "True" && !isBackedUp) fail("A cluster whose backup is behind is Healthy");
  if (needsPerson && health.status !== "False" && health.reason !== "Paused") fail("A person is needed, but not told");
  if (health.status === "False" && health.message === "") fail("Degraded names no cause");
}
