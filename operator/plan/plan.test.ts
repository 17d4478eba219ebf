import { describe, expect, it } from "vitest";
import {
  CLUSTER_ID,
  DOWN,
  type MemberOverrides,
  NOW,
  claim,
  newCluster,
  pod,
  raftId,
  runningCluster,
  statefulSet,
  waitingReport,
  withReserved,
  withStopped,
} from "../../test/support/operator/observed.ts";
import { condition, decisive, statefulSets } from "../../test/support/operator/plans.ts";
import type { ConcordClusterSpec } from "../api/v1alpha1/cluster.ts";
import type { ConcordClusterStatus } from "../api/v1alpha1/cluster-status.ts";
import type { Observed } from "./observed.ts";
import { plan, type Plan } from "./plan.ts";

/** Returns the members whose StatefulSets are applied with 0 replicas. */
const stopped = (result: Plan): readonly string[] =>
  Object.entries(statefulSets(result)).flatMap(([name, replicas]) => (replicas === 0 ? [name] : []));
const withStatus = (observed: Observed, status: ConcordClusterStatus): Observed => ({
  ...observed,
  cluster: { ...observed.cluster, status },
});
const withSpec = (observed: Observed, spec: ConcordClusterSpec): Observed => ({
  ...observed,
  cluster: { ...observed.cluster, spec, generation: observed.cluster.generation + 1 },
});

/** Returns three newly created members that report empty disks. */
function waitingCluster(): Observed {
  const first = plan(newCluster({ replicas: 3 }), NOW);
  return {
    ...newCluster({ replicas: 3 }, first.status),
    statefulSets: [1, 2, 3].map(statefulSet),
    pods: [1, 2, 3].map((serial) => ({ ...pod(serial, ""), ready: false, labels: {} })),
    volumeClaims: [1, 2, 3].map(claim),
    reports: [1, 2, 3].map(waitingReport),
  };
}

describe("bootstrap", () => {
  it("creates the objects of three members in the first reconcile, without a decisive action", () => {
    const result = plan(newCluster(), NOW);
    expect(Object.keys(statefulSets(result))).toEqual(["demo-m1", "demo-m2", "demo-m3"]);
    expect(decisive(result)).toBeUndefined();
    expect(result.status.nextMemberSerial).toBe(4);
    expect(condition(result.status, "Ready")).toBe("False Founding");
    expect(condition(result.status, "Reconciling")).toBe("True CreatingMembers");
  });

  it("records the cluster ID, member and data directory in the status before any grant", () => {
    const chosen = plan(waitingCluster(), NOW);
    expect(decisive(chosen)).toBeUndefined();
    expect(chosen.status.clusterID).toBe(CLUSTER_ID);
    expect(chosen.status.founding).toEqual({
      member: "demo-m1",
      memberID: raftId(1),
      volumeClaimUID: claim(1).uid,
      size: 3,
    });
    const granted = plan(withStatus(waitingCluster(), chosen.status), NOW);
    expect(decisive(granted)).toMatchObject({ type: "grantFounding", clusterId: CLUSTER_ID, size: 3 });
  });

  it("waits until every desired member has responded", () => {
    const observed = waitingCluster();
    const result = plan({ ...observed, reports: observed.reports.slice(0, 2) }, NOW);
    expect(result.status.clusterID).toBeUndefined();
    expect(condition(result.status, "Progressing")).toBe("True WaitingForPods");
  });

  it.each([
    ["the data directory was emptied", { reports: [{ ...waitingReport(1), id: raftId(99) }] }],
    ["the volume was replaced", { volumeClaims: [{ ...claim(1), uid: "another" }], reports: [waitingReport(1)] }],
    ["the volume is gone", { volumeClaims: [], reports: [] }],
  ])("never bootstraps again when %s", (_, lost) => {
    const chosen = plan(waitingCluster(), NOW);
    const result = plan({ ...withStatus(waitingCluster(), chosen.status), ...lost }, NOW);
    expect(decisive(result)).toBeUndefined();
    expect(result.blocked?.invariant).toBe("FoundOnce");
    expect(condition(result.status, "Stalled")).toBe("True FoundOnce");
    expect(condition(result.status, "Reconciling")).toBe("False Stalled");
  });

  it("does not bootstrap when the status was lost but the peers Service has a cluster ID", () => {
    const observed = waitingCluster();
    const peers = {
      ...statefulSet(1),
      kind: "Service",
      name: "demo-peers",
      annotations: { "concord.io/cluster-id": "00000000000000bb" },
    };
    const result = plan({ ...observed, objects: [peers] }, NOW);
    expect(decisive(result)).toBeUndefined();
    expect(result.status.clusterID).toBe("00000000000000bb");
    expect(result.blocked?.invariant).toBe("FoundOnce");
  });
});

