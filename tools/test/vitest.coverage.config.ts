import { defineConfig } from "vitest/config";
import { SHARED } from "./vitest.config.ts";

const FOLDERS = ["history", "delivery", "connectors"].map((name) => `hub/${name}/**/*.ts`);

// Measures how much of the hub its tests run, and fails if one of these folders has less than 90 % of its lines covered.
export default defineConfig({
  test: {
    ...SHARED,
    include: ["hub/**/*.test.ts", "test/hub/**/*.test.ts"],
    // It runs the bundle, whose lines are not those of the sources.
    exclude: ["test/hub/cli.test.ts"],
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
