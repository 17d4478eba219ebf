import { createSecretKey, randomBytes } from "node:crypto";
import { expect, onTestFinished, test, vi } from "vitest";
import { Hubs } from "./hubs.ts";
import { movedError, soleOwnership } from "./ownership.ts";

/** Starts work that runs for `workMs`, after which its partition has no owner for `moveMs`. */
function interruptedWork(workMs: number, moveMs: number, waitMs?: number) {
  let nowMs = 0;
  const clock = vi.spyOn(performance, "now").mockImplementation(() => nowMs);
  onTestFinished(() => clock.mockRestore());
  const changed = () => Promise.resolve(void (nowMs += 250));
  const hubs = new Hubs({ ...soleOwnership(1), registration: "hubs/a", changed }, createSecretKey(randomBytes(32)));
  const work = () => {
    nowMs = Math.max(nowMs, workMs);
    return nowMs < workMs + moveMs ? Promise.reject(movedError()) : Promise.resolve("done");
  };
  return hubs.atOwner("work", work, waitMs === undefined ? {} : { waitMs })(0, undefined);
}

test.each([0, 5000, 60_000])("work that has run for %i ms waits 12 seconds for the next owner", async (workMs) => {
  await expect(interruptedWork(workMs, 12_000)).resolves.toBe("done");
  await expect(interruptedWork(workMs, 12_001)).rejects.toThrow("No hub serves the partition 0");
});

test("work that may not wait fails when its partition moves", async () => {
  await expect(interruptedWork(10, 1, 0)).rejects.toMatchObject({ code: "CONCORD_UNHEALTHY" });
});
