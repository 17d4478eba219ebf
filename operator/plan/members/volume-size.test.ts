import { expect, test } from "vitest";
import { claim, NOW, runningCluster } from "../../../test/support/operator/observed.ts";
import type { Observed } from "../observed.ts";
import { plan } from "../plan.ts";
import { conditionOf } from "../status/condition-list.ts";
import { buildView } from "../view.ts";
import { claimOf } from "./claims.ts";
import { bytesOf } from "./volume-size.ts";

const withVolumes = (size: string, sizes: readonly string[]): Observed => ({
  ...runningCluster({ replicas: 3, storage: { size } }, [1, 2, 3]),
  volumeClaims: sizes.map((requestedSize, at) => ({ ...claim(at + 1), requestedSize })),
});

test.each([
  ["1.5Gi", "1536Mi"],
  ["2e9", "2G"],
  ["0.1Gi", "107374182400m"],
  ["1Ti", "1099511627776"],
])("%s is the same size as %s", (written, stored) => {
  expect(bytesOf(written)).toBe(bytesOf(stored));
});

test.each([
  ["10Gi", ["20Gi", "20Gi", "20Gi"], ["20Gi", "20Gi", "20Gi", "20Gi"]],
  ["10Gi", ["1Ti", "20Gi", "5Gi"], ["1Ti", "20Gi", "10Gi", "10Gi"]],
  ["1.5Gi", ["1536Mi", "1Gi", "1Gi"], ["1.5Gi", "1.5Gi", "1.5Gi", "1.5Gi"]],
])("with a size of %s and volumes of %j, they and a new one get %j", (size, sizes, expected) => {
  const view = buildView(withVolumes(size, sizes));
  expect([1, 2, 3, 4].map((serial) => claimOf(view, serial))).toMatchObject(
    expected.map((storage) => ({ spec: { resources: { requests: { storage } } } })),
  );
});

test("a cluster whose size was rolled back stays ready, and reports the size of its volumes", () => {
  const ready = (size: string) =>
    conditionOf(plan(withVolumes(size, ["20Gi", "20Gi", "20Gi"]), NOW).status.conditions, "Ready");
  expect(ready("10Gi")?.status).toBe("True");
  expect(ready("10Gi")?.message).toContain("volumes cannot shrink and keep 20Gi");
  expect(ready("20Gi")?.message).not.toContain("shrink");
});
