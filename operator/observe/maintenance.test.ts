import { expect, test } from "vitest";
import { maintenanceAt } from "./maintenance.ts";

const at = (text: string): number => Date.parse(text);
const saturday = { schedule: "0 2 * * 6", durationSeconds: 3600 };

test("is always open without windows", () => {
  expect(maintenanceAt(undefined, 0)).toEqual({ open: true, changesAt: undefined, fault: undefined });
  expect(maintenanceAt([], 0).open).toBe(true);
});

test.each([
  ["2026-12-19T01:59:59Z", false, "2026-12-19T02:00:00Z"],
  ["2026-12-19T02:00:00Z", true, "2026-12-19T03:00:00Z"],
  ["2026-12-19T02:59:59Z", true, "2026-12-19T03:00:00Z"],
  ["2026-12-19T03:00:00Z", false, "2026-12-26T02:00:00Z"],
])("at %s, a Saturday window from 02:00 to 03:00 is open: %s", (now, open, changes) => {
  expect(maintenanceAt([saturday], at(now))).toEqual({ open, changesAt: at(changes), fault: undefined });
});

test("respects time zones and daylight saving time", () => {
  const berlin = [{ ...saturday, timeZone: "Europe/Berlin" }];
  expect(maintenanceAt(berlin, at("2026-12-19T01:30:00Z")).open).toBe(true);
  expect(maintenanceAt(berlin, at("2026-07-18T00:30:00Z")).open).toBe(true);
  expect(maintenanceAt(berlin, at("2026-07-18T01:30:00Z")).open).toBe(false);
});

test("never opens an invalid window, but still opens the valid ones", () => {
  const wrong = { schedule: "0 25 * * *", durationSeconds: 3600 };
  expect(maintenanceAt([wrong], at("2026-12-19T02:30:00Z"))).toMatchObject({ open: false, changesAt: undefined });
  expect(maintenanceAt([{ ...saturday, timeZone: "Mars/North" }], 0).fault).toContain("Mars/North");
  const never = { schedule: "0 0 31 2 *", durationSeconds: 3600 };
  expect(maintenanceAt([never], 0).fault).toContain("never runs");
  const both = maintenanceAt([wrong, saturday], at("2026-12-19T02:30:00Z"));
  expect(both.open).toBe(true);
  expect(both.fault).toContain("0 25 * * *");
});
