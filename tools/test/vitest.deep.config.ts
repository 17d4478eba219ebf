import { globSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { defineConfig } from "vitest/config";
import { DEEP_ONLY, SHARED } from "./vitest.config.ts";

// Tests that import `support/depth.ts` run here with more seeds, faults and kills.
const include = globSync("test/**/*.test.ts", { cwd: SHARED.root }).filter(
  (path) => DEEP_ONLY.includes(path) || readFileSync(join(SHARED.root, path), "utf8").includes("support/depth.ts"),
);

/** Its ledger excuses a duplicate only near a fault, and other tests on the same cores would stall its nine servers. */
const ALONE = "test/hub/scale/chaos.test.ts";

export default defineConfig({
  // The longest test takes several minutes.
  test: {
    ...SHARED,
    testTimeout: 1_800_000,
    env: { ...SHARED.env, CONCORD_TEST_DEPTH: "deep" },
    projects: [
      {
        extends: true,
        test: { name: "all", include: include.filter((path) => path !== ALONE), sequence: { groupOrder: 1 } },
      },
      { extends: true, test: { name: "alone", include: [ALONE], sequence: { groupOrder: 2 } } },
    ],
  },
});
