import { expect, test } from "vitest";
import { NOW, runningCluster } from "../../../test/support/operator/observed.ts";
import { plan } from "../plan.ts";
import { conditionOf } from "./status.ts";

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
