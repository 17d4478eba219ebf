import { describe, expect, it } from "vitest";
import { newCluster, NOW, runningCluster } from "../../../test/support/operator/observed.ts";
import { condition, statefulSets } from "../../../test/support/operator/plans.ts";
import type { Observed } from "../observed.ts";
import { plan } from "../plan.ts";
import { conditionOf } from "../status/condition-list.ts";

const replicasOf = (observed: Observed): number[] => Object.values(statefulSets(plan(observed, NOW)));

describe("replicas: 0", () => {
  const running = runningCluster({ replicas: 0 }, [1, 2, 3]);
  const asleep = { ...running, pods: [], reports: [] };

  it("stops every member at once and removes none", () => {
    expect(replicasOf(running)).toEqual([0, 0, 0]);
    const { status, actions } = plan(running, NOW);
    expect(actions.filter(({ type }) => type === "removeMember" || type === "deleteObject")).toEqual([]);
    expect(conditionOf(status.conditions, "Progressing")).toMatchObject({ status: "True", reason: "Hibernating" });
  });

  it("matches the spec once all pods are gone, without a warning", () => {
    const { status, events } = plan(asleep, NOW);
    expect(status).toMatchObject({ replicas: 0, readyReplicas: 0, clusterID: running.cluster.status.clusterID });
    expect(status.members?.map(({ state }) => state)).toEqual(["Stopped", "Stopped", "Stopped"]);
    expect(status.leader).toBeUndefined();
    const types = ["Ready", "Available", "Degraded", "Reconciling", "Stalled"];
    const conditions = types.map((type) => `${type} ${condition(status, type)}`);
    expect(conditions).toEqual([
      "Ready True Hibernated",
      "Available False Hibernated",
      "Degraded False Hibernated",
      "Reconciling False AsSpecified",
      "Stalled False NotStalled",
    ]);
    expect(events.filter(({ type }) => type === "Warning")).toEqual([]);
  });

  it("resumes the same members, whatever size is requested next", () => {
    const { status } = plan(asleep, NOW);
    const woken = { ...asleep, cluster: { ...asleep.cluster, status, spec: { replicas: 5 }, generation: 2 } };
    expect(replicasOf(woken)).toEqual([1, 1, 1]);
    const { events, status: waking } = plan(woken, NOW);
    expect(conditionOf(waking.conditions, "Available")?.reason).toBe("Starting");
    expect(events.filter(({ type }) => type === "Warning")).toEqual([]);
  });

  it("creates no members for a cluster that was never bootstrapped", () => {
    const { status, actions } = plan(newCluster({ replicas: 0 }), NOW);
    expect(actions.filter((action) => action.type === "apply" && action.object.kind === "StatefulSet")).toEqual([]);
    expect(conditionOf(status.conditions, "Ready")).toMatchObject({ status: "True", reason: "Hibernated" });
  });
});
