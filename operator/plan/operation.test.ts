import { describe, expect, it } from "vitest";
import { CLUSTER_ID, DOWN, NOW, raftId, runningCluster, withStopped } from "../../test/support/operator/observed.ts";
import { decisive } from "../../test/support/operator/plans.ts";
import { restoreSource } from "../observe/restore-source.ts";
import { Store } from "../runtime/store.ts";
import type { ConcordOperationSpec, ConcordOperationStatus } from "../api/v1alpha1/operation.ts";
import type { HashReport, Observed, OperationInfo } from "./observed.ts";
import { plan, type Plan } from "./plan.ts";
import { conditionOf } from "./status/condition-list.ts";

function operation(
  task: Omit<ConcordOperationSpec, "clusterRef">,
  status: ConcordOperationStatus = {},
  name = "operation",
): OperationInfo {
  const identity = { name, namespace: "default", uid: `uid-${name}`, generation: 1, resourceVersion: "1" };
  return { ...identity, createdAt: NOW, deleting: false, spec: { clusterRef: { name: "demo" }, ...task }, status };
}

const three = runningCluster({ replicas: 3 }, [1, 2, 3]);
const withOperations = (observed: Observed, ...operations: OperationInfo[]): Observed => ({ ...observed, operations });
const planned = (observed: Observed, ...operations: OperationInfo[]): Plan =>
  plan(withOperations(observed, ...operations), NOW);

const outcome = ({ operations }: Plan, at = 0) => {
  const succeeded = conditionOf(operations[at]?.status.conditions, "Succeeded");
  return `${succeeded?.status ?? ""} ${succeeded?.reason ?? ""}`;
};
const message = ({ operations }: Plan) => conditionOf(operations[0]?.status.conditions, "Succeeded")?.message;

/** Plans twice, because the first reconcile only records the operation's initial state. */
function second(observed: Observed, task: Omit<ConcordOperationSpec, "clusterRef">): Plan {
  const first = planned(observed, operation(task));
  expect(decisive(first)).toBeUndefined();
  expect(outcome(first)).toBe("Unknown Running");
  return planned(observed, operation(task, first.operations[0]?.status));
}

describe("an operation", () => {
  it("leaves the cluster ready, and runs one at a time", () => {
    const first = operation({ transferLeader: {} }, {}, "a");
    const result = planned(three, first, operation({ compact: {} }, {}, "b"));
    expect(outcome(result, 1)).toBe("Unknown Pending");
    expect(conditionOf(result.status.conditions, "Ready")?.status).toBe("True");
  });

  it("waits while the cluster has a more urgent step or is paused", () => {
    const lost = runningCluster({ replicas: 3 }, [1, 2, 3], { 3: { report: { state: "failed" } } });
    const waiting = planned(lost, operation({ transferLeader: {} }, { leader: "demo-m1" }));
    expect(decisive(waiting)).toMatchObject({ type: "removeMember", memberName: "demo-m3" });
    expect(outcome(waiting)).toBe("Unknown Waiting");
    const paused = runningCluster({ replicas: 3, paused: true }, [1, 2, 3]);
    expect(outcome(planned(paused, operation({ transferLeader: {} })))).toBe("Unknown Pending");
  });

  it("is deleted after its TTL", () => {
    const over: ConcordOperationStatus = planned(three, operation({ transferLeader: { to: "demo-m9" } })).operations[0]!
      .status;
    const ended = operation({ transferLeader: { to: "demo-m9" }, ttlSecondsAfterFinished: 60 }, over);
    expect(plan(withOperations(three, ended), NOW + 59_000).operations[0]?.expired).toBe(false);
    expect(plan(withOperations(three, ended), NOW + 60_000).operations[0]?.expired).toBe(true);
  });
});

describe("disarmAlarms", () => {
  const task = { disarmAlarms: {} };
  const full = (alarms: readonly string[]): Observed => ({
    ...three,
    reports: three.reports.map((report) => ({ ...report, alarms })),
  });

  it("clears active alarms, and reports when there are none", () => {
    expect(outcome(planned(full([]), operation(task)))).toBe("True Done");
    const result = second(full([raftId(2)]), task);
    expect(decisive(result)).toMatchObject({ type: "disarmAlarms", leader: { memberName: "demo-m1" } });
    expect(message(result)).toContain("demo-m2");
  });

  it("fails with the next step when a member is still full", () => {
    const begun = { startTime: "2027-01-15T08:00:00Z" };
    const result = plan(
      withOperations(full([raftId(2)]), operation(task, begun)),
      Date.parse(begun.startTime) + 21_000,
    );
    expect(outcome(result)).toBe("False NoSpace");
    expect(message(result)).toContain("demo-m2 raised the alarm again. Raise config.quotaBackendBytes");
  });

  it("a full cluster is degraded until its alarms are cleared", () => {
    const { status } = plan(full([raftId(2)]), NOW);
    expect(conditionOf(status.conditions, "Degraded")).toMatchObject({ status: "True", reason: "NoSpace" });
  });
});

