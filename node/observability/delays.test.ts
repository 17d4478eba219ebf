import { expect, test } from "vitest";
import { CHANNELS } from "./channels.ts";
import { Delays } from "./delays.ts";
import { SILENT_LOGGER } from "../../test/support/silent-logger.ts";
import { reportStalls } from "../../tools/test/stalls.ts";

test("logs slow log writes once a minute, and reports the slowest for one to two minutes", () => {
  reportStalls();
  const node = { name: "a" };
  const lines: unknown[] = [];
  let now = 0;
  const logger = {
    ...SILENT_LOGGER,
    warn: (message: string, fields?: object) => void lines.push({ message, ...fields }),
  };
  const delays = new Delays(node, logger, () => now);
  const sync = (durationMs: number): void => CHANNELS.synced.publish({ node, durationMs });
  sync(3);
  expect(lines).toEqual([]);
  for (const ms of [700, 812, 600]) sync(ms);
  expect(lines).toMatchObject([{ code: "slowDisk", syncMs: 700 }]);
  expect(delays.longest().slowestSyncMs).toBe(812);
  now = 70_000;
  expect(delays.longest().slowestSyncMs).toBe(812);
  sync(500);
  expect(lines).toHaveLength(2);
  now = 140_000;
  expect(delays.longest().slowestSyncMs).toBe(500);
  now = 300_000;
  expect(delays.longest().slowestSyncMs).toBe(0);
  delays.close();
});
