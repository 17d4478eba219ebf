import { defineConfig } from "vitest/config";
import { SHARED } from "./vitest.config.ts";

// These tests use etcd's real clients. Each file starts clusters of processes, which mostly wait for elections.
export default defineConfig({
  test: { ...SHARED, include: ["test/compat/**/*.test.ts"], isolate: true, maxWorkers: 3 },
});
