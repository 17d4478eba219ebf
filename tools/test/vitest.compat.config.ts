import { defineConfig } from "vitest/config";

// These tests use etcd's real clients. Each file starts clusters of processes, so the files run one at a time.
export default defineConfig({
  test: {
    root: new URL("../..", import.meta.url).pathname,
    include: ["test/compat/**/*.test.ts"],
    // The timeouts only catch hangs, since a busy machine can be ten times slower.
    testTimeout: 300_000,
    hookTimeout: 300_000,
    pool: "forks",
    globalSetup: new URL("fresh-program.ts", import.meta.url).pathname,
    experimental: { viteModuleRunner: false },
    fileParallelism: false,
  },
});
