import { expect, test } from "vitest";
import { NOW, runningCluster } from "../../../test/support/operator/observed.ts";
import { plan } from "../plan.ts";
import { buildView } from "../view.ts";
import { specWarnings } from "./remarks.ts";
import { conditionOf } from "./condition-list.ts";

test.each([
  ["64Mi", true],
  [50_000_000, true],
  ["100Mi", false],
  ["2e9", false],
  ["1Gi", false],
])("a volume of %s gets a warning: %s", (size, isWarned) => {
  const observed = runningCluster({ replicas: 3, storage: { size } }, [1, 2, 3]);
  const ready = conditionOf(plan(observed, NOW).status.conditions, "Ready");
  expect([ready?.status, ready?.message.includes("at least 100Mi")]).toEqual(["True", isWarned]);
});

test.each([
  [{ fencedMembers: ["demo-m2", "demo-m3"] }, {}, "Quorum needs demo-m3"],
  [{ scheduling: { affinity: {}, antiAffinity: "Required" as const } }, {}, "antiAffinity has no effect"],
  [{ storage: { size: "9Ti" } }, { resizeError: "too large" }, "has not grown to 9Ti: too large"],
])("%j is reported when it has no effect", (spec, claim, warning) => {
  const view = buildView(runningCluster({ replicas: 3, ...spec }, [1, 2, 3], { 1: { claim } }));
  expect(specWarnings(view)).toEqual([expect.stringContaining(warning)]);
});
