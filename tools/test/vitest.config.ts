import { availableParallelism, tmpdir } from "node:os";
import { join } from "node:path";
import { defineConfig, type ViteUserConfig } from "vitest/config";

/** Judges what the other tests did, and so runs after them. */
const LAST = "test/integration/operator-rbac.test.ts";
const ELSEWHERE = ["**/node_modules/**", "dist/**", "test/e2e/**", "test/compat/**", "test/console/journeys/**"];
const permissions = join(tmpdir(), `concord-rbac-${process.pid}`);
process.env["CONCORD_TEST_RBAC"] = permissions;
const tool = (name: string): string => new URL(name, import.meta.url).pathname;

/** No test finds credentials of whoever runs it, or asks the instance that it runs on for some. */
const WITHOUT_AWS = {
  AWS_EC2_METADATA_DISABLED: "true",
  AWS_CONFIG_FILE: "/dev/null",
  AWS_SHARED_CREDENTIALS_FILE: "/dev/null",
};

/** Threads and processes that run the sources would each strip the same types again, which doubles the time of many tests. */
const NODE_COMPILE_CACHE = tool("../../node_modules/.cache/compiled");

/** For tests of any depth. */
export const SHARED = {
  root: new URL("../..", import.meta.url).pathname,
  // For what hangs. How fast something is, is for the benchmarks: a busy machine may take ten times as long.
  testTimeout: 300_000,
  hookTimeout: 300_000,
  expect: { poll: { timeout: 60_000 } },
  pool: "forks",
  // Many tests wait for members, more than they compute.
  maxWorkers: availableParallelism() + 3,
  // Node.js runs the sources as they are, and a file finds the modules that the files before it have loaded: a third of the time.
  // No test mocks a module, so the loader that would parse every test file for `vi.mock` is off.
  experimental: { viteModuleRunner: false, nodeLoader: false },
  isolate: false,
  env: { CONCORD_TEST_RBAC: permissions, NODE_COMPILE_CACHE, ...WITHOUT_AWS },
  setupFiles: [tool("file-setup.ts")],
  globalSetup: [tool("fresh-program.ts"), tool("rbac-directory.ts")],
} satisfies ViteUserConfig["test"];

export default defineConfig({
  test: {
    ...SHARED,
    projects: [
      {
        extends: true,
        test: {
          name: "all",
          include: ["node/**/*.test.ts", "operator/**/*.test.ts", "hub/**/*.test.ts", "test/**/*.test.ts"],
          exclude: [...ELSEWHERE, LAST],
          // Not 0: with a single worker, files of that group run behind all others.
          sequence: { groupOrder: 1 },
        },
      },
      { extends: true, test: { name: "last", include: [LAST], sequence: { groupOrder: 2 } } },
    ],
  },
});
