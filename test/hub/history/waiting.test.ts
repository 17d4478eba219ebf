import { expect, test, vi } from "vitest";
import { TestHistory } from "../../support/hub/history.ts";

test("a lone writer's flush waits for a pause", async () => {
  await using rig = await TestHistory.open();
  const { engine } = rig;
  const batch = Array.from({ length: 499 }, () => ({ text: "a" }));
  for (const messages of [batch, batch]) await engine.append("ann", messages);
  const person = await engine.runner.use(engine.pseudonymOf("ann"), (loaded) => loaded);
  // No pause can pass while the clock stands still.
  using clock = vi.spyOn(Date, "now").mockReturnValue(Date.now());
  for (let count = 0; count < 20; count++) await engine.append("ann", [{ text: "b" }]);
  expect(person.waiting).toBe(1018);
  clock.mockRestore();
  await expect.poll(() => engine.status().waitingMessages).toBe(0);
});
