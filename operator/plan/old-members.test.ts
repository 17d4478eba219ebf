import { describe, expect, it } from "vitest";
import { DOWN, NOW, runningCluster } from "../../test/support/operator/observed.ts";
import type { ConcordClusterSpec } from "../api/v1alpha1/cluster.ts";
import type { Observed } from "./observed.ts";
import { type Plan, plan } from "./plan.ts";
import { conditionOf } from "./status/condition-list.ts";

/** Returns three members that run the image with this tag, and report these versions. */
function cluster(tag: string, versions: readonly string[], spec: ConcordClusterSpec = {}): Observed {
  const image = `concord:${tag}`;
  const members = versions.map((version, at) => [at + 1, { pod: { image }, report: { version } }] as const);
  const observed = runningCluster({ replicas: 3, image: { tag }, ...spec }, [1, 2, 3], Object.fromEntries(members));
  return {
    ...observed,
    cluster: { ...observed.cluster, status: { ...observed.cluster.status, image } },
    statefulSets: observed.statefulSets.map((each) => ({ ...each, image })),
  };
}

const all = (version: string): string[] => [version, version, version];

const withTag = (observed: Observed, tag: string): Observed => ({
  ...observed,
  cluster: { ...observed.cluster, spec: { ...observed.cluster.spec, image: { tag } } },
});

/** Returns the next observation, in which no member responds. */
const silenced = (observed: Observed): Observed => ({
  ...observed,
  cluster: { ...observed.cluster, status: plan(observed, NOW).status },
  reports: [],
});

const supportOf = ({ status }: Plan) => conditionOf(status.conditions, "VersionSupported");

describe("the condition VersionSupported", () => {
  it.each([
    ["0.6.0", all("0.6.0"), "demo-m1, demo-m2, demo-m3. The oldest runs 0.6.0. Set spec.image to version 0.7. "],
    ["main", ["0.7.0", "0.6.1", "0.7.0"], ": demo-m2. The oldest runs 0.6.1. Set spec.image to version 0.7. "],
    ["0.4.0", all("0.4.0"), "Set spec.image to version 0.5, and continue one minor version at a time up to 0.7"],
  ])("names the step for the tag %s with the versions %j", (tag, versions, text) => {
    const result = plan(cluster(tag, versions), NOW);
    expect(supportOf(result)).toMatchObject({ status: "False", reason: "MembersTooOld" });
    expect(supportOf(result)?.message).toContain(text);
    expect(result.events).toContainEqual(expect.objectContaining({ type: "Warning", reason: "MembersTooOld" }));
  });

  it.each(["0.7.0", "0.8.0-rc.1", "1.0.0"])("is true for %s whatever the tag, also during an outage", (version) => {
    const observed = cluster("0.1.0", all(version));
    expect([observed, silenced(observed)].map((each) => supportOf(plan(each, NOW))?.status)).toEqual(["True", "True"]);
  });

  it.each([
    ["0.6.0", "False"],
    ["0.7.0", "True"],
    ["main", "Unknown"],
  ])("follows the tag %s if no member has responded yet", (tag, status) => {
    expect(supportOf(plan({ ...cluster(tag, all("")), reports: [] }, NOW))?.status).toBe(status);
  });

  it("ignores the old pod of a member that was removed", () => {
    const observed = cluster("0.7.0", all("0.7.0"));
    const left = runningCluster({}, [1, 2, 3, 4], { 4: { ...DOWN, pod: { image: "concord:0.6.0", overdue: true } } });
    const { members = [] } = left.cluster.status;
    const removing = { ...observed.cluster, status: { ...observed.cluster.status, members } };
    const pods = [...observed.pods, ...left.pods.slice(3)];
    expect(supportOf(plan({ ...observed, cluster: removing, pods }, NOW))?.status).toBe("True");
  });
});

it("a newer operator keeps an old cluster ready, restarts no member, and ships its backup with its own image", () => {
  const old = cluster("0.5.0", all("0.5.0"), { continuousBackup: { destination: { s3: { bucket: "b" } } } });
  const result = plan({ ...old, settings: { ...old.settings, defaultImage: "concord:0.8.0" } }, NOW);
  expect(conditionOf(result.status.conditions, "Ready")?.status).toBe("True");
  expect(result.status).toMatchObject({ image: "concord:0.5.0", updatedReplicas: 3 });
  expect(result.actions.map(({ type }) => type)).not.toContain("deletePod");
  const shipper = result.actions.find((each) => each.type === "apply" && each.object.metadata.name === "demo-shipper");
  expect(JSON.stringify(shipper)).toContain('"image":"concord:0.5.0"');
});

it("an old cluster gets the same certificates as a supported one, also while its upgrade is rejected", () => {
  const secretsOf = (observed: Observed) => plan(observed, NOW).actions.filter(({ type }) => type.startsWith("issue"));
  const expected = secretsOf(cluster("0.7.0", all("0.7.0")));
  expect(expected).not.toEqual([]);
  expect(secretsOf(withTag(cluster("0.5.0", all("0.5.0")), "0.8.0"))).toEqual(expected);
});

describe("a change of the image", () => {
  it.each([
    ["0.5.0", "0.5.0", "0.6.0"],
    ["0.6.0", "0.6.0", "0.7.1"],
    ["main", "0.6.0", "0.7.0"],
    ["main", "0.6.0", "next"],
    ["2.3.0", "0.6.0", "2.4.0"],
    ["main", "0.7.0", "1.4.2"],
    ["0.7.0", "0.7.0", "0.8.0"],
    ["0.8.0", "0.8.0", "0.7.0"],
  ])("from the tag %s with version %s to %s is allowed", (tag, version, desired) => {
    const { status, blocked } = plan(withTag(cluster(tag, all(version)), desired), NOW);
    expect([status.image, blocked]).toEqual([`concord:${desired}`, undefined]);
  });

  it.each([
    ["0.6.0", "0.6.0", "0.8.0", "upgrade to 0.7 first"],
    ["main", "0.6.0", "0.8.0", "Set spec.image to version 0.7"],
    ["main", "0.5.0", "0.7.0", "Set spec.image to version 0.6"],
    ["main", "0.6.0", "1.0.0", "Set spec.image to version 0.7"],
  ])("from the tag %s with version %s to %s is rejected", (tag, version, desired, step) => {
    const { status, actions, blocked } = plan(withTag(cluster(tag, all(version)), desired), NOW);
    expect(blocked).toMatchObject({ invariant: "SupportedVersion" });
    expect(blocked?.message).toContain(step);
    expect(JSON.stringify([status.image, actions])).not.toContain(`concord:${desired}`);
  });

  it("stays rejected while no member responds", () => {
    const observed = silenced(withTag(cluster("main", all("0.6.0")), "0.8.0"));
    expect(plan(observed, NOW).status.image).toBe("concord:main");
  });

  it("is rejected while a pod still runs the version before its template's", () => {
    const observed = cluster("0.7.0", ["0.7.0", "0.7.0", "0.6.0"], { updateStrategy: { type: "OnDelete" } });
    expect(plan(withTag(observed, "0.8.0"), NOW).status.image).toBe("concord:0.7.0");
  });
});