describe("an incorrect image", () => {
  it("is forgotten when it is removed from the spec, before and after bootstrap", () => {
    const typo = plan(newCluster({ image: { tag: "typo" } }), NOW).status;
    expect(typo.image).toBe("concord:typo");
    expect(plan(newCluster({}, typo), NOW).status.image).toBe("concord:1");
    const running = runningCluster({ replicas: 3 }, [1, 2, 3]);
    expect(plan(withStatus(running, { ...running.cluster.status, image: "concord:typo" }), NOW).status.image).toBe(
      "concord:1",
    );
  });
});

describe("a cluster in a steady state", () => {
  const rest = plan(runningCluster({ replicas: 3 }, [1, 2, 3]), NOW).status;

  it("is ready according to every condition", () => {
    expect(condition(rest, "Ready")).toBe("True AsSpecified");
    expect(condition(rest, "Available")).toBe("True QuorumHealthy");
    expect(condition(rest, "Degraded")).toBe("False FullRedundancy");
    expect(condition(rest, "Reconciling")).toBe("False AsSpecified");
    expect(condition(rest, "Stalled")).toBe("False NotStalled");
    expect(rest.observedGeneration).toBe(1);
    expect(rest.quorum).toEqual({ voters: 3, healthy: 3, required: 2, faultTolerance: 1 });
    expect(rest.progressDeadlineTime).toBeUndefined();
  });

  it("keeps an identical status an hour later, and while no member responds", () => {
    const observed = withStatus(runningCluster({ replicas: 3 }, [1, 2, 3]), rest);
    expect(plan(observed, NOW + 3_600_000).status).toEqual(rest);
    expect(plan({ ...observed, reports: [] }, NOW).status).toEqual(rest);
  });

  it("writes nothing while it is paused or being deleted", () => {
    const observed = withStatus(runningCluster({ replicas: 5, paused: true }, [1, 2, 3]), rest);
    expect(plan(observed, NOW).actions).toEqual([]);
    expect(condition(plan(observed, NOW).status, "Progressing")).toBe("False Paused");
    const deleted = { ...observed, cluster: { ...observed.cluster, deleting: true } };
    expect(plan(deleted, NOW)).toMatchObject({ actions: [], status: rest });
  });

  it("waits until the caches reflect the operator's writes", () => {
    const observed = withSpec(runningCluster({ replicas: 3 }, [1, 2, 3]), { replicas: 1 });
    const pending = [{ kind: "Pod", name: "demo-m1-0", waitingFor: "deletion" }];
    expect(plan({ ...observed, pending }, NOW).actions).toEqual([]);
  });

  it("does not change its image when the operator's own changes", () => {
    const observed = runningCluster({ replicas: 3 }, [1, 2, 3]);
    const newer = { ...observed, settings: { ...observed.settings, defaultImage: "concord:2" } };
    expect(plan(newer, NOW).status.image).toBe("concord:1");
    expect(decisive(plan(newer, NOW))).toBeUndefined();
  });
});

describe("a cluster without a ready quorum", () => {
  const unready = { pod: { ready: false } };
  const observed = runningCluster({ replicas: 3 }, [1, 2, 3], { 1: unready, 2: unready, 3: unready });
  const after = (reason: string) => {
    const before = plan(newCluster({ replicas: 3 }), NOW).status.conditions ?? [];
    const conditions = before.map((each) => (each.type === "Available" ? { ...each, reason } : each));
    return plan(withStatus(observed, { ...observed.cluster.status, conditions }), NOW);
  };

  it("is reported as starting, without a warning, until quorum is first seen", () => {
    for (const result of [after("Founding"), after("Starting")]) {
      expect(condition(result.status, "Available")).toBe("False Starting");
      expect(condition(result.status, "Degraded")).toBe("False Starting");
      expect(result.events.filter(({ type }) => type === "Warning")).toEqual([]);
    }
  });

  it("is reported as having lost quorum otherwise", () => {
    const result = after("QuorumHealthy");
    expect(condition(result.status, "Available")).toBe("False QuorumLost");
    expect(condition(result.status, "Degraded")).toBe("True QuorumLost");
    expect(result.events).toContainEqual(expect.objectContaining({ type: "Warning", reason: "QuorumLost" }));
  });
});

