import { describe, expect, it } from "vitest";
import { NOW, runningCluster } from "../../test/support/operator/observed.ts";
import { isDecisive } from "./actions.ts";
import { plan } from "./plan.ts";
import { conditionOf } from "./status/condition-list.ts";
import { versionRejection } from "./version.ts";

describe("version-patch, version-minor, version-skip-minor-refused, downgrade-refused: from 1.4.2", () => {
  const to = (tag: string) => versionRejection(["registry:5000/concord:1.4.2"], `registry:5000/concord:${tag}`);

  it.each(["1.4.1", "1.4.9", "1.5.0", "v1.5.0-rc.1", "latest", "sha-1a2b3c"])("allows a change to %s", (tag) => {
    expect(to(tag)).toBeUndefined();
  });

  it.each([
    ["1.3.9", "older"],
    ["0.9.0", "older"],
    ["1.6.0", "upgrade to 1.5 first"],
    ["2.0.0", "the last minor version of 1"],
  ])("rejects a change to %s", (tag, why) => {
    expect(to(tag)).toContain(why);
  });
});

it("an upgrade can be rolled back until every member has it", () => {
  expect(versionRejection(["c:1.5.0", "c:1.4.2"], "c:1.4.2")).toBeUndefined();
  expect(versionRejection(["c:1.5.0", "c:1.4.2"], "c:1.6.0")).toContain("upgrade to 1.5 first");
  expect(versionRejection(["c:1.5.0", "c:1.5.0"], "c:1.4.2")).toContain("older");
});

describe("a finished upgrade", () => {
  const at = (machineVersion: number) => ({ machineVersion, machineVersionMax: 3 });

  it.each([
    ["0.8.0", "0.7.0", 3],
    ["1.5.0", "1.4.2", 2],
  ])("can be rolled back from %s to %s at machine version %i", (from, to, machineVersion) => {
    expect(versionRejection([`c:${from}`], `c:${to}`, at(machineVersion))).toBeUndefined();
  });

  it.each([
    [["c:0.8.0"], "c:0.7.0", 4],
    [["c:0.7.0"], "c:0.6.0", 3],
    [["c:1.5.0"], "c:1.4.2", 3],
    [["c:0.9.1"], "c:0.7.0", 1],
    [["c:0.9.1", "c:0.8.0"], "c:0.7.0", 1],
  ])("cannot be rolled back from %s to %s at machine version %i", (running, desired, machineVersion) => {
    expect(versionRejection(running, desired, at(machineVersion))).toContain("older");
  });
});

it("a rejected version reaches no member, and other changes continue [C119]", () => {
  const old = runningCluster({ replicas: 3 }, [1, 2, 3]);
  const status = { ...old.cluster.status, image: "concord:1.4.2" };
  const running = runningCluster({ replicas: 3, image: { tag: "1.4.2" } }, [1, 2, 3]);
  const statefulSets = running.statefulSets.map((each) => ({ ...each, image: "concord:1.4.2" }));
  const edited = { ...running.cluster, status, spec: { replicas: 3, image: { tag: "1.6.0" } }, generation: 2 };
  const result = plan({ ...running, statefulSets, cluster: edited }, NOW);
  expect(JSON.stringify(result.actions)).not.toContain("1.6.0");
  expect(result.actions.filter(isDecisive)).toEqual([]);
  expect(result.status.image).toBe("concord:1.4.2");
  expect(conditionOf(result.status.conditions, "Stalled")).toMatchObject({
    status: "True",
    reason: "SupportedVersion",
  });
  expect(conditionOf(result.status.conditions, "Available")?.status).toBe("True");
  const larger = plan({ ...running, statefulSets, cluster: { ...edited, spec: { ...edited.spec, replicas: 5 } } }, NOW);
  expect(JSON.stringify(larger.actions)).toContain("demo-m4");
});
