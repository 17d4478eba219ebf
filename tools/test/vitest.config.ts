import { availableParallelism } from "node:os";
import { join } from "node:path";
import { defineConfig, type ViteUserConfig } from "vitest/config";
import { parseCLI } from "vitest/node";
import { POLL } from "../../test/support/wait.ts";
import { matching, ordinaryTests, QUICK, ROOT } from "./suites.ts";

/** These run last. One checks the requests that other tests recorded, and the other needs the cores for its faults. */
const LAST = ["test/operator/rbac.test.ts", "test/hub/chaos/chaos.test.ts"];
const tool = (name: string): string => new URL(name, import.meta.url).pathname;

/**
 * These variables keep tests from finding the developer's AWS credentials or querying the instance metadata service.
 */
const WITHOUT_AWS = {
  AWS_EC2_METADATA_DISABLED: "true",
  AWS_CONFIG_FILE: "/dev/null",
  AWS_SHARED_CREDENTIALS_FILE: "/dev/null",
};

/**
 * Without the cache, each thread and process would strip the same types again, which doubles the time of many tests.
 */
const NODE_COMPILE_CACHE = tool("../../node_modules/.cache/compiled");

const WORKER_FLAGS = [
  // The workers keep all cores busy, so parallel garbage collection would only add about a tenth to the CPU time.
  "--single-threaded-gc",
  "--min-semi-space-size=32",
  // A worker holds all modules, so a full collection is expensive. By default, each 64 MiB of new buffers starts one.
  "--external-memory-accounted-in-global-limit",
  "--initial-old-space-size=512",
  "--no-memory-reducer",
];

const REPORTS = process.env["CONCORD_TEST_REPORTS"] ?? "";

/** With `CONCORD_TEST_REPORTS`, each run also writes its results to that folder, where `totals.ts` adds them up. */
export const JUNIT: [name: "junit", options: { outputFile: string }][] =
  REPORTS === "" ? [] : [["junit", { outputFile: join(REPORTS, `vitest-${Date.now()}-${process.pid}.xml`) }]];

/** The slowest test takes several minutes. */
export const SLOW_TIMEOUT_MS = 1_800_000;

/** Settings shared by all runs. */
export const SHARED = {
  root: ROOT,
  reporters: ["default", tool("file-times.ts"), ...JUNIT],
  // The timeouts only catch hangs, since a busy machine can be ten times slower. Benchmarks measure speed.
  testTimeout: 300_000,
  hookTimeout: 300_000,
  expect: { poll: POLL },
  pool: "forks",
  // One extra worker uses the time in which tests wait for members. Each one loads and compiles the same code again.
  maxWorkers: availableParallelism() + 1,
  execArgv: WORKER_FLAGS,
  // Node.js runs the sources directly, and test files share loaded modules, which cuts the time to a third. No test
  // mocks a module, so the loader that would parse every test file for `vi.mock` is off.
  experimental: { viteModuleRunner: false, nodeLoader: false },
  isolate: false,
  // `node/storage/volume.ts` explains the variable for small logs.
  env: { NODE_COMPILE_CACHE, _CONCORD_SMALL_LOG: "1", ...WITHOUT_AWS },
  setupFiles: [tool("file-setup.ts")],
  globalSetup: [tool("fresh-program.ts"), tool("run-folders.ts")],
} satisfies ViteUserConfig["test"];

// By default, this runs the quick tests. `--mode=all` runs all ordinary tests, and a path selects among those.
export default defineConfig(({ mode }) => {
  const namesFiles = parseCLI(["vitest", ...process.argv.slice(2)]).filter.length > 0;
  const files = mode === "all" || namesFiles ? ordinaryTests() : matching(...QUICK);
  const { first = [], last = [] } = Object.groupBy(files, (path) => (LAST.includes(path) ? "last" : "first"));
  // With order 0 and a single worker, vitest would run a group after all others.
  const projects = [
    { extends: true as const, test: { name: "main", include: first, sequence: { groupOrder: 1 } } },
    { extends: true as const, test: { name: "last", include: last, sequence: { groupOrder: 2 } } },
  ];
  // Ordinary tests wait more than the long sizes do. With one extra worker, a third of two cores would stay idle.
  return { test: { ...SHARED, maxWorkers: availableParallelism() + 2, projects } };
});
