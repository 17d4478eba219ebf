import { expect, test } from "vitest";
import { MemoryCheckpoints } from "../../storage/memory/checkpoint-store.ts";
import { type CheckpointSlot, CheckpointSlots } from "./checkpoint-slots.ts";

async function opened(open: (done: (error: Error | undefined, slot: CheckpointSlot | undefined) => void) => void) {
  return new Promise<string | undefined>((resolve) => open((_error, slot) => resolve(slot?.directory)));
}

// Otherwise a partly received snapshot could end up where the log expects the state.
test("the name of a missing checkpoint is not reused", async () => {
  const slots = new CheckpointSlots(new MemoryCheckpoints(setImmediate).factory());
  expect(await opened((done) => slots.open("checkpoint-7", done))).toBe("checkpoint-7");
  expect(await opened((done) => slots.openNew(done))).toBe("checkpoint-8");
});