describe("transferLeader", () => {
  it("transfers leadership to the named member once", () => {
    const task = { transferLeader: { to: "demo-m3" } };
    const result = second(three, task);
    expect(decisive(result)).toMatchObject({ type: "transferLeadership", toName: "demo-m3" });
    const led = runningCluster({ replicas: 3 }, [3, 1, 2]);
    expect(outcome(planned(led, operation(task, { leader: "demo-m1" })))).toBe("True Done");
  });

  it.each([
    ["an unknown member", { to: "demo-m9" }, [1, 2, 3], "False NoSuchMember"],
    ["a single-member cluster", {}, [1], "False NoOtherVoter"],
  ])("fails for %s", (_, transferLeader, serials, expected) => {
    const observed = runningCluster({ replicas: serials.length }, serials);
    expect(outcome(planned(observed, operation({ transferLeader })))).toBe(expected);
  });
});

describe("replaceMember", () => {
  const task = { replaceMember: { name: "demo-m2" } };

  it("removes the member, and succeeds when its replacement is a voter", () => {
    expect(decisive(second(withStopped(three, 2), task))).toMatchObject({ type: "removeMember", memberId: raftId(2) });
    const after = runningCluster({ replicas: 3 }, [1, 3, 4]);
    expect(outcome(planned(after, operation(task, { memberID: raftId(2) })))).toBe("True Done");
  });

  it("waits while another member is down", () => {
    const down = runningCluster({ replicas: 3 }, [1, 2, 3], { 3: DOWN });
    const result = second(down, task);
    expect(decisive(result)).toBeUndefined();
    expect(message(result)).toContain("Quorum would be at risk");
  });

  it("does not replace the only copy of the data", () => {
    const one = runningCluster({ replicas: 1 }, [1]);
    const result = planned(one, operation({ replaceMember: { name: "demo-m1" } }));
    expect(outcome(result)).toBe("False NoOtherVoter");
  });
});

describe("rollingRestart", () => {
  it("restarts followers first, and transfers leadership to a restarted member", () => {
    const first = second(three, { rollingRestart: {} });
    expect(decisive(first)).toMatchObject({ type: "deletePod", podName: "demo-m2-0" });
    const left = operation({ rollingRestart: {} }, { podUIDs: ["Pod-demo-m1-0"] });
    expect(decisive(planned(three, left))).toMatchObject({ type: "transferLeadership" });
    const none = operation({ rollingRestart: {} }, { podUIDs: ["gone"] });
    expect(outcome(planned(three, none))).toBe("True Done");
  });

  it("restarts only the named members", () => {
    const result = second(three, { rollingRestart: { members: ["demo-m3"] } });
    expect(result.operations[0]?.status.podUIDs).toEqual(["Pod-demo-m3-0"]);
    expect(decisive(result)).toMatchObject({ podName: "demo-m3-0" });
    const wrong = operation({ rollingRestart: { members: ["demo-m3", "x"] } });
    expect(outcome(planned(three, wrong))).toBe("False NoSuchMember");
  });
});

describe("compact", () => {
  it("deletes the history before the revision at which it started", () => {
    expect(decisive(second(three, { compact: {} }))).toMatchObject({ type: "compact", revision: 100 });
    const after = runningCluster({ replicas: 3 }, [1, 2, 3], {
      1: { report: { revision: 120, compactRevision: 100 } },
    });
    expect(outcome(planned(after, operation({ compact: {} }, { revision: 100 })))).toBe("True Done");
    expect(outcome(planned(three, operation({ compact: { revision: 101 } })))).toBe("False FutureRevision");
  });
});

describe("checkConsistency", () => {
  const task = operation({ checkConsistency: {} }, { revision: 100 });
  const respond = (serial: number, hash = "aa"): HashReport => ({
    type: "hash",
    memberId: raftId(serial),
    hash,
  });
  const check = (...hashes: HashReport[]) => plan({ ...withOperations(three, task), hashes }, NOW);

  it("compares the data of all members at one revision", () => {
    expect(outcome(check(respond(1), respond(2)))).toBe("Unknown Running");
    expect(outcome(check(respond(1), respond(2), respond(3)))).toBe("True Done");
    const different = check(respond(1), respond(2), respond(3, "bb"));
    expect(outcome(different)).toBe("False Inconsistent");
    expect(message(different)).toContain("demo-m3 bb");
  });

  it("starts again if the revision was compacted in the meantime", () => {
    const observed = withOperations(three, operation({ checkConsistency: {} }, { revision: 7 }));
    const again = plan({ ...observed, hashes: [{ type: "compacted", memberId: raftId(1) }] }, NOW);
    expect(again.operations[0]?.status.revision).toBe(100);
  });
});

