import { expect, onTestFinished, test, vi } from "vitest";
import { TestDelivery, NEVER_MS } from "../../support/hub/delivery.ts";

const HOUR_MS = 3_600_000;

/** Moves the wall clock, which keeps running. */
function setClock(offsetMs: number): void {
  vi.useRealTimers();
  vi.useFakeTimers({ toFake: ["Date"], now: Date.now() + offsetMs, shouldAdvanceTime: true });
  onTestFinished(() => void vi.useRealTimers());
}

test("an endpoint gets exactly the events after it was added, also when the clock is set back and the hub crashes", async () => {
  const rig = await TestDelivery.open({ checkpointMs: NEVER_MS });
  setClock(HOUR_MS);
  await rig.engine.append("ann", [{ text: "Before" }]);
  const app = await rig.addEndpoint();
  setClock(0);
  await rig.engine.append("ann", [{ text: "After" }]);
  await rig.crash();
  await rig.engine.append("ann", [{ text: "Last" }]);
  await expect.poll(() => [...new Set(app.events("ann").map(({ data }) => data.text))]).toEqual(["After", "Last"]);
});

test("an edit is applied after one that got its time from a clock that was ahead", async () => {
  const rig = await TestDelivery.open();
  const post = async (text: string, fields: object) => {
    const body = JSON.stringify({ messages: [{ from: "ann", channelId: "1", text, ...fields }] });
    await rig.receive({ headers: {}, body }, "sandbox");
    expect(await rig.history("sandbox:ann")).toMatchObject([{ text }]);
  };
  await post("Original", {});
  for (const time of [undefined, new Date().toISOString()]) {
    setClock(HOUR_MS);
    await post("Early", { edited: true });
    setClock(0);
    await post("Corrected", { edited: true, time });
  }
});
