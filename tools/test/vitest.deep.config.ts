import { defineConfig } from "vitest/config";
import { LONG_SUITES } from "./suites.ts";
import { SHARED, SLOW_TIMEOUT_MS } from "./vitest.config.ts";

/** Its checks excuse a duplicate only near a fault, and other tests on the same cores would stall its servers. */
const ALONE = "test/hub/chaos/chaos.test.ts";

export default defineConfig({
  test: {
    ...SHARED,
    // A process rarely returns memory to the system, so a shared worker would keep the peak of every earlier file.
    isolate: true,
    testTimeout: SLOW_TIMEOUT_MS,
    env: { ...SHARED.env, CONCORD_TEST_DEPTH: "deep" },
    projects: [
      {
        extends: true,
        test: {
          name: "all",
          include: LONG_SUITES.deep().filter((path) => path !== ALONE),
          sequence: { groupOrder: 1 },
        },
      },
      { extends: true, test: { name: "alone", include: [ALONE], sequence: { groupOrder: 2 } } },
    ],
  },
});