describe("safety", () => {
  it("cluster-id-mismatch-freezes: freezes when a member belongs to another cluster", () => {
    const observed = runningCluster({ replicas: 1 }, [1, 2, 3], { 3: { report: { clusterId: "00000000000000cc" } } });
    const result = plan(observed, NOW);
    expect(result.actions).toEqual([]);
    expect(result.blocked?.invariant).toBe("OneClusterId");
    expect(condition(result.status, "Available")).toBe("False ClusterIDMismatch");
  });

  it("does not adopt objects that have another owner", () => {
    const foreign = { ...statefulSet(1), kind: "Service", name: "demo", controllerUid: undefined };
    const result = plan({ ...newCluster(), objects: [foreign] }, NOW);
    expect(result.actions).toEqual([]);
    expect(result.blocked).toMatchObject({ invariant: "OwnObjectsOnly" });
  });

  it("ignores a leader that no majority recognizes", () => {
    const alone = { silent: true };
    const observed = runningCluster({ replicas: 1 }, [1, 2, 3], { 2: alone, 3: alone });
    expect(decisive(plan(observed, NOW))).toBeUndefined();
  });

  it("ignores stale responses", () => {
    const old = { report: { ageMs: 60_000 } };
    const observed = runningCluster({ replicas: 1 }, [1, 2, 3], { 1: old, 2: old, 3: old });
    expect(decisive(plan(observed, NOW))).toBeUndefined();
  });
});

