import { describe, expect, it } from "vitest";
import { NOW, pod, runningCluster } from "../../../test/support/operator/observed.ts";
import { condition, statefulSets } from "../../../test/support/operator/plans.ts";
import type { ConcordClusterSpec } from "../../api/v1alpha1/cluster.ts";
import { isDecisive } from "../actions.ts";
import type { Maintenance, Observed } from "../observed.ts";
import { plan, type Plan } from "../plan.ts";
import { conditionOf } from "../status/condition-list.ts";

const NEW = { image: { tag: "2" } };

/** Returns three members on an old image, except for those in `updated`. */
function outdated(spec: ConcordClusterSpec, updated: readonly number[] = []): Observed {
  const old = runningCluster({ replicas: 3 }, [1, 2, 3]);
  const expected = { replicas: 3, ...NEW, ...spec };
  const observed = { ...old, cluster: { ...old.cluster, spec: expected, generation: 2 } };
  const current = runningCluster(expected, [1, 2, 3]);
  return {
    ...observed,
    pods: old.pods.map((each, at) => (updated.includes(at + 1) ? (current.pods[at] ?? each) : each)),
    statefulSets: old.statefulSets.map((each, at) =>
      updated.includes(at + 1) ? (current.statefulSets[at] ?? each) : each,
    ),
  };
}

/** Returns the members that get a template, except for those that already have the desired one. */
const given = (result: Plan, updated: readonly string[] = []): string[] =>
  Object.keys(statefulSets(result)).filter((name) => !updated.includes(name));
const pending = ({ status }: Plan): string | undefined => condition(status, "UpdatePending");
const ready = ({ status }: Plan): string | undefined => conditionOf(status.conditions, "Ready")?.status;

describe("a changed template", () => {
  it("goes to one follower first", () => {
    const result = plan(outdated({}), NOW);
    expect(given(result)).toEqual(["demo-m2"]);
    expect(result.actions.filter(isDecisive)).toEqual([]);
    expect([pending(result), ready(result)]).toEqual(["False NothingPending", "False"]);
  });

  it("moves to the next member once the previous one has been ready for minReadySeconds", () => {
    const spec = { updateStrategy: { minReadySeconds: 30 } };
    const waiting = outdated(spec, [2]);
    const young = {
      ...waiting,
      pods: waiting.pods.map((each, at) => (at === 1 ? { ...each, readyMs: 29_000 } : each)),
    };
    expect(given(plan(young, NOW), ["demo-m2"])).toEqual([]);
    expect(conditionOf(plan(young, NOW).status.conditions, "Progressing")?.message).toContain("demo-m2");
    expect(given(plan(waiting, NOW), ["demo-m2"])).toEqual(["demo-m3"]);
  });

  it("is given to all members with OnDelete, and restarts none", () => {
    const result = plan(outdated({ updateStrategy: { type: "OnDelete" } }), NOW);
    expect(given(result)).toEqual(["demo-m1", "demo-m2", "demo-m3"]);
    expect(result.actions.filter(isDecisive)).toEqual([]);
    expect([pending(result), ready(result)]).toEqual(["True OnDelete", "True"]);
    expect(result.events).toContainEqual(expect.objectContaining({ type: "Normal", reason: "OnDelete" }));
  });

  it("pauses before the leader with Supervised, and updates its template for the next pod", () => {
    const supervised: ConcordClusterSpec = { updateStrategy: { type: "Supervised" } };
    expect(given(plan(outdated(supervised), NOW))).toEqual(["demo-m2"]);
    const result = plan(outdated(supervised, [2, 3]), NOW);
    expect(given(result, ["demo-m2", "demo-m3"])).toEqual(["demo-m1"]);
    expect(result.actions.filter(isDecisive)).toEqual([]);
    expect([pending(result), ready(result)]).toEqual(["True Supervised", "True"]);
  });

  it("does not make a cluster unready when one reconcile misses its leader", () => {
    const observed = outdated({ updateStrategy: { type: "OnDelete" } });
    const { status } = plan(observed, NOW);
    const unheard = plan({ ...observed, cluster: { ...observed.cluster, status }, reports: [] }, NOW);
    expect(unheard.status.conditions).toEqual(status.conditions);
  });
});

