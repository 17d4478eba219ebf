import { expect, it } from "vitest";
import { DOWN, NOW, runningCluster } from "../../../test/support/operator/observed.ts";
import { statefulSets } from "../../../test/support/operator/plans.ts";
import { plan } from "../plan.ts";
import { conditionOf } from "../status/condition-list.ts";

const fenced = (...fencedMembers: string[]) => ({ replicas: 3, fencedMembers });

it("stops a fenced follower, and the cluster stays ready without it", () => {
  const result = plan(runningCluster(fenced("demo-m2"), [1, 2, 3]), NOW);
  expect(statefulSets(result)["demo-m2"]).toBe(0);
  expect(statefulSets(result)["demo-m3"]).toBe(1);
  const observed = runningCluster(fenced("demo-m2"), [1, 2, 3], { 2: { silent: true, inactive: true } });
  const stopped = plan(
    {
      ...observed,
      pods: observed.pods.filter(({ name }) => name !== "demo-m2-0"),
      statefulSets: observed.statefulSets.map((set) => (set.name === "demo-m2" ? { ...set, replicas: 0 } : set)),
    },
    NOW,
  );
  expect(statefulSets(stopped)["demo-m2"]).toBe(0);
  expect(stopped.status.members?.map(({ state }) => state)).toEqual(["Ready", "Stopped", "Ready"]);
  expect(conditionOf(stopped.status.conditions, "Ready")?.status).toBe("True");
  expect(conditionOf(stopped.status.conditions, "Degraded")?.status).toBe("True");
});

it("transfers leadership before fencing the leader", () => {
  const { actions } = plan(runningCluster(fenced("demo-m1"), [1, 2, 3]), NOW);
  expect(actions.at(-1)).toMatchObject({ type: "transferLeadership" });
});

it("fences no more members than quorum can spare", () => {
  const down = runningCluster(fenced("demo-m2"), [1, 2, 3], { 3: DOWN });
  const result = plan(down, NOW);
  expect(statefulSets(result)["demo-m2"]).toBe(1);
  expect(result.blocked?.invariant).toBe("KeepQuorum");
});
