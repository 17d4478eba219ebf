import { randomBytes } from "node:crypto";
import { cp, readdir, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { expect, onTestFinished, test, vi } from "vitest";
import type { Engine } from "../../../hub/history/engine.ts";
import { openEngine } from "../../../hub/history/open.ts";
import { COPY_PACE } from "../../../hub/history/partition/copy-pace.ts";
import { Concord } from "../../../node/index.ts";
import { TestHistory } from "../../support/hub/history.ts";
import { piecesOfFolder } from "./traces.ts";
import { messagesOf } from "../../support/hub/reading.ts";
import { temporaryFolder } from "../../support/folder.ts";
import { SLOWLY } from "../../support/hub/clock.ts";

const servicesOf = (engine: Engine) =>
  engine.runner.use(engine.pseudonymOf("nobody"), ({ partition }) => Promise.resolve(partition.services));
const keysBelow = async ({ store }: TestHistory, table: string) => store.count({ prefix: `hub/data/${table}/` });
const bytesOf = (text: string) => ReadableStream.from([Buffer.from(text)]);

async function chat(engine: Engine): Promise<void> {
  await engine.append("group", [{ id: "a", sender: "ann", text: "Saturday?", copyTo: ["ann", "bob"] }]);
}

async function expectAnnGone(engine: Engine): Promise<void> {
  await expect.poll(() => messagesOf(engine, "group"), SLOWLY).toMatchObject([{ copyTo: ["bob"] }]);
  const all = async () => JSON.stringify([await messagesOf(engine, "group"), await messagesOf(engine, "bob")]);
  await expect.poll(all).not.toContain('"ann"');
}

test("an erasure reports what it has removed", async () => {
  await using rig = await TestHistory.open();
  const { engine } = rig;
  await engine.append("ann", [
    { id: "a", text: "A" },
    { id: "b", text: "B" },
  ]);
  await engine.flush();
  await engine.delete("ann", "a");
  await engine.append("ann", [{ text: "C" }]);
  await engine.upload("ann", bytesOf("content"), { name: "a" });
  expect(await engine.erase("ann")).toMatchObject({ found: true, messages: 2, files: 1 });
  expect(await engine.erase("ann")).toMatchObject({ found: false, messages: 0, files: 0 });
  expect(await keysBelow(rig, "erasures")).toBe(0);
});

test("a member leaves groups whose files have no index, also after deleting their copy", async () => {
  await using rig = await TestHistory.open();
  await chat(rig.engine);
  await rig.engine.delete("ann", "a");
  await rig.engine.flush();
  await rig.store.delete({ prefix: "hub/data/mentions" });
  await rig.restart();
  await rig.engine.erase("ann");
  await expectAnnGone(rig.engine);

  await rig.engine.append("ann", [{ id: "new", text: "New" }]);
  await rig.engine.update("group", "a", { text: "Sunday?" });
  expect(await messagesOf(rig.engine, "bob")).toMatchObject([{ text: "Sunday?", group: "group" }]);
  expect(await messagesOf(rig.engine, "ann")).toMatchObject([{ id: "new" }]);
});

test("an erased group leaves its members' copies and their descriptions of its attachments", async () => {
  await using rig = await TestHistory.open();
  const { engine } = rig;
  const { id } = await engine.upload("group", bytesOf("content"), { name: "map" });
  await engine.append("group", [{ sender: "ann", files: [{ id }], copyTo: ["bob"] }]);
  await engine.erase("group");
  expect(JSON.stringify(await messagesOf(engine, "bob"))).not.toContain("group");
  expect(await engine.erase("ann")).toMatchObject({ found: false });
  expect((await messagesOf(engine, "bob"))[0]).not.toHaveProperty("sender");
  expect(await keysBelow(rig, "mentions")).toBe(0);
  expect(await engine.erase("bob")).toMatchObject({ messages: 1, files: 0 });
});

test("a full store deletes the key, and the rest follows after a restart with space", async () => {
  await using rig = await TestHistory.open({}, { quotaBytes: 2 ** 21 });
  await chat(rig.engine);
  await rig.engine.flush();
  const freeSpace = await rig.fillStore();
  expect(await rig.engine.erase("ann")).toMatchObject({ found: true });
  expect(await keysBelow(rig, "people")).toBe(2);
  // A damaged record is kept for its repair, and does not hold up the others.
  const damaged = "0".repeat(32);
  await writeFile(join(rig.directory, "history/erasures", damaged), randomBytes(100));

  await rig.restart();
  await freeSpace();
  await expectAnnGone(rig.engine);
  expect(await keysBelow(rig, "revoked")).toBe(1);
  expect(await readdir(join(rig.directory, "history/erasures"))).toEqual([damaged]);
});

test("the key leaves the disk of an idle history, also after a crash, in one purge for many", async () => {
  const [dataDir, crashed] = [temporaryFolder(), temporaryFolder()];
  const engine = await openEngine({ dataDir, partitions: 1 });
  onTestFinished(() => engine.close());
  const names = ["ann", "bob", "eve"];
  for (const name of names) await engine.append(name, [{ text: "Hello" }]);
  const { store } = await servicesOf(engine);
  const key = Buffer.from((await store.read(`hub/data/people/${engine.pseudonymOf("ann")}`))!.value);
  const hasKey = async (folder: string) => (await piecesOfFolder(folder)).some(([, bytes]) => bytes.includes(key));
  // The purge is held back until the directory has been copied, as a crash would have left it.
  const copied = Promise.withResolvers<undefined>();
  const purge = (store as Concord).purge.bind(store);
  const purges = vi.spyOn(store as Concord, "purge").mockImplementation(() => copied.promise.then(purge));
  for (const name of names) await engine.erase(name);
  await cp(dataDir, crashed, { recursive: true, filter: (path) => !path.endsWith(".tmp") });
  copied.resolve(undefined);
  await expect.poll(() => hasKey(dataDir), { interval: 200 }).toBe(false);
  expect(purges).toHaveBeenCalledTimes(1);

  expect(await hasKey(crashed)).toBe(true);
  const restarted = await openEngine({ dataDir: crashed, partitions: 1 });
  onTestFinished(() => restarted.close());
  await expect.poll(() => hasKey(crashed), { interval: 200 }).toBe(false);
});

test("a store that belongs to the caller is never compacted", async () => {
  await using store = await Concord.open({ memory: true });
  const engine = await openEngine({ memory: true, store });
  await engine.append("ann", [{ text: "Hello" }]);
  await engine.erase("ann");
  await engine.close();
  expect(store.status().compactRevision).toBe(-1);
});

test("the retention removes people without messages, but not while they have an attachment", async () => {
  await using rig = await TestHistory.open({ keepHistoryMs: 86_400_000 });
  const old = { text: "Old", time: "2001-01-01T00:00:00Z" };
  for (const name of ["ann", "bob", "eve"]) await rig.engine.append(name, [old]);
  await rig.engine.upload("bob", bytesOf("content"), { name: "a" });
  await rig.engine.append("eve", [{ text: "New" }]);
  await rig.restart();
  const names = async () => (await rig.engine.people()).items.map(({ name }) => name).sort();
  await expect.poll(names).toEqual(["bob", "eve"]);
  await expect.poll(() => messagesOf(rig.engine, "bob")).toEqual([]);
});

test("a large batch reaches every member in order, while the journal stays small", async () => {
  // On a slow machine, either time would pass and renew the budget.
  using _period = vi.spyOn(COPY_PACE, "periodMs", "get").mockReturnValue(600_000);
  using _wait = vi.spyOn(COPY_PACE, "flushWaitMs", "get").mockReturnValue(600_000);
  await using rig = await TestHistory.open({ partitions: 16 });
  const { engine } = rig;
  const copyTo = Array.from({ length: 40 }, (_, at) => `member-${at}`);
  const batch = Array.from({ length: 10 }, (_, at) => ({ id: `m${at}`, text: "a".repeat(240_000), copyTo }));
  let peakBytes = 0;
  rig.intercept = (_, perform) => {
    peakBytes = Math.max(peakBytes, engine.status().journalBytes);
    return perform();
  };
  await engine.append("group", batch);
  expect(peakBytes).toBeLessThan(70_000_000);
  for (const name of copyTo)
    expect((await messagesOf(engine, name)).map(({ id }) => id)).toEqual(batch.map(({ id }) => id));
});
