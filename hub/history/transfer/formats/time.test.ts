import { expect, test } from "vitest";
import { isoOf, readTime, zoneOf } from "./time.ts";

test.each([
  ["a missing hour", "Europe/Oslo", "2024-03-31 02:30", "2024-03-31T01:30:00.000Z"],
  ["a repeated hour", "Europe/Oslo", "2024-10-27 02:30", "2024-10-27T00:30:00.000Z"],
  ["an abbreviation", "PST", "2024-07-01 12:00", "2024-07-01T19:00:00.000Z"],
  ["an offset with seconds", "Africa/Monrovia", "1971-01-01 12:00", "1971-01-01T12:44:30.000Z"],
])("a local time is read with %s", (_, zone, local, instant) => {
  expect(isoOf(readTime(local, zoneOf(zone)))).toBe(instant);
});
