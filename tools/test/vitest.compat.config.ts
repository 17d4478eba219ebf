import { defineConfig } from "vitest/config";
import { SHARED } from "./vitest.config.ts";

/** These install other software first, and take minutes each: earlier releases, etcd's own suite, and other runtimes. */
const RELEASE = ["test/compat/{*upgrade*,mixed-queries,etcd-suite,runtimes}.test.ts"];

// The project `clients` uses etcd's real clients. Each file starts clusters of processes, which mostly wait for elections.
export default defineConfig({
  test: {
    ...SHARED,
    isolate: true,
    maxWorkers: 3,
    projects: [
      { extends: true, test: { name: "clients", include: ["test/compat/*.test.ts"], exclude: RELEASE } },
      { extends: true, test: { name: "release", include: RELEASE } },
    ],
  },
});
