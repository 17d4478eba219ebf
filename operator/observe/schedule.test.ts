import { expect, test } from "vitest";
import { runsOf } from "./schedule.ts";

const NOW = Date.parse("2026-12-20T12:00:00Z");

test.each([
  ["0 2 * * *", undefined, "2026-12-21T02:00:00Z"],
  ["0 2 * * *", "", "2026-12-21T02:00:00Z"],
  ["0  2\t* * * ", "Europe/Berlin", "2026-12-21T01:00:00Z"],
  ["@daily", undefined, "2026-12-21T00:00:00Z"],
  ["0 0 29 2 *", undefined, "2028-02-29T00:00:00Z"],
  ["30 4 * * MON-FRI", undefined, "2026-12-21T04:30:00Z"],
  ["0 3 * * 7", undefined, "2026-12-27T03:00:00Z"],
  ["5/15 * * * *", undefined, "2026-12-20T12:05:00Z"],
])("%j in %s runs next at %s", (schedule, timeZone, next) => {
  expect(runsOf(schedule, timeZone, NOW)).toMatchObject({ next: Date.parse(next), fault: undefined });
});

test.each([
  ["0 0 31 2 *", undefined, '"0 0 31 2 *" never runs: no date matches it'],
  ["0 0 31 4,6,9,11 *", undefined, "never runs"],
  ["61 2 * * *", undefined, '"61 2 * * *" is not a valid schedule: Invalid value for minute: 61'],
  ["@every 1h", undefined, "is not a valid schedule"],
  ["0 2 * * *", "Europe/Berln", '"Europe/Berln" is not a valid time zone'],
])("rejects %j in %s with a one-line message", (schedule, timeZone, fault) => {
  const runs = runsOf(schedule, timeZone, NOW);
  expect(runs).toMatchObject({ last: undefined, next: undefined });
  expect(runs.fault).toContain(fault);
});