describe("scaling", () => {
  it("scale-down-leader-is-victim: stops a member, removes it from Raft, and only then deletes anything; never the leader", () => {
    const observed = runningCluster({ replicas: 1 }, [3, 1, 2]);
    const first = plan(observed, NOW);
    expect(decisive(first)).toBeUndefined();
    expect(stopped(first)).toEqual(["demo-m2"]);
    const second = plan(withStopped(observed, 2), NOW);
    expect(decisive(second)).toMatchObject({ type: "removeMember", memberName: "demo-m2" });
    expect(stopped(second)).toEqual(["demo-m2"]);
  });

  it("removes a member without stopping it first if quorum depends on it", () => {
    const result = plan(runningCluster({ replicas: 1 }, [1, 2]), NOW);
    expect(decisive(result)).toMatchObject({ type: "removeMember", memberName: "demo-m2" });
    expect(stopped(result)).toEqual([]);
  });

  it.each([
    ["that a new leader has not heard from yet", { inactive: true }],
    ["whose pod is terminating while it still serves", { pod: { deleting: true } }],
  ])("does not remove a running member %s before it has stopped", (_, member) => {
    const result = plan(runningCluster({ replicas: 3 }, [1, 2, 3, 4], { 2: member }), NOW);
    expect(decisive(result)).toBeUndefined();
    expect(stopped(result)).toEqual(["demo-m2"]);
  });

  it("waits with a replaced member until a new leader has heard from the others, unless one of them is down", () => {
    const planWith = (other: MemberOverrides): Plan => {
      const observed = runningCluster({ replicas: 3 }, [1, 2, 3, 4], { 3: other });
      const relocation = { member: "demo-m2", startTime: "2026-01-01T00:00:00Z" };
      return plan(withStatus(observed, { ...observed.cluster.status, relocation }), NOW);
    };
    const waiting = planWith({ inactive: true });
    expect([decisive(waiting), stopped(waiting)]).toEqual([undefined, []]);
    const { message } = waiting.status.conditions?.find(({ type }) => type === "Progressing") ?? {};
    expect(message).toContain("hear from demo-m3 before stopping demo-m2");
    expect(stopped(planWith({}))).toEqual(["demo-m2"]);
    expect(decisive(planWith(DOWN))).toMatchObject({ type: "removeMember", memberName: "demo-m2" });
  });

  it("scale-down-when-member-down: prefers to remove an unhealthy member", () => {
    const result = plan(runningCluster({ replicas: 3 }, [1, 2, 3, 4, 5], { 2: DOWN }), NOW);
    expect(decisive(result)).toMatchObject({ type: "removeMember", memberName: "demo-m2" });
  });

  it("scale-down-would-lose-quorum-parked: does not shrink into a minority", () => {
    const observed = runningCluster({ replicas: 3 }, [1, 2, 3, 4, 5], { 2: DOWN, 3: DOWN });
    expect(decisive(plan(observed, NOW))).toMatchObject({ memberName: "demo-m3" });
    expect(decisive(plan(runningCluster({ replicas: 1 }, [1, 2], { 2: DOWN }), NOW))).toBeUndefined();
  });

  it("promotes no learner until all have caught up", () => {
    const learner = { learner: true, report: { role: "learner" as const } };
    const observed = runningCluster({ replicas: 3 }, [1, 2, 3], { 2: learner, 3: { ...learner, behind: true } });
    expect(decisive(plan(observed, NOW))).toBeUndefined();
    const ready = runningCluster({ replicas: 3 }, [1, 2, 3], { 2: learner, 3: learner });
    expect(decisive(plan(ready, NOW))).toMatchObject({ type: "promote", memberName: "demo-m2" });
  });

  it("deletes a member's StatefulSet and volume only if a later reconcile still finds it removed", () => {
    const observed = runningCluster({ replicas: 2 }, [1, 2]);
    const recorded = runningCluster({ replicas: 2 }, [1, 2, 3]).cluster.status;
    const left = {
      ...withStatus(observed, recorded),
      statefulSets: [...observed.statefulSets, statefulSet(3)],
      volumeClaims: [...observed.volumeClaims, claim(3)],
    };
    const first = plan(left, NOW);
    expect(decisive(first)).toBeUndefined();
    expect(first.status.members?.[2]).toMatchObject({ name: "demo-m3", state: "Removing" });
    const second = plan(withStatus(left, first.status), NOW);
    expect(decisive(second)).toMatchObject({ type: "deleteObject", kind: "StatefulSet", name: "demo-m3" });
    const gone = { ...withStatus(left, first.status), statefulSets: observed.statefulSets };
    expect(decisive(plan(gone, NOW))).toMatchObject({ kind: "PersistentVolumeClaim" });
    const retain = { storage: { retentionPolicy: { whenScaled: "Retain" as const } }, replicas: 2 };
    expect(decisive(plan(withSpec(gone, retain), NOW))).toBeUndefined();
  });
});

