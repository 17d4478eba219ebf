import { expect, test } from "vitest";
import { newCluster, pod, runningCluster, statefulSet } from "../../test/support/operator/observed.ts";
import type { ConcordClusterSpec } from "../api/v1alpha1/cluster.ts";
import { ANNOTATION } from "../resources/labels.ts";
import { configurationText } from "../resources/configuration.ts";
import { supportedSpec } from "./member-settings.ts";

const config = { autoCompactionWhenFull: true };

/** Returns the setting in the members' file, given the tags of a StatefulSet's image and of its pod's. */
function setting(spec: ConcordClusterSpec, [set, running]: readonly string[], annotations = {}): string | undefined {
  const { cluster, settings } = newCluster(spec);
  const observed = {
    cluster: { ...cluster, annotations },
    settings: { ...settings, defaultImage: "concord:main" },
    statefulSets: [{ ...statefulSet(1), image: `concord:${set}` }],
    volumeClaims: [],
    pods: [{ ...pod(1, ""), image: `concord:${running}` }],
  };
  const file = JSON.parse(configurationText(supportedSpec(observed))) as Record<string, string>;
  return file["auto-compaction-when-full"];
}

test.each([
  [["0.5.0", "0.5.1"], "true"],
  [["1.0.0", "main"], "true"],
  [["0.5.0", "0.4.0"], undefined],
  [["0.4.0", "0.5.0"], undefined],
  [["0.5.0", "unknown"], undefined],
])("with the tags %j, the setting is %s", (tags, expected) => {
  expect(setting({ config }, tags)).toBe(expected);
});

test("the setting is withdrawn before a rollback restarts a member", () => {
  expect(setting({ config, image: { tag: "0.4.0" } }, ["0.5.0", "0.5.0"])).toBeUndefined();
});

test("the annotation is the default of the field", () => {
  const [tags, annotations] = [["0.5.0", "0.5.0"], { [ANNOTATION.autoCompactionWhenFull]: "true" }];
  expect(setting({}, tags)).toBeUndefined();
  expect(setting({}, tags, annotations)).toBe("true");
  expect(setting({ config: { autoCompactionWhenFull: false } }, tags, annotations)).toBe("false");
});

const READY = {
  type: "Ready",
  status: "True",
  reason: "AsSpecified",
  message: "",
  lastTransitionTime: "2026-01-01T00:00:00Z",
} as const;

test.each([
  ["a new cluster", newCluster(), String(2 ** 30)],
  ["a cluster of an earlier operator", newCluster({}, { conditions: [READY] }), undefined],
  ["members that do not know the setting", newCluster({ image: { tag: "0.6.0" } }), undefined],
  ["a volume that cannot shrink", runningCluster({ storage: { size: "200Mi" } }, [1]), String(2 ** 30)],
])("the disk size for the default quota of %s", (_, observed, bytes) => {
  const file = JSON.parse(configurationText(supportedSpec(observed))) as Record<string, string>;
  expect(file["volume-bytes"]).toBe(bytes);
});
