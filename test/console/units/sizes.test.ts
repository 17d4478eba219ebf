import { expect, test } from "vitest";
import { BUDGET_BYTES, builtBytes } from "../support/sizes.ts";

test("the first view and the whole console stay within their budgets", () => {
  const { firstView, everything } = builtBytes();
  expect(firstView).toBeLessThanOrEqual(BUDGET_BYTES.firstView);
  expect(everything).toBeLessThanOrEqual(BUDGET_BYTES.everything);
});
