import { defineConfig } from "vitest/config";
import { matching } from "./suites.ts";
import { SHARED, SLOW_TIMEOUT_MS } from "./vitest.config.ts";

const FOLDERS = ["history", "delivery", "connectors"].map((name) => `hub/${name}/**/*.ts`);

// Runs all of the hub's tests, and fails if they cover less than 90% of the lines in one of these folders.
export default defineConfig({
  test: {
    ...SHARED,
    include: matching("hub/**", "test/hub/**", "test/support/hub/**"),
    testTimeout: SLOW_TIMEOUT_MS,
    // V8 reports less precisely for code from the cache.
    env: { ...SHARED.env, NODE_DISABLE_COMPILE_CACHE: "1" },
    setupFiles: [...SHARED.setupFiles, new URL("coverage-setup.ts", import.meta.url).pathname],
    coverage: {
      enabled: true,
      include: FOLDERS,
      // The Parquet worker and the SQL process count too.
      autoAttachSubprocess: true,
      reporter: ["text"],
      reportOnFailure: true,
      thresholds: Object.fromEntries(FOLDERS.map((folder) => [folder, { lines: 90 }])),
    },
  },
});
