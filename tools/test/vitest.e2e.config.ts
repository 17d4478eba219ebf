import { defineConfig } from "vitest/config";
import { LONG_SUITES, ROOT } from "./suites.ts";
import { JUNIT } from "./vitest.config.ts";

// The end-to-end tests share one Kubernetes cluster, so they run one after the other.
export default defineConfig({
  test: {
    root: ROOT,
    include: LONG_SUITES.e2e(),
    testTimeout: 600_000,
    hookTimeout: 600_000,
    pool: "forks",
    globalSetup: new URL("fresh-program.ts", import.meta.url).pathname,
    experimental: { viteModuleRunner: false },
    fileParallelism: false,
    reporters: ["default", ...JUNIT, new URL("../../test/e2e/support/table.ts", import.meta.url).pathname],
  },
});
