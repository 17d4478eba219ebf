import { defineConfig } from "vitest/config";
import { SHARED } from "./vitest.config.ts";

// Measures how much of the message history its tests run, and fails below 90 % of the lines.
export default defineConfig({
  test: {
    ...SHARED,
    include: ["hub/**/*.test.ts", "test/hub/**/*.test.ts"],
    // It runs the bundle, whose lines are not those of the sources.
    exclude: ["test/hub/cli.test.ts"],
    setupFiles: [...SHARED.setupFiles, new URL("coverage-setup.ts", import.meta.url).pathname],
    coverage: {
      enabled: true,
      include: ["hub/history/**/*.ts"],
      // The Parquet worker and the SQL process count too.
      autoAttachSubprocess: true,
      reporter: ["text"],
      reportOnFailure: true,
      thresholds: { lines: 90 },
    },
  },
});
