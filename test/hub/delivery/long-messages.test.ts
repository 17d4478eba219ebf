import { expect, test } from "vitest";
import { decrypt } from "../../../hub/history/keys/cipher.ts";
import { contentOf, JOURNAL_PURPOSE, type JournalRecord } from "../../../hub/history/partition/tail.ts";
import { recordsOf } from "../../../hub/journal/writer.ts";
import { HubCluster } from "../../support/hub/cluster.ts";
import { ALWAYS, NEVER_MS, NO_RETRIES, started, TestDelivery } from "../../support/hub/delivery.ts";
import { MockTelegram } from "../channels/telegram-mock.ts";
import type { Engine } from "../../../hub/history/engine.ts";
import type { Concord } from "../../../node/index.ts";

const PARTS = 30;
const TEXT = Array.from({ length: PARTS }, (_, at) => `<${at}>${"a".repeat(4000)}`).join("\n\n");
const LONG = { account: "bot", split: true };
const NUMBERS = Array.from({ length: PARTS }, (_, at) => at);
const IDS = NUMBERS.map((at) => String(at + 1));

const numbersAt = (telegram: MockTelegram) =>
  telegram.seen("7").map(({ request }) => Number(/<(\d+)>/.exec(request.body.toString())?.[1]));
const stopAt = (telegram: MockTelegram, part: number, options = {}) =>
  telegram.fault("fail", { ...options, when: ({ body }) => body.includes(`<${part}>`) });

/** Returns the last record with a whole message, which is all that version 0.3.0 knows about its parts. */
async function lastWhole(store: Concord, engine: Engine, person: string, prefix = "journal/") {
  const { cipher } = (await engine.keyOf(engine.pseudonymOf(person)))!;
  const records = (await store.list({ prefix: `${prefix}entries/` }))
    .flatMap(({ value }) => [...recordsOf(value)])
    .map((record) => JSON.parse(decrypt(cipher, JOURNAL_PURPOSE, contentOf(record).encrypted)!) as JournalRecord);
  return records.flatMap((record) => ("message" in record ? record.message : [])).at(-1);
}

test("the journal and the events of a split message are a few times its length", async () => {
  const rig = await TestDelivery.open();
  const [telegram, app] = [await rig.addAccount("bot", new MockTelegram()), await rig.addEndpoint()];
  const message = await rig.reached("sent", await rig.send("7", TEXT, LONG));
  expect(numbersAt(telegram)).toEqual(NUMBERS);
  expect(message).toMatchObject({ text: TEXT, channelId: IDS.at(-1), channelIds: IDS });
  expect(rig.engine.status().journalBytes).toBeLessThan(3.5 * TEXT.length);
  await expect
    .poll(() => app.events(message.person).map(({ type }) => type))
    .toEqual(["message.accepted", "message.sent"]);
});

test("crashes and flushes between the parts repeat none, and an older hub would not either", async () => {
  const rig = await TestDelivery.open({ ...NO_RETRIES, checkpointMs: NEVER_MS });
  const telegram = await rig.addAccount("bot", new MockTelegram());
  for (const part of [5, 10, 20]) stopAt(telegram, part);
  const message = await rig.send("7", TEXT, LONG);
  const { person, id } = message;
  for (const part of [5, 10, 20]) {
    const recorded = { status: "accepted", channelId: IDS[part - 1], channelIds: IDS.slice(0, part) };
    await expect.poll(() => telegram.requests.some(({ body }) => body.includes(`<${part}>`))).toBe(true);
    expect(await rig.engine.get(person, id)).toMatchObject(recorded);
    expect(await lastWhole(rig.storage.store, rig.engine, person)).toMatchObject({ status: "failed" });
    await expect(rig.delivery.cancels.cancel(person, { id, account: "bot" })).rejects.toThrow("a part or a preview");
    if (part === 10) await rig.engine.flush();
    await rig.crash(async () => expect(await rig.engine.get(person, id)).toMatchObject(recorded));
  }
  const sent = await rig.reached("sent", message);
  expect([sent.channelIds, sent.error]).toEqual([IDS, undefined]);
  expect(numbersAt(telegram)).toEqual(NUMBERS);
});

test("a handover records the message whole, so that an owner of any version can continue it", async () => {
  const cluster = await HubCluster.open({ partitions: 1 });
  const [{ engine, delivery }, telegram] = [await cluster.join(), await started(new MockTelegram())];
  await delivery.accounts.put("bot", { ...telegram.account, perSecondInConversation: 1e6 });
  stopAt(telegram, 5, ALWAYS);
  const { person, id } = (await delivery.send([{ ...LONG, to: "7", text: TEXT }])).messages[0]!;
  await expect.poll(async () => (await engine.get(person, id))?.channelIds).toHaveLength(5);
  await cluster.join();
  await engine.hubs.ownership.leave();
  expect(await lastWhole(cluster.store, engine, person, "hub/data/journal/")).toMatchObject({
    status: "accepted",
    channelIds: IDS.slice(0, 5),
  });
});
