import { defineConfig } from "vitest/config";
import { POLL } from "../../test/support/wait.ts";
import { SHARED } from "./vitest.config.ts";

// These tests drive the console in Chromium. One browser and three members already keep two cores busy.
export default defineConfig({
  test: {
    ...SHARED,
    include: ["test/console/journeys/**/*.test.ts"],
    maxWorkers: 2,
    // Each poll is a round trip to the browser.
    expect: { poll: { ...POLL, interval: 40 } },
  },
});
