import { describe, expect, it } from "vitest";
import { NOW, raftId, runningCluster } from "../../test/support/operator/observed.ts";
import { isDecisive } from "./actions.ts";
import type { MemberReport, Observed } from "./observed.ts";
import { plan } from "./plan.ts";
import { conditionOf } from "./status/condition-list.ts";

const reported = (observed: Observed, type: string): string => {
  const condition = conditionOf(plan(observed, NOW).status.conditions, type);
  return `${condition?.status ?? ""} ${condition?.reason ?? ""}: ${condition?.message ?? ""}`;
};
const conflict = (isServing: boolean, ...peers: string[]): Partial<MemberReport> => ({
  divergence: { cause: "history", peers, isServing },
});

it("names a member that differs from the majority, and leaves its repair to the store", () => {
  const observed = runningCluster({ replicas: 3 }, [1, 2, 3], {
    1: { report: conflict(true, "demo-m3") },
    3: { report: conflict(false, "demo-m1"), pod: { ready: false }, inactive: true },
  });
  expect(reported(observed, "Ready")).toMatch(
    /^False Diverged: .*demo-m3: Diverged: its history conflicts with that of demo-m1/,
  );
  expect(reported(observed, "Stalled")).toMatch(/^False/);
  expect(plan(observed, NOW).actions.filter(isDecisive)).toEqual([]);
});

describe("a volume from when its member was the only voter", () => {
  const { reports, ...rest } = runningCluster({ replicas: 3 }, [1, 2, 3]);
  const [first, ...others] = reports as [MemberReport, ...MemberReport[]];
  const alone = { ...first, ...conflict(true, raftId(2)), members: first.members.slice(0, 1) };
  const pair = others.map((report): MemberReport => ({
    ...report,
    ...conflict(true, "demo-m1"),
    role: report.id === raftId(2) ? "leader" : "follower",
    leaderId: raftId(2),
  }));

  it("stalls the cluster, because both sides serve", () => {
    const observed = { ...rest, reports: [alone, ...pair] };
    expect(reported(observed, "Stalled")).toMatch(/^True OneHistory: .* two separate clusters/);
    expect(plan(observed, NOW).events).toContainEqual(expect.objectContaining({ type: "Warning", reason: "Diverged" }));
  });

  it.each([
    ["respond", [alone, ...pair]],
    ["do not respond", [alone]],
  ])("never has the members removed that it does not know, if they %s", (_, present) => {
    const { status, actions } = plan({ ...rest, reports: present }, NOW);
    expect(status.members?.map(({ state }) => state)).toEqual(["Ready", "Ready", "Ready"]);
    expect(actions.filter(isDecisive)).toEqual([]);
  });
});

it("names data that was set aside, also while its member is silent, and stays ready", () => {
  const observed = runningCluster({ replicas: 3 }, [1, 2, 3], { 2: { report: { setAside: ["damaged-1"] } } });
  expect(reported(observed, "DataSetAside")).toMatch(/^True DataSetAside: demo-m2 has damaged-1 in its data directory/);
  expect(reported(observed, "Ready")).toMatch(/^True/);
  const cluster = { ...observed.cluster, status: plan(observed, NOW).status };
  const silent = { ...observed, cluster, reports: observed.reports.filter(({ name }) => name !== "demo-m2") };
  expect(reported(silent, "DataSetAside")).toBe(reported(observed, "DataSetAside"));
  expect(reported({ ...runningCluster({ replicas: 3 }, [1, 2, 3]), cluster }, "DataSetAside")).toMatch(/^False/);
});
