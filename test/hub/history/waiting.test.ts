import { expect, onTestFinished, test, vi } from "vitest";
import { RECONNECTION } from "../../../hub/history/background.ts";
import { Flusher } from "../../../hub/history/files/flusher.ts";
import { DORMANCY } from "../../../hub/history/partition/dormant.ts";
import { NEVER_MS, TestDelivery } from "../../support/hub/delivery.ts";
import { shrinkEarly } from "../../support/hub/dormancy.ts";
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

const RECIPIENTS = 20;

/** Sends a campaign, and waits until all recipients but one are dormant. */
async function afterCampaign(): Promise<TestDelivery> {
  const rig = await TestDelivery.open();
  await rig.sendMany(RECIPIENTS, (at) => ({ to: String(at), id: "offer", campaign: "spring" }));
  await expect.poll(async () => (await rig.delivery.campaigns.get("spring")).counts.sent).toBe(RECIPIENTS);
  await rig.engine.directory.list({ search: "shop" });
  await expect.poll(() => rig.engine.status()).toMatchObject({ cachedPeople: 1, waitingMessages: RECIPIENTS });
  return rig;
}

const personOf = ({ engine }: TestDelivery, name: string) => engine.runner.use(engine.pseudonymOf(name), (it) => it);

test("dormant people are read, changed and flushed with one operation on the folder each", async () => {
  shrinkEarly();
  const rig = await afterCampaign();
  using operations = vi.spyOn(rig.storage, "intercept");
  const { added } = await rig.delivery.send([{ account: "shop", to: "3", text: "3", id: "offer", campaign: "spring" }]);
  expect(added).toBe(0);
  await rig.reached("sent", await rig.send("4", "Reply"));
  const { items } = await rig.engine.directory.list({});
  expect(items.map(({ changed }) => changed).sort()).toEqual([...Array<number>(RECIPIENTS - 1).fill(2), 4]);
  await rig.engine.flush();
  const used = operations.mock.calls.map(([name]) => /^folder\.\w+/.exec(name)?.[0]).filter(Boolean);
  expect(used).toEqual(Array(RECIPIENTS).fill("folder.write"));
  expect(rig.engine.status().waitingPeople).toBe(0);
  await rig.storage.crashAndRestart();
  expect(await rig.history("shop:4")).toMatchObject([{ id: "offer", status: "sent" }, { text: "Reply" }]);
});

test("whoever still has the object of a dormant person sees an erasure", async () => {
  using limit = vi.spyOn(DORMANCY, "loadedPeople", "get").mockReturnValue(1);
  const rig = await afterCampaign();
  limit.mockRestore();
  const person = await personOf(rig, "shop:0");
  await personOf(rig, "shop:1");
  expect(person.partition.peek(person.pseudonym)).toBeUndefined();
  await rig.engine.erase("shop:0");
  expect(person.key).toBeUndefined();
});

test("old text leaves the files while the flushes of a campaign hang", async () => {
  shrinkEarly();
  const rig = await afterCampaign();
  const { messages } = await rig.engine.append("ann", [{ text: "Old" }]);
  await rig.engine.update("ann", messages[0]!.id, { text: "New" });
  const [ann, recipient] = [await personOf(rig, "ann"), await personOf(rig, "shop:0")];
  const held = rig.storage.hold(new RegExp(`^folder\\.write(?!.*${ann.existingKey.id})`));
  Object.assign(recipient.partition.services.settings, { flushAfterMs: 1 });
  await expect.poll(() => ann.files).toHaveLength(1);
  expect(rig.engine.status().waitingPeople).toBe(RECIPIENTS);
  held.release();
  await expect.poll(() => rig.engine.status().waitingPeople).toBe(0);
});

test.each([
  { limit: RECIPIENTS - 1, isPostponed: true },
  { limit: RECIPIENTS, isPostponed: false },
])("after a crash, flushes wait for clients only above a limit ($limit people)", async ({ limit, isPostponed }) => {
  shrinkEarly();
  const rig = await afterCampaign();
  using _people = vi.spyOn(RECONNECTION, "people", "get").mockReturnValue(limit);
  using _pause = vi.spyOn(RECONNECTION, "pauseMs", "get").mockReturnValue(NEVER_MS);
  using tick = vi.spyOn(Flusher.prototype, "tick");
  await expect.poll(() => tick).toHaveBeenCalled();
  const [crashed] = tick.mock.contexts;
  await rig.crash();
  await rig.reached("sent", await rig.send("0", "Reply"));
  expect(tick.mock.contexts.every((flusher) => flusher === crashed)).toBe(isPostponed);
  await rig.engine.flush();
  expect(rig.engine.status().waitingPeople).toBe(0);
});

test("too many dormant people are flushed early", async () => {
  shrinkEarly();
  const rig = await afterCampaign();
  const limit = vi.spyOn(DORMANCY, "people", "get").mockReturnValue(RECIPIENTS - 2);
  onTestFinished(() => limit.mockRestore());
  await expect.poll(() => rig.engine.status().waitingPeople).toBeLessThan(RECIPIENTS - 1);
  expect(rig.engine.status().waitingPeople).toBeGreaterThan(0);
});

test("far too many dormant people hold back bulk messages to further people, and nothing else", async () => {
  shrinkEarly();
  const rig = await afterCampaign();
  const held = rig.storage.hold(/^folder\.write/);
  using _limit = vi.spyOn(DORMANCY, "people", "get").mockReturnValue(RECIPIENTS - 4);
  const admitBulk = (name: string) => rig.engine.runner.admitBulk(rig.engine.pseudonymOf(name));
  const admitted = admitBulk("shop:new");
  expect(admitBulk("shop:0")).toBeUndefined();
  await rig.engine.append("ann", [{ text: "Hello" }]);
  expect(await Promise.race([admitted, Promise.resolve("held")])).toBe("held");
  held.release();
  await admitted;
});

test("nobody becomes dormant while an older hub could take the journal over", async () => {
  shrinkEarly();
  const rig = await TestDelivery.open();
  vi.spyOn(rig.engine.hubs, "supports").mockImplementation((feature) => feature !== "dormantPeople");
  await rig.sendMany(RECIPIENTS, (at) => ({ to: String(at), bulk: true }));
  await rig.drained();
  expect(rig.engine.status().cachedPeople).toBe(RECIPIENTS);
});
