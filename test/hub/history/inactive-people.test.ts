import { readdirSync } from "node:fs";
import { join } from "node:path";
import { expect, test, vi } from "vitest";
import { TestHistory } from "../../support/hub/history.ts";

const NAMES = Array.from({ length: 100 }, (_, at) => `person${at}`);

const writeAll = ({ engine }: TestHistory) => Promise.all(NAMES.map((name) => engine.append(name, [{ text: name }])));

async function textsOf({ engine }: TestHistory) {
  const pages = await Promise.all(NAMES.map((name) => engine.list(name, {})));
  return pages.flatMap(({ items }) => items.map(({ text }) => text));
}

test("a small file is read once for its summary and its rows", async () => {
  await using rig = await TestHistory.open();
  const append = () => rig.engine.append("ann", [{ id: "first", text: "Hello" }]);
  await append();
  await rig.restart();
  using operations = vi.spyOn(rig, "intercept");
  expect(await append()).toMatchObject({ added: 0 });
  expect(operations.mock.calls.filter(([name]) => name.endsWith(".parquet"))).toHaveLength(1);
});

test("changes that the closing flush does not reach stay in the journal", async () => {
  await using rig = await TestHistory.open({ closingFlushMs: 100 });
  await writeAll(rig);
  const writes = rig.hold(/^folder\.write/);
  const closed = rig.engine.close();
  await Promise.race([writes.reached, closed]);
  const deadlineMs = Date.now() + 100;
  await expect.poll(Date.now).toBeGreaterThan(deadlineMs);
  writes.release();
  await closed;
  const names = readdirSync(join(rig.directory, "history"), { recursive: true, encoding: "utf8" });
  expect(names.filter((name) => name.endsWith(".parquet")).length).toBeLessThan(NAMES.length);
  await rig.restart();
  expect(await textsOf(rig)).toEqual(NAMES);
});