describe("in-place recovery", () => {
  const lost = runningCluster({ replicas: 3 }, [1, 2, 3], {
    1: { silent: true, inactive: true, pod: { ready: false, running: false } },
    2: { silent: true, inactive: true, pod: { ready: false, running: false } },
    3: { report: { leaderId: "", role: "follower" }, pod: { ready: false } },
  });
  const recover = (confirmClusterID: string) => operation({ recoverQuorum: { confirmClusterID } });

  it("requires a confirmed cluster ID and a lost quorum", () => {
    expect(outcome(planned(lost, recover("00000000000000bb")))).toBe("False WrongClusterID");
    expect(outcome(planned(three, recover(CLUSTER_ID)))).toBe("False QuorumPresent");
  });

  it("keeps the quota within the claims", () => {
    const status = { ...lost.cluster.status, conditions: [], limitsQuota: true };
    const begun = planned({ ...lost, cluster: { ...lost.cluster, status } }, recover(CLUSTER_ID));
    expect(begun.status).toMatchObject({ renewal: { survivor: "demo-m3" }, limitsQuota: true });
  });

  it("stops all members except the survivor, and creates new ones", () => {
    const begun = planned(lost, recover(CLUSTER_ID));
    expect(begun.status.renewal).toMatchObject({
      survivor: "demo-m3",
      previousClusterID: CLUSTER_ID,
      firstMemberSerial: 4,
    });
    expect(begun.status.clusterID).toBeUndefined();
    expect(begun.status.members).toEqual([]);
    expect(decisive(begun)).toMatchObject({ type: "deleteObject", kind: "StatefulSet", name: "demo-m1" });
    const stopped = {
      ...withOperations(lost, recover(CLUSTER_ID)),
      cluster: { ...lost.cluster, status: begun.status },
      statefulSets: lost.statefulSets.slice(2),
      pods: lost.pods.slice(2),
    };
    const next = plan(stopped, NOW);
    expect(next.status.members?.map(({ name }) => name)).toEqual(["demo-m4", "demo-m5", "demo-m6"]);
    expect(decisive(next)).toBeUndefined();
    expect(outcome(next)).toBe("Unknown Waiting");
  });
});

it("an in-place restore uses the cluster's own continuous backup, even if same-named clusters share the location", () => {
  const destination = { s3: { bucket: "backups", credentialsSecretRef: { name: "s3" } } };
  const observed = runningCluster({ replicas: 3, continuousBackup: { destination } }, [1, 2, 3]);
  const { cluster } = observed;
  const restore = { toTime: "2026-12-17T12:00:00Z", confirmClusterID: CLUSTER_ID };
  const { source, fault } = restoreSource({ backups: new Store() }, cluster, restore);
  const ordered = withOperations({ ...observed, restoreSource: { source, fault } }, operation({ restore }));
  const env = `{"name":"CONCORD_SHIPPED_BY","value":"${cluster.uid}"}`;
  expect(JSON.stringify(decisive(plan(ordered, NOW)))).toContain(env);
  const job = { name: "look", uid: "l", foreign: false, state: "succeeded", message: "" } as const;
  const { status } = plan({ ...ordered, verification: job }, NOW);
  expect(status.renewal).toMatchObject({ location: "s3://backups/default/demo/continuous/", shippedBy: cluster.uid });
});

it.each([true, false])("an in-place restore passes on skipLaterRevocations: %s", (skipLaterRevocations) => {
  const continuousBackup = { destination: { volume: { claimName: "nas" } } };
  const observed = runningCluster({ replicas: 3, continuousBackup }, [1, 2, 3]);
  const restore = { toRevision: 5, skipLaterRevocations, confirmClusterID: CLUSTER_ID };
  const found = restoreSource({ backups: new Store() }, observed.cluster, restore);
  const ordered = withOperations({ ...observed, restoreSource: found }, operation({ restore }));
  const env = '{"name":"CONCORD_SKIP_LATER_REVOCATIONS","value":"true"}';
  expect(JSON.stringify(decisive(plan(ordered, NOW))).includes(env)).toBe(skipLaterRevocations);
  const verification = { name: "look", uid: "l", foreign: false, state: "succeeded", message: "" } as const;
  const { renewal } = plan({ ...ordered, verification }, NOW).status;
  expect(renewal?.skipLaterRevocations ?? false).toBe(skipLaterRevocations);
});

it("an in-place restore first verifies an encrypted backup with its key, and reports what is missing", () => {
  const destination = { volume: { claimName: "nas" }, sealKeySecretRef: { name: "keys" } };
  const observed = runningCluster({ replicas: 3, continuousBackup: { destination } }, [1, 2, 3]);
  const restore = { allowUnsealed: true, confirmClusterID: CLUSTER_ID };
  const found = restoreSource({ backups: new Store() }, observed.cluster, restore);
  const ordered = withOperations({ ...observed, restoreSource: found }, operation({ restore }));
  expect(JSON.stringify(decisive(plan(ordered, NOW)))).toContain('"--allow-unsealed","--seal-key-file=/seal/seal.key"');
  const verified = (state: "running" | "failed" | "succeeded", message: string) =>
    plan({ ...ordered, verification: { name: "look", uid: "l", foreign: false, state, message } }, NOW);
  expect(JSON.stringify(verified("running", "secret not found"))).toContain("secret not found");
  expect(JSON.stringify(verified("failed", "wrong key"))).toContain(
    `Cannot restore ${found.source?.location}: wrong key`,
  );
  expect(verified("succeeded", "").status.renewal).toMatchObject({ destination, allowUnsealed: true });
});
