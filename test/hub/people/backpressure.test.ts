import { expect, onTestFinished, test, vi } from "vitest";
import { openEngine } from "../../../hub/history/open.ts";
import { temporaryPaths } from "../backup/rig.ts";

test("when flushes fall behind, busy people wait before the others do", async () => {
  const engine = await openEngine({ dataDir: temporaryPaths()("hub"), partitions: 1 });
  onTestFinished(() => engine.close());
  // No single person has filled the partition.
  const names = Array.from({ length: 8 }, (_, at) => `busy${at}`);
  for (const name of names) await engine.append(name, [{ text: "a".repeat(5000) }]);
  const busy = await engine.runner.use(engine.pseudonymOf("busy0"), (person) => Promise.resolve(person));
  const flushing = Promise.withResolvers<undefined>();
  void busy.filing.run(() => flushing.promise);
  vi.spyOn(busy.partition, "pressure", "get").mockReturnValue(1.75);

  const order: string[] = [];
  const write = (name: string) => engine.append(name, [{ text: "b" }]).then(() => order.push(name));
  const held = write("busy0");
  await write("quiet").finally(() => flushing.resolve(undefined));
  await held;
  expect(order).toEqual(["quiet", "busy0"]);
});