describe("a volume whose file system resize needs a restart", () => {
  const SINCE = NOW - 60_000;
  /** Returns three members with expanded volumes. Those in `restarted` have restarted since the expansion. */
  const grown = (restarted: readonly number[] = []): Observed => {
    const observed = runningCluster({ replicas: 3 }, [1, 2, 3]);
    return {
      ...observed,
      volumeClaims: observed.volumeClaims.map((each) => ({ ...each, restartRequestedSince: SINCE })),
      pods: observed.pods.map((each, at) => (restarted.includes(at + 1) ? { ...each, createdAt: SINCE + 1 } : each)),
    };
  };
  const decisive = (observed: Observed) => plan(observed, NOW).actions.find(isDecisive);

  it("pvc-expand-needs-restart: restarts followers first, and the leader after a leadership transfer", () => {
    expect(decisive(grown())).toMatchObject({ type: "deletePod", podName: "demo-m2-0" });
    expect(decisive(grown([2]))).toMatchObject({ type: "deletePod", podName: "demo-m3-0" });
    expect(decisive(grown([2, 3]))).toMatchObject({ type: "transferLeadership" });
  });

  it.each([
    ["there is a leader without them", [3]],
    ["there is no leader without them", [1, 3]],
  ])("restarts members that are down first, when %s", (_, down) => {
    const observed = grown();
    const without = {
      ...observed,
      pods: observed.pods.map((each, at) =>
        down.includes(at + 1) ? { ...each, ready: false, running: false, waitingReason: "CrashLoopBackOff" } : each,
      ),
      reports: observed.reports
        .filter((_, at) => !down.includes(at + 1))
        .map((report) => ({
          ...report,
          members: report.members.map((each, at) => ({ ...each, active: !down.includes(at + 1) })),
        })),
    };
    expect(decisive(without)).toMatchObject({ type: "deletePod", podName: `demo-m${down[0]!}-0` });
  });

  it("does not cause a second restart", () => {
    expect(decisive(grown([1, 2, 3]))).toBeUndefined();
  });
});

describe("outside a maintenance window", () => {
  const closed = (maintenance: Partial<Maintenance>, observed = outdated({})): Observed => ({
    ...observed,
    maintenance: { open: false, changesAt: NOW + 1_500, fault: undefined, ...maintenance },
  });

  it("no running member is restarted, and the cluster is requeued for the next window", () => {
    const result = plan(closed({}), NOW);
    expect(given(result)).toEqual([]);
    expect(result.actions.filter(isDecisive)).toEqual([]);
    expect([pending(result), ready(result)]).toEqual(["True OutsideMaintenanceWindow", "True"]);
    expect(result.requeueAfterMs).toBe(1_500);
  });

  it("a rolling update pauses between members", () => {
    expect(given(plan(closed({}, outdated({}, [2])), NOW), ["demo-m2"])).toEqual([]);
  });

  it("repairs continue", () => {
    const observed = outdated({});
    const broken = { ...pod(2, "old"), ready: false, running: false, waitingReason: "ImagePullBackOff" };
    const pods = observed.pods.map((each, at) => (at === 1 ? broken : each));
    const reports = observed.reports
      .filter((_, at) => at !== 1)
      .map((report) => ({ ...report, members: report.members.map((each, at) => ({ ...each, active: at !== 1 })) }));
    expect(given(plan(closed({}, { ...observed, pods, reports }), NOW))).toEqual(["demo-m2"]);
  });

  it("a window that never opens is reported before any update waits for it", () => {
    const observed = runningCluster({ replicas: 3 }, [1, 2, 3]);
    const fault = '"0 0 31 2 *" never runs: no date matches it';
    const result = plan({ ...observed, maintenance: { open: true, changesAt: undefined, fault } }, NOW);
    expect([pending(result), ready(result)]).toEqual(["False InvalidMaintenanceWindow", "True"]);
    expect(result.events).toContainEqual(
      expect.objectContaining({ type: "Warning", reason: "InvalidMaintenanceWindow" }),
    );
  });

  it("a pending update reports that no window will ever open", () => {
    const result = plan(closed({ changesAt: undefined, fault: '"0 25 * * *" in UTC: out of range' }), NOW);
    expect(pending(result)).toBe("True InvalidMaintenanceWindow");
    expect(conditionOf(result.status.conditions, "UpdatePending")?.message).toContain("0 25 * * *");
  });
});
