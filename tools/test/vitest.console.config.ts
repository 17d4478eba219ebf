import { defineConfig } from "vitest/config";
import { POLL } from "../../test/support/wait.ts";
import { LONG_SUITES } from "./suites.ts";
import { SHARED } from "./vitest.config.ts";

// These tests drive the console in Chromium. One browser and three members already keep two cores busy.
export default defineConfig({
  test: {
    ...SHARED,
    include: LONG_SUITES.console(),
    tags: [{ name: "main", description: "The one journey of each page that .ci/run takes." }],
    maxWorkers: 2,
    // Each poll is a round trip to the browser.
    expect: { poll: { ...POLL, interval: 40 } },
  },
});
