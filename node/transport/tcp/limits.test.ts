import { expect, it } from "vitest";
import { TRANSPORT_LIMITS, transportLimits } from "./limits.ts";

it("limits have defaults", () => {
  expect(transportLimits()).toEqual(TRANSPORT_LIMITS);
  expect(transportLimits({ pendingHandshakesMax: 1 }).pendingHandshakesMax).toBe(1);
});

it.each([
  [{ sessionsMax: 0 }, "Limit sessionsMax is 0, expected a positive integer"],
  [{ frameBytesMax: 1 }, "Limit frameBytesMax is 1, expected 65536 to 1073741824"],
  [{ idleTimeoutMs: 3000 }, "Limit idleTimeoutMs is 3000, expected at least twice pingIntervalMs"],
  [{ reconnectMaxMs: 49 }, "Limit reconnectMaxMs is 49, expected at least reconnectMinMs"],
])("rejects invalid or inconsistent limits: %j", (limits, message) => {
  expect(() => transportLimits(limits)).toThrow(message);
});