describe("replacement", () => {
  it.each([
    ["its directory is empty", { report: { state: "waiting" as const, clusterId: "", id: raftId(77) } }],
    ["its volume is gone", { claim: undefined, silent: true, inactive: true }],
    ["its storage failed", { report: { state: "failed" as const } }],
    [
      "it cannot start",
      {
        silent: true,
        inactive: true,
        pod: {
          ready: false,
          running: false,
          lastTermination: {
            exitCode: 78,
            reason: "Error",
            code: "CONCORD_MEMBER_LOST_DATA",
            message: "this member lost its data",
          },
        },
      },
    ],
  ])("removes a member when %s", (_, overrides) => {
    const result = plan(runningCluster({ replicas: 3 }, [1, 2, 3], { 2: overrides }), NOW);
    expect(decisive(result)).toMatchObject({ type: "removeMember", memberName: "demo-m2", memberId: raftId(2) });
    expect(result.status.members?.[1]?.state).toBe("Replacing");
    const claims = result.actions.filter(
      (action) => action.type === "apply" && action.object.kind === "PersistentVolumeClaim" && action.uid === undefined,
    );
    expect(claims).toEqual([]);
  });

  it.each([
    ["was replaced", { claim: { uid: "another" } }],
    ["is being deleted", { claim: { deleting: true } }],
  ])("stops a running member whose volume %s, and then removes it", (_, overrides) => {
    const observed = runningCluster({ replicas: 3 }, [1, 2, 3], { 2: overrides });
    const first = plan(observed, NOW);
    expect(stopped(first)).toEqual(["demo-m2"]);
    expect(first.status.members?.[1]?.state).toBe("Replacing");
    const second = plan(withStopped(observed, 2), NOW);
    expect(decisive(second)).toMatchObject({ type: "removeMember", memberName: "demo-m2" });
  });

  it("keeps a misconfigured member, since a replacement would also fail to start", () => {
    const lastTermination = { exitCode: 78, reason: "Error", code: "CONCORD_CONFIGURATION_INVALID", message: "no" };
    const pod = {
      ready: false,
      running: false,
      restartCount: 9,
      waitingReason: "CrashLoopBackOff",
      lastTermination,
    };
    const observed = runningCluster({ replicas: 3 }, [1, 2, 3], { 2: { silent: true, inactive: true, pod } });
    expect(decisive(plan(observed, NOW))).toBeUndefined();
  });

  it("keeps a member that is about to lose its volume while quorum depends on it", () => {
    const going = { claim: { deleting: true } };
    const result = plan(runningCluster({ replicas: 3 }, [1, 2, 3], { 2: going, 3: DOWN }), NOW);
    expect(decisive(result)).toBeUndefined();
    expect(result.blocked?.invariant).toBe("KeepQuorum");
    expect(result.status.quorum).toMatchObject({ healthy: 1 });
  });

  it("transfers leadership before it removes the leader", () => {
    const result = plan(runningCluster({ replicas: 3 }, [1, 2, 3], { 1: { claim: { deleting: true } } }), NOW);
    expect(decisive(result)).toMatchObject({ type: "transferLeadership", toName: "demo-m2" });
  });

  it("creates the new member with a new serial and a new volume", () => {
    const observed = runningCluster({ replicas: 3 }, [1, 3]);
    const result = plan(observed, NOW);
    const made = result.actions.filter((action) => action.type === "apply" && action.uid === undefined);
    expect(made.map((action) => action.type === "apply" && action.object.metadata.name)).toEqual(
      expect.arrayContaining(["demo-m4", "data-demo-0a1b2-m4"]),
    );
    expect(result.status.nextMemberSerial).toBe(5);
  });

  describe("of a member that has left the configuration", () => {
    const recorded = runningCluster({ replicas: 3 }, [1, 2, 3]).cluster.status;
    const rest = runningCluster({ replicas: 3 }, [1, 2]);
    const lost = (change: Partial<Observed>): Observed => ({
      ...withStatus(rest, recorded),
      statefulSets: [...rest.statefulSets, statefulSet(3)],
      pods: [...rest.pods, { ...pod(3, ""), ready: false }],
      volumeClaims: [...rest.volumeClaims, claim(3)],
      ...change,
    });
    const gone = (overdue: boolean): Partial<Observed> => ({
      statefulSets: rest.statefulSets,
      pods: [...rest.pods, { ...pod(3, ""), deleting: true, overdue }],
    });
    /** Plans the reconcile after the one that wrote the state Removing. */
    const planAgain = (observed: Observed): Plan => plan(withStatus(observed, plan(observed, NOW).status), NOW);
    const made = (result: Plan): readonly string[] =>
      result.actions.flatMap((action) =>
        action.type === "apply" && action.object.kind === "StatefulSet" && action.uid === undefined
          ? [action.object.metadata.name]
          : [],
      );

    it("deletes its pod before creating the new member, which can then use its node", () => {
      const first = plan(lost({}), NOW);
      expect(first.status.members?.[2]).toMatchObject({ name: "demo-m3", state: "Removing" });
      expect([made(first), decisive(first)]).toEqual([[], undefined]);
      const second = planAgain(lost({}));
      expect(made(second)).toEqual([]);
      expect(decisive(second)).toMatchObject({ type: "deleteObject", kind: "StatefulSet", name: "demo-m3" });
      const third = planAgain(lost(gone(false)));
      expect([made(third), decisive(third)]).toEqual([[], undefined]);
      expect(condition(third.status, "Progressing")).toBe("True RemovingMember");
      const fourth = planAgain(lost({ statefulSets: rest.statefulSets, pods: rest.pods }));
      expect(made(fourth)).toEqual(["demo-m4"]);
    });

    it("does not wait for a pod on a lost node, and keeps its volume", () => {
      const made4 = planAgain(lost(gone(true)));
      expect([made(made4), decisive(made4)]).toEqual([["demo-m4"], undefined]);
      const waiting = {
        ...lost(gone(true)),
        statefulSets: [...rest.statefulSets, statefulSet(4)],
        pods: [...(gone(true).pods ?? []), pod(4, "")],
        volumeClaims: [...rest.volumeClaims, claim(3), claim(4)],
        cluster: withReserved(rest, 4),
        reports: [...rest.reports, waitingReport(4)],
      };
      expect(decisive(planAgain(waiting))).toMatchObject({ type: "addLearner", memberName: "demo-m4" });
    });
  });

  it("does not replace a crashing member if the template may be at fault", () => {
    const crashed = {
      silent: true,
      inactive: true,
      pod: {
        ready: false,
        running: false,
        annotations: { "concord.io/template-hash": "new" },
        restartCount: 20,
        waitingReason: "CrashLoopBackOff",
        lastTermination: { exitCode: 78, reason: "Error", code: "", message: "" },
      },
    };
    expect(decisive(plan(runningCluster({ replicas: 3 }, [1, 2, 3], { 2: crashed }), NOW))?.type).not.toBe(
      "removeMember",
    );
  });

  it("reports a permanent loss of quorum, and does not bootstrap again", () => {
    const lost = { report: { state: "waiting" as const, clusterId: "", id: raftId(9), leaderId: "" } };
    const observed = runningCluster({ replicas: 3 }, [1, 2, 3], { 1: lost, 2: lost });
    const result = plan(observed, NOW);
    expect(decisive(result)).toBeUndefined();
    expect(condition(result.status, "Stalled")).toBe("True KeepQuorum");
  });
});

