import { expect, onTestFinished, test, vi } from "vitest";
import { Flusher } from "../../../hub/history/files/flusher.ts";
import { openEngine } from "../../../hub/history/open.ts";
import { TestDelivery, NEVER_MS } from "../../support/hub/delivery.ts";
import { TestHistory } from "../../support/hub/history.ts";

test("when flushes fall behind, busy people wait before the others do", async () => {
  const engine = await openEngine({ memory: true, partitions: 1 });
  onTestFinished(() => engine.close());
  // No single person has filled the partition.
  const names = Array.from({ length: 8 }, (_, at) => `busy${at}`);
  for (const name of names) await engine.append(name, [{ text: "a".repeat(5000) }]);
  const busy = await engine.runner.use(engine.pseudonymOf("busy0"), (person) => Promise.resolve(person));
  const flushing = Promise.withResolvers<undefined>();
  void busy.filing.run(() => flushing.promise);
  vi.spyOn(busy.partition, "journalPressure", "get").mockReturnValue(1.75);

  const order: string[] = [];
  const write = (name: string) => engine.append(name, [{ text: "b" }]).then(() => order.push(name));
  const held = write("busy0");
  await write("quiet").finally(() => flushing.resolve(undefined));
  await held;
  expect(order).toEqual(["quiet", "busy0"]);
});

test("when flushes fall behind, a campaign waits and a reply does not", async () => {
  const rig = await TestDelivery.open();
  await rig.reached("sent", await rig.send("0", "Offer", { campaign: "spring" }));
  await rig.delivery.campaigns.setState("spring", "paused");
  const queued = await rig.send("1", "Offer", { campaign: "spring" });
  const flushes = rig.storage.hold(/^folder\.write/);
  const { partition } = await rig.engine.runner.use(rig.engine.pseudonymOf("shop:1"), (person) => person);
  using pressure = vi.spyOn(partition, "journalPressure", "get").mockReturnValue(1.75);
  using admitted = vi.spyOn(rig.engine.runner, "admitBulk");

  await rig.delivery.campaigns.setState("spring", "active");
  const added = rig.send("2", "Offer", { campaign: "spring" });
  await expect.poll(() => admitted.mock.calls.length).toBe(2);
  await rig.reached("sent", await rig.send("3", "Reply"));
  expect([rig.channel.texts("1"), await rig.history("shop:2")]).toEqual([[], []]);
  pressure.mockReturnValue(0);
  flushes.release();
  for (const message of [queued, await added]) await rig.reached("sent", message);
});

test("when too many people wait for a flush, their own messages are still sent", async () => {
  const rig = await TestDelivery.open();
  await rig.reached("sent", await rig.send("busy", "a".repeat(4000), { campaign: "spring" }));
  const flushes = rig.storage.hold(/^folder\.write/);
  const { partition } = await rig.engine.runner.use(rig.engine.pseudonymOf("shop:busy"), (person) => person);
  using pressure = vi.spyOn(partition, "pressure", "get").mockReturnValue(1.75);

  const added = rig.send("new", "Offer", { campaign: "spring" });
  await flushes.reached;
  await rig.reached("sent", await rig.send("busy", "Reply"));
  await rig.reached("sent", await rig.send("busy", "Offer", { campaign: "spring" }));
  expect(await rig.history("shop:new")).toEqual([]);
  pressure.mockReturnValue(0);
  flushes.release();
  await rig.reached("sent", await added);
});

test("a partition whose writers wait is flushed before the people who are only due", async () => {
  await using rig = await TestHistory.open({ partitions: 2, flushAfterMs: NEVER_MS });
  const numberOf = (name: string) => rig.engine.hubs.partitionOf(rig.engine.pseudonymOf(name));
  const names = Map.groupBy(
    Array.from({ length: 200 }, (_, at) => `person${at}`),
    numberOf,
  );
  const [due, urgent] = [names.get(0)!, names.get(1)![0]!];
  await Promise.all([...due, urgent].map((name) => rig.engine.append(name, [{ text: "a" }])));
  const personOf = (name: string) => rig.engine.runner.use(rig.engine.pseudonymOf(name), (person) => person);
  const [people, last] = [await Promise.all(due.map(personOf)), await personOf(urgent)];
  const flushes = rig.hold(/^folder\.write/);
  // A replay makes everybody due in this way.
  for (const person of people) person.needs = { ...person.needs!, timeMs: 0 };
  await flushes.reached;

  vi.spyOn(last.partition, "journalPressure", "get").mockImplementation(() => (last.files.length === 0 ? 9 : 0));
  const written = rig.engine.append(urgent, [{ text: "b" }]);
  await expect.poll(() => last.admitting.isLocked).toBe(true);
  // The order in which flushes start is the hub's choice. The order in which they end also depends on the disk.
  using started = vi.spyOn(Flusher.prototype, "flush");
  flushes.release();
  await written;
  const order = started.mock.calls.map(([{ pseudonym }]) => pseudonym);
  // One of the people who are due may go first, so that they cannot starve.
  expect(order.slice(0, 2)).toContain(last.pseudonym);
});
