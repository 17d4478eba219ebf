import { readdir, readFile, truncate, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { expect, test } from "vitest";
import { skipTime, SLOWLY } from "../../support/hub/clock.ts";
import { started, TestDelivery } from "../../support/hub/delivery.ts";
import { MockEndpoint } from "./endpoint-mock.ts";

// The model of a shop covers the restore command. These are the cases that it cannot produce.

const WORDS = { optOutWords: ["stop"], optInWords: ["start"] };
const HOUR_MS = 3_600_000;
const ago = (hours: number): string => new Date(Date.now() - hours * HOUR_MS).toISOString();
const post = (rig: TestDelivery, ...messages: object[]) => rig.receive(rig.channel.hook({ messages }));
const textsIn = async (rig: TestDelivery, name: string) => (await rig.history(name)).map(({ text }) => text);
const inClub = (sender: string, text: string) => ({ from: "club", sender, text, channelId: text });
const isOptedOut = async (rig: TestDelivery, name: string) =>
  (await rig.engine.keyOf(rig.engine.pseudonymOf(name)))?.profile.optedOut !== undefined;

async function firstFileOf({ storage: { directory } }: TestDelivery): Promise<string> {
  const names = await readdir(directory, { recursive: true });
  return join(
    directory,
    names.find((name) => name.endsWith(".parquet"))!,
  );
}

test("only a true repeat is dropped after an erasure, also after a restart", async () => {
  const rig = await TestDelivery.open();
  const first = { from: "ann", channelId: "1", text: "Erased", time: ago(1) };
  await post(rig, first, { ...first, channelId: "2" });
  await rig.engine.erase("shop:ann");
  await rig.restart();
  await post(rig, first);
  expect((await rig.engine.people()).items).toEqual([]);
  await post(rig, { ...first, text: "Same id" }, { ...first, channelId: "2", time: ago(0) });
  await post(rig, { ...first, channelId: "3", text: "Late", time: ago(5) });
  expect(await textsIn(rig, "shop:ann")).toEqual(["Same id", "Erased", "Late"]);
});

test("the repeats of a long history are dropped too, and the digests leave the record after eight days", async () => {
  const rig = await TestDelivery.open();
  const messages = Array.from({ length: 502 }, (_, at) => ({
    from: "ann",
    channelId: `${at}`,
    time: ago(9 - at / 99),
  }));
  await post(rig, ...messages.map((each) => ({ ...each, text: "Erased" })));
  const { id } = (await rig.engine.keyOf(rig.engine.pseudonymOf("shop:ann")))!;
  await rig.engine.erase("shop:ann");
  await post(rig, ...messages.slice(0, 4).map((each) => ({ ...each, text: "Erased" })));
  await post(rig, { from: "ann", channelId: "late", text: "Late", time: ago(8) });
  expect(await textsIn(rig, "shop:ann")).toEqual(["Late"]);
  const { records } = rig.engine.erasures;
  await records.dropOldDigests();
  expect((await records.find(id))?.events).toHaveLength(500);
  skipTime(9 * 24 * HOUR_MS);
  await records.dropOldDigests();
  expect(await records.find(id)).not.toHaveProperty("events");
  expect(await records.missed()).toEqual([]);
});

test("a fast clock and a damaged file do not make an erasure drop the person's next message", async () => {
  const rig = await TestDelivery.open();
  const first = { from: "ann", channelId: "1", text: "Erased", time: ago(1) };
  await post(rig, first);
  await rig.engine.append("shop:ann", [{ text: "A note with the hub's time" }]);
  await rig.engine.flush();
  await truncate(await firstFileOf(rig), 100);
  await rig.restart();
  await rig.engine.erase("shop:ann");
  await post(rig, first, { from: "ann", channelId: "2", text: "New", time: ago(0.5) });
  expect(await textsIn(rig, "shop:ann")).toEqual(["New"]);
});

test("an erasure removes a member's name from a group's message whose time is ahead of the hub's clock", async () => {
  const rig = await TestDelivery.open();
  await rig.engine.append("team", [{ text: "Note", copyTo: ["ann", "eve"], time: ago(-1) }]);
  await rig.engine.erase("ann");
  expect(await rig.history("team")).toMatchObject([{ copyTo: ["eve"] }]);
});

test("a store that is restored under the current folder repeats an erasure, but not on later messages", async () => {
  const rig = await TestDelivery.open();
  await post(rig, inClub("ann", "Before"), inClub("bob", "Hello"));
  await rig.engine.append("team", [{ sender: "shop:ann", text: "Note", copyTo: ["eve"] }]);
  await rig.checkpoint();
  const restore = await rig.backUpStore();
  await rig.engine.erase("shop:ann");
  skipTime(-HOUR_MS);
  await post(rig, inClub("ann", "After"));
  await rig.engine.flush();
  await restore();
  await expect.poll(() => rig.engine.erasures.unfinished()).toEqual([]);
  await post(rig, inClub("ann", "Before"));
  expect(await textsIn(rig, "shop:club")).toEqual(["Hello", "After"]);
  expect(JSON.stringify(await rig.history("team"))).not.toContain("ann");
});

test("an event that waited in a backup does not bring an erased member's words to an endpoint", async () => {
  const [rig, app] = [await TestDelivery.open(), await started(new MockEndpoint())];
  await rig.delivery.endpoints.put("app", app.endpoint);
  const repair = app.fault("fail", { times: Infinity });
  await post(rig, inClub("ann", "Erased"), inClub("bob", "Hello"));
  await rig.checkpoint();
  const restore = await rig.backUpStore();
  await rig.engine.erase("shop:ann");
  await rig.delivery.endpoints.remove("app");
  repair();
  await restore();
  const texts = () => app.events("shop:club").flatMap(({ data }) => data.text ?? []);
  await expect.poll(texts).toContain("Hello");
  expect(texts()).toEqual(["Hello"]);
});

test("a restore repeats what erasures have done to opt-outs", async () => {
  const rig = await TestDelivery.open(undefined, WORDS);
  await post(rig, { from: "bob", text: "STOP" }, { from: "fay", text: "STOP" });
  await rig.engine.erase("shop:fay");
  const restore = await rig.backUpStore();
  await post(rig, { from: "ann", text: "STOP", time: ago(1) });
  await rig.engine.erase("shop:ann");
  await rig.engine.erase("shop:bob");
  skipTime(-HOUR_MS);
  for (const name of ["shop:bob", "shop:fay"]) await rig.engine.erase(name, { keepOptOut: false });
  await restore();
  await post(
    rig,
    { from: "ann", text: "START", time: ago(1) },
    { from: "bob", text: "Hi" },
    { from: "fay", text: "Hi" },
  );
  const names = ["shop:ann", "shop:bob", "shop:fay"];
  expect(await Promise.all(names.map((name) => isOptedOut(rig, name)))).toEqual([true, false, false]);
});

test("an erasure continues when a group's damaged file is repaired, and waits without the name", async () => {
  const rig = await TestDelivery.open();
  await post(rig, inClub("ann", "Before"), inClub("bob", "Hello"));
  await rig.engine.flush();
  const path = await firstFileOf(rig);
  const content = await readFile(path);
  await truncate(path, 100);
  await rig.restart();
  await rig.engine.erase("shop:ann");
  await rig.engine.finishErasures();
  const waiting = await rig.engine.erasures.unfinished();
  expect(waiting).toHaveLength(1);
  expect(JSON.stringify(waiting)).not.toContain("shop:");
  await writeFile(path, content);
  await post(rig, inClub("ann", "After"));
  await rig.engine.finishErasures();
  await expect.poll(() => textsIn(rig, "shop:club"), SLOWLY).toEqual(["Hello", "After"]);
  expect(await rig.engine.erasures.unfinished()).toEqual([]);
});
