import { defineConfig } from "vitest/config";
import { SHARED } from "./vitest.config.ts";

// The journeys through the console, in Chromium. A browser and three members keep two processors busy.
export default defineConfig({
  test: { ...SHARED, include: ["test/console/journeys/**/*.test.ts"], maxWorkers: 2, reporters: ["verbose"] },
});