describe("a rolling update", () => {
  const changed = (observed: Observed): Observed =>
    withSpec(observed, { replicas: 3, resources: { requests: { cpu: "2" } } });

  it("waits until all members are ready before it updates the next", () => {
    const result = plan(changed(runningCluster({ replicas: 3 }, [1, 2, 3], { 3: { pod: { ready: false } } })), NOW);
    expect(decisive(result)).toBeUndefined();
    expect(statefulSets(result)).toEqual({});
    expect(condition(result.status, "Progressing")).toBe("True RollingUpdate");
  });

  it("restarts the leader last, after a transfer", () => {
    const observed = changed(runningCluster({ replicas: 3 }, [1, 2, 3]));
    const expected = changed(runningCluster({ replicas: 3, resources: { requests: { cpu: "2" } } }, [1, 2, 3]));
    const half = {
      ...observed,
      statefulSets: [observed.statefulSets[0]!, ...expected.statefulSets.slice(1)],
      pods: [observed.pods[0]!, ...expected.pods.slice(1)],
    };
    expect(decisive(plan(half, NOW))).toMatchObject({ type: "transferLeadership", toName: "demo-m2" });
  });

  it("rolling-with-one-member-already-down: immediately restarts a member that is already down", () => {
    const stuck = {
      silent: true,
      inactive: true,
      pod: { ready: false, running: false, waitingReason: "ImagePullBackOff" },
    };
    const observed = changed(runningCluster({ replicas: 3 }, [1, 2, 3], { 2: stuck }));
    const expected = runningCluster({ replicas: 3, resources: { requests: { cpu: "2" } } }, [1, 2, 3]);
    const updated = { ...observed, statefulSets: [...expected.statefulSets] };
    expect(decisive(plan(updated, NOW))).toMatchObject({ type: "deletePod", podName: "demo-m2-0" });
  });
});

it("learner-never-catches-up-deadline: reports Stalled when there is no progress within the deadline", () => {
  const first = plan(newCluster(), NOW);
  const later = plan(newCluster({}, first.status), NOW + 700_000);
  expect(condition(later.status, "Stalled")).toBe("True ProgressDeadlineExceeded");
  expect(later.events).toContainEqual(expect.objectContaining({ type: "Warning", reason: "ProgressDeadlineExceeded" }));
});
