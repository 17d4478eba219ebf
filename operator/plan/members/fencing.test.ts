import { expect, it } from "vitest";
import { NOW, runningCluster } from "../../../test/support/operator/observed.ts";
import { plan, type Plan } from "../plan.ts";
import { conditionOf } from "../status/status.ts";

const replicasOf = ({ actions }: Plan, name: string): unknown =>
  actions
    .flatMap((action) => (action.type === "apply" ? [action.object] : []))
    .filter(({ kind, metadata }) => kind === "StatefulSet" && metadata.name === name)
    .map(({ spec }) => (spec as { replicas: number }).replicas)[0];
const fenced = (...fencedMembers: string[]) => ({ replicas: 3, fencedMembers });

it("stops a fenced follower, and the cluster stays ready without it", () => {
  const result = plan(runningCluster(fenced("demo-m2"), [1, 2, 3]), NOW);
  expect(replicasOf(result, "demo-m2")).toBe(0);
  expect(replicasOf(result, "demo-m3")).toBe(1);
  const observed = runningCluster(fenced("demo-m2"), [1, 2, 3], { 2: { silent: true, inactive: true } });
  const stopped = plan(
    {
      ...observed,
      pods: observed.pods.filter(({ name }) => name !== "demo-m2-0"),
      statefulSets: observed.statefulSets.map((set) => (set.name === "demo-m2" ? { ...set, replicas: 0 } : set)),
    },
    NOW,
  );
  expect(replicasOf(stopped, "demo-m2")).toBe(0);
  expect(stopped.status.members?.map(({ state }) => state)).toEqual(["Ready", "Stopped", "Ready"]);
  expect(conditionOf(stopped.status.conditions, "Ready")?.status).toBe("True");
  expect(conditionOf(stopped.status.conditions, "Degraded")?.status).toBe("True");
});

it("transfers leadership before fencing the leader", () => {
  const { actions } = plan(runningCluster(fenced("demo-m1"), [1, 2, 3]), NOW);
  expect(actions.at(-1)).toMatchObject({ type: "transferLeadership" });
});

it("fences no more members than quorum can spare", () => {
  const down = runningCluster(fenced("demo-m2"), [1, 2, 3], {
    3: { silent: true, inactive: true, pod: { ready: false } },
  });
  const result = plan(down, NOW);
  expect(replicasOf(result, "demo-m2")).toBe(1);
  expect(result.blocked?.invariant).toBe("KeepQuorum");
});
