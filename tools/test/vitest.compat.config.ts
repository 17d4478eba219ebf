import { defineConfig } from "vitest/config";
import { LONG_SUITES } from "./suites.ts";
import { SHARED } from "./vitest.config.ts";

/** These need other software, and take minutes each: earlier releases, etcd's own suite, other runtimes, and Caddy. */
const RELEASE = ["test/compat/{*upgrade*,etcd-suite,runtimes,one-server,three-servers}.test.ts"];

// The project `clients` uses etcd's real clients. Each file starts clusters of processes, which mostly wait for elections.
export default defineConfig({
  test: {
    ...SHARED,
    isolate: true,
    maxWorkers: 3,
    projects: [
      {
        extends: true,
        test: { name: "clients", include: LONG_SUITES.compat(), exclude: RELEASE, sequence: { groupOrder: 1 } },
      },
      // These count failed and repeated requests, or have etcd's deadlines, so they must not stall each other's servers.
      { extends: true, test: { name: "release", include: RELEASE, maxWorkers: 1, sequence: { groupOrder: 2 } } },
    ],
  },
});
