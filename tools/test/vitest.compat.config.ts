import { defineConfig } from "vitest/config";

// Clients of etcd as their users have them. Each file starts clusters of processes, so they run one after the other.
export default defineConfig({
  test: {
    root: new URL("../..", import.meta.url).pathname,
    include: ["test/compat/**/*.test.ts"],
    // For what hangs: a busy machine may take ten times as long.
    testTimeout: 300_000,
    hookTimeout: 300_000,
    pool: "forks",
    globalSetup: new URL("fresh-program.ts", import.meta.url).pathname,
    experimental: { viteModuleRunner: false },
    fileParallelism: false,
  },
});
