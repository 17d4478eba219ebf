import { globSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import type { Engine } from "../../../hub/history/engine.ts";
import { History } from "../../../hub/history/index.ts";
import { openEngine } from "../../../hub/history/open.ts";
import { exportKeyOf, temporaryPaths } from "../../support/hub/backups.ts";
import { skipTime } from "../../support/hub/clock.ts";
import { runHubCommand } from "../../support/hub/command.ts";
import { TestDelivery } from "../../support/hub/delivery.ts";
import { textsOf } from "../../support/hub/reading.ts";
import { newCluster } from "../../support/hub/servers.ts";

const HOUR_MS = 3_600_000;
const BULK = { bulk: true };

const stop = (rig: TestDelivery, from: string, text = "STOP") =>
  rig.receive(rig.channel.hook({ messages: [{ from, channelId: `${from} ${text}`, text }] }));

/** Returns how a bulk message to each of these addresses ends. */
async function offerTo(rig: TestDelivery, ...addresses: string[]): Promise<(string | undefined)[]> {
  const outcomes = [];
  for (const address of addresses) {
    const { person, id } = await rig.send(address, "Offer", BULK);
    await expect.poll(async () => (await rig.engine.get(person, id))?.status).not.toBe("accepted");
    const { status, error } = (await rig.engine.get(person, id))!;
    outcomes.push(error?.reason ?? status);
  }
  return outcomes;
}

const recordsOf = ({ storage }: TestDelivery): string[] =>
  globSync(join(storage.directory, "history/removals/withdrawn/*/*"));

test.for(["a directory", "a cluster"])("a restore to %s repeats the deletions since the backup", async (target) => {
  const at = temporaryPaths();
  const options = { encryptionKeyFile: at("hub/encryption.key"), partitions: 2 };
  const engine: Engine = await openEngine({ dataDir: at("hub"), partitions: 2 });
  await engine.append("ann", [
    { text: "kept" },
    { id: "filed", text: "filed" },
    { conversation: "trip", text: "Oslo" },
  ]);
  await engine.append("club", [{ id: "post", text: "post", copyTo: ["bob"] }]);
  await engine.flush();
  await engine.append("ann", [{ id: "journaled", text: "journaled" }]);
  const file = await engine.upload("ann", ReadableStream.from([Buffer.from("x")]), { name: "a.txt" });
  for (const id of ["deleted", "kept"]) await engine.notes.add("ann", { id, text: id }, { author: "root" }, "root");
  await exportKeyOf(at("hub"));
  await engine.backup(at("backup"));
  for (const id of ["filed", "journaled"]) await engine.delete("ann", id);
  await engine.deleteConversation("ann", "trip");
  await engine.delete("club", "post");
  await engine.deleteFile("ann", file.id);
  await engine.notes.delete("ann", "deleted");
  await engine.append("ann", [{ conversation: "trip", text: "again" }]);
  await engine.backup(at("later"));
  await engine.close();

  for (const [backup, texts] of [
    ["backup", ["kept"]],
    ["later", ["kept", "again"]],
  ] as const) {
    const store = target === "a cluster" ? await newCluster() : undefined;
    const place = at(`from-${backup}`);
    const flags = store ? [`--endpoints=${store.clientUrls[0]}`, `--history=${place}`] : [`--data-dir=${place}`];
    flags.push(`--encryption-key-file=${options.encryptionKeyFile}`, `--current-history=${at("hub/history")}`);
    expect(await runHubCommand(["restore", at(backup), ...flags])).toMatchObject({ status: 0, err: "" });
    // The hubs of a cluster serve before they replay anything, so the restore itself has done that.
    if (store) expect(await store.count({ prefix: "hub/data/notes/" })).toBe(1);
    await using restored = await History.open({
      ...options,
      ...(store ? { store, history: place } : { dataDir: place }),
    });
    expect([await textsOf(restored, "ann"), await textsOf(restored, "bob")]).toEqual([texts, []]);
    await expect(restored.download("ann", file.id)).rejects.toMatchObject({ code: "CONCORD_NOT_FOUND" });
  }
});

test("a restore repeats opt-outs, also of people whom the backup lacks, unless they have ended", async () => {
  const rig = await TestDelivery.open();
  expect(await offerTo(rig, "ann", "back", "erased")).toEqual(["sent", "sent", "sent"]);
  const restore = await rig.backUpStore();
  for (const from of ["ann", "back", "erased", "new", "erased new"]) await stop(rig, from);
  await stop(rig, "back", "START");
  for (const name of ["shop:erased", "shop:erased new"]) await rig.engine.erase(name, { keepOptOut: false });
  expect(recordsOf(rig)).toHaveLength(3);
  await restore();
  expect(await offerTo(rig, "ann", "new")).toEqual(["opted_out", "opted_out"]);
  expect(await offerTo(rig, "back", "erased", "erased new")).toEqual(["sent", "sent", "sent"]);

  // The record of the lost history remains, but a second restore does not apply it again.
  await rig.engine.erase("shop:new", { keepOptOut: false });
  await (
    await rig.backUpStore()
  )();
  expect(await offerTo(rig, "ann", "new")).toEqual(["opted_out", "sent"]);
});

test("a restore repeats the cancellations of scheduled messages and of campaigns", async () => {
  const rig = await TestDelivery.open();
  const later = { sendAt: new Date(Date.now() + HOUR_MS).toISOString() };
  const cancelled = await rig.send("ann", "Cancelled", later);
  const kept = await rig.send("ann", "Kept", later);
  const offer = await rig.send("bob", "Offer", { ...later, campaign: "spring" });
  await rig.engine.flush();
  const restore = await rig.backUpStore();
  await rig.delivery.cancels.cancel(cancelled.person, { id: cancelled.id, account: "shop" });
  await rig.delivery.campaigns.setState("spring", "cancelled");
  await restore();
  await expect(rig.delivery.campaigns.setState("spring", "active")).rejects.toThrow("is cancelled");
  expect((await rig.reached("failed", offer)).error).toEqual({ reason: "cancelled" });
  skipTime(HOUR_MS);
  await rig.reached("sent", kept);
  expect(rig.channel.requests).toHaveLength(1);
  expect((await rig.reached("failed", cancelled)).error).toEqual({ reason: "cancelled" });
});

test("an opt-out succeeds while the folder fails, and gets its record afterwards", async () => {
  const rig = await TestDelivery.open();
  await offerTo(rig, "ann");
  rig.storage.arm("fail before", 0, /folder.write .*opt-out/);
  await stop(rig, "ann");
  expect(await offerTo(rig, "ann")).toEqual(["opted_out"]);
  await rig.restart();
  expect(recordsOf(rig)).toHaveLength(1);
});

test("a deletion in a damaged file stops nobody else, and is repeated after the repair", async () => {
  const rig = await TestDelivery.open();
  await rig.engine.append("ann", [{ id: "m", text: "deleted" }]);
  await rig.engine.flush();
  const [path = ""] = globSync(join(rig.storage.directory, "history/messages/*/*.parquet"));
  const content = readFileSync(path);
  const restore = await rig.backUpStore();
  await rig.engine.delete("ann", "m");
  writeFileSync(path, "damaged");
  await restore();
  expect(await offerTo(rig, "bob")).toEqual(["sent"]);
  writeFileSync(path, content);
  await rig.engine.withdrawalReplay.run(true);
  expect(await rig.history("ann")).toEqual([]);
});
