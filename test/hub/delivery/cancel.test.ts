import { describe, expect, test, vi } from "vitest";
import { ConcordError } from "../../../common/errors.ts";
import type { Message } from "../../../hub/history/model/schema.ts";
import { sized } from "../../support/depth.ts";
import { freePort } from "../../support/free-port.ts";
import { Prng } from "../../support/prng.ts";
import type { Fault } from "../channels/mock.ts";
import { MockTelegram } from "../channels/telegram-mock.ts";
import { FAULTS } from "../../support/hub/faults.ts";
import { ALWAYS, NEVER_MS, NO_RETRIES, TestDelivery } from "../../support/hub/delivery.ts";

const CANCELLED = { status: "failed", error: { reason: "cancelled" } };
const TOO_MANY: Fault = { respond: { status: 429 } };
const KINDS = [
  { kind: "an ordinary message", fields: {} },
  { kind: "a campaign's message", fields: { campaign: "spring" } },
];

const cancel = (rig: TestDelivery, { person, id, account }: Message) =>
  rig.delivery.cancels.cancel(person, { id, account });

/** Tries to cancel once no call is running, and returns the message or the text of the error. */
async function settled(rig: TestDelivery, message: Message): Promise<unknown> {
  let result: unknown;
  await expect
    .poll(async () => (result = await cancel(rig, message).catch(String)))
    .not.toEqual(expect.stringContaining("being sent"));
  return result;
}

const UNCERTAIN: unknown = expect.stringContaining("may have reached the channel");

describe.each(KINDS)("$kind", ({ fields }) => {
  test("is cancelled while it waits, but not while it is being sent or afterwards", async () => {
    const rig = await TestDelivery.open();
    const app = await rig.addEndpoint("app", { types: ["message.failed"] });
    const release = rig.channel.hold();
    const [first, second, third] = await rig.sendMany(3, () => ({ to: "ann", ...fields }));
    await expect.poll(() => rig.channel.texts("ann")).toEqual(["0"]);
    await expect(cancel(rig, first!)).rejects.toMatchObject({ code: "CONCORD_CONDITION_FAILED" });
    const cancelled = await cancel(rig, second!);
    expect(cancelled).toMatchObject(CANCELLED);
    expect(await cancel(rig, second!)).toEqual(cancelled);
    release();
    await rig.reached("sent", third!);
    await expect(cancel(rig, first!)).rejects.toThrow("it has been sent");
    expect(rig.channel.texts("ann")).toEqual(["0", "2"]);
    await expect.poll(() => app.events("shop:ann")).toMatchObject([{ data: CANCELLED }]);
    await expect.poll(() => rig.storage.store.count({ prefix: "hub/data/tasks" })).toBe(0);
  });

  test("is cancelled after a 429 or without a connection, but not after a 500 or a lost response", async () => {
    const rig = await TestDelivery.open(NO_RETRIES);
    await rig.delivery.accounts.put("down", { ...rig.channel.account, url: `http://127.0.0.1:${await freePort()}` });
    const unreachable = await rig.send("ann", "Hi", { account: "down", ...fields });
    await expect.poll(async () => (await rig.delivery.accounts.get("down")).problem).toBeDefined();
    const faults = [TOO_MANY, "fail", "drop"] as const;
    for (const [at, fault] of faults.entries()) rig.channel.fault(fault, { address: `p${at}` });
    const [refused, failed, lost] = await rig.sendMany(3, (at) => ({ to: `p${at}`, ...fields }));
    await expect.poll(() => rig.channel.requests.length).toBe(3);
    for (const message of [unreachable, refused!]) expect(await settled(rig, message)).toMatchObject(CANCELLED);
    for (const message of [failed!, lost!]) expect(await settled(rig, message)).toEqual(UNCERTAIN);
    // A later refusal says nothing about the earlier attempt.
    rig.channel.fault(TOO_MANY, ALWAYS);
    await rig.restart();
    await expect.poll(() => rig.channel.requests.length).toBe(5);
    for (const message of [failed!, lost!]) expect(await settled(rig, message)).toEqual(UNCERTAIN);
  });

  test.each([true, false])("is not cancelled after a kill during its call (saved before: %s)", async (isSaved) => {
    const rig = await TestDelivery.open({ ...NO_RETRIES, checkpointMs: isSaved ? 10 : NEVER_MS });
    const releases = [rig.channel.hold(), rig.channel.hold()];
    const [, running, waiting] = await rig.sendMany(3, () => ({ to: "ann", ...fields }));
    if (isSaved) await rig.checkpoint();
    releases[0]!();
    await expect.poll(() => rig.channel.texts("ann")).toEqual(["0", "1"]);
    rig.channel.fault(TOO_MANY, ALWAYS);
    await rig.crash();
    expect(await settled(rig, running!)).toEqual(UNCERTAIN);
    // An ordinary message that is only in the journal has no record of its attempts.
    expect([await settled(rig, waiting!)]).toMatchObject([isSaved || "campaign" in fields ? CANCELLED : UNCERTAIN]);
  });
});

test("after a restore, only a message that is not due yet can be cancelled", async () => {
  const rig = await TestDelivery.open(NO_RETRIES);
  rig.channel.fault(TOO_MANY, ALWAYS);
  const due = await rig.send("ann", "Due");
  const later = await rig.send("ann", "Later", { sendAt: new Date(Date.now() + NEVER_MS).toISOString() });
  await expect.poll(() => rig.channel.requests.length).toBe(1);
  await rig.restart();
  const restore = await rig.backUpStore();
  await restore();
  expect(await settled(rig, due)).toEqual(UNCERTAIN);
  expect(await settled(rig, later)).toMatchObject(CANCELLED);
  expect(await settled(rig, await rig.send("ann", "New"))).toMatchObject(CANCELLED);
});

test("a task that version 0.2.0 has saved counts as attempted", async () => {
  const rig = await TestDelivery.open(NO_RETRIES);
  const { store } = rig.storage;
  rig.channel.fault(TOO_MANY, ALWAYS);
  const [, waiting] = await rig.sendMany(2, () => ({ to: "ann" }));
  await rig.restart(async () => {
    for (const row of await store.list({ prefix: "hub/data/tasks/" }))
      await store.put(row.key, JSON.stringify({ ...(row.json() as object), isTracked: undefined }));
  });
  expect(await settled(rig, waiting!)).toEqual(UNCERTAIN);
});

test("a saved backlog drains while the store is full, and is not cancelled after a kill during that", async () => {
  const rig = await TestDelivery.open(NO_RETRIES);
  const { store } = rig.storage;
  const release = rig.channel.hold();
  const [, , last] = await rig.sendMany(3, () => ({ to: "ann" }));
  await rig.checkpoint();
  // Only the journal still takes writes, as when it is on Kafka.
  const txn = store.txn.bind(store);
  const full = vi.spyOn(store, "txn").mockImplementation((request, options) => {
    const isGrowing = request.then?.some(
      (each) => each.type === "put" && Buffer.from(each.key).toString().startsWith("hub/"),
    );
    return isGrowing === true ? Promise.reject(new ConcordError("CONCORD_NO_SPACE")) : txn(request, options);
  });
  rig.channel.chooseFault = () => (rig.channel.texts("ann").length >= 2 ? "hang" : undefined);
  release();
  await expect.poll(() => rig.channel.requests.length).toBe(3);
  rig.channel.chooseFault = () => TOO_MANY;
  rig.storage.crash();
  full.mockRestore();
  await rig.restart();
  expect(await settled(rig, last!)).toEqual(UNCERTAIN);
  // Once the marks are complete again, a restart casts no doubt on later messages.
  const later = await rig.send("ann", "Later");
  await rig.restart();
  await rig.restart();
  expect([await settled(rig, last!), await settled(rig, later)]).toMatchObject([UNCERTAIN, CANCELLED]);
});

test("a stream is cancelled until the person may have seen it, and a message until its first part", async () => {
  const rig = await TestDelivery.open();
  const telegram = await rig.addAccount("tg", new MockTelegram());
  const unseen = await rig.send("ann", "Half", { status: "open" });
  expect(await settled(rig, unseen)).toMatchObject(CANCELLED);
  await expect(rig.engine.update(unseen.person, unseen.id, { delta: "way" })).rejects.toThrow();
  const drafted = await rig.send("4711", "Half", { account: "tg", status: "open" });
  await expect.poll(() => telegram.calls("sendMessageDraft").length).toBe(1);
  expect(await settled(rig, drafted)).toEqual(UNCERTAIN);
  telegram.chooseFault = (chat) => (telegram.seen(chat).length > 0 ? { retryAfterSeconds: 3600 } : undefined);
  const long = await rig.send("4712", "word ".repeat(1000), { account: "tg", split: true });
  await expect.poll(async () => (await rig.engine.get(long.person, long.id))?.channelIds?.length).toBe(1);
  await expect(cancel(rig, long)).rejects.toThrow("a part or a preview has been sent");
  expect(rig.channel.requests).toEqual([]);
});

test("an immediate send writes no mark, and an erasure removes those of others", async () => {
  const rig = await TestDelivery.open({ ...NO_RETRIES, checkpointMs: NEVER_MS });
  const marks = () => rig.storage.store.count({ prefix: "hub/data/tasks-attempted/" });
  rig.channel.fault("hang");
  await rig.send("ann", "Hi");
  await expect.poll(() => rig.channel.requests.length).toBe(1);
  expect(await marks()).toBe(0);
  await rig.checkpoint();
  expect(await marks()).toBe(1);
  await rig.engine.erase("shop:ann");
  expect(await marks()).toBe(0);
});

test.each(Array.from({ length: sized(2, 60) }, (_, seed) => seed))(
  "a message is never both cancelled and sent, whenever the hub is killed (seed %i)",
  async (seed) => {
    const random = new Prng(seed);
    const rig = await TestDelivery.open({ checkpointMs: random.pick([2, 20]) }, { perSecondInConversation: 1e6 });
    const faults = random.fork("faults");
    rig.channel.chooseFault = () => faults.pick([undefined, undefined, TOO_MANY, TOO_MANY, "drop"] as const);
    const all: Message[] = [];
    const confirmed = new Set<string>();
    const race = async (message: Message): Promise<void> => {
      await cancel(rig, message).then(
        () => confirmed.add(message.id),
        () => undefined,
      );
    };
    for (let round = 0; round < 5; round++) {
      const soon = { sendAt: new Date(Date.now() + random.below(40)).toISOString() };
      const fieldsOf = (at: number) => ({
        ...random.pick([{}, soon, { campaign: "spring" }]),
        to: `p${random.below(6)}`,
        id: `${round}-${at}`,
        text: `${round}-${at}`,
      });
      all.push(...(await rig.sendMany(24, fieldsOf)));
      rig.storage.arm(random.pick(FAULTS.slice(2)), random.between(5, 40), /journal.append|store.txn/);
      for (let step = 0; step < 8; step++) await Promise.all([0, 1, 2].map(() => race(random.pick(all.slice(-48)))));
      // The fault must not hit the next start.
      rig.storage.arm("crash before", Infinity);
      await rig.crash();
    }
    rig.channel.chooseFault = () => undefined;
    const stored = async () =>
      (await Promise.all([...new Set(all.map(({ person }) => person))].map((name) => rig.history(name)))).flat();
    await expect.poll(async () => (await stored()).filter(({ status }) => status === "accepted")).toEqual([]);
    const seen = new Set(all.flatMap(({ address }) => rig.channel.texts(address!)));
    const messages = await stored();
    expect(messages).toHaveLength(all.length);
    for (const { id, status, error } of messages) {
      expect([id, status, error?.reason]).toEqual(seen.has(id) ? [id, "sent", undefined] : [id, "failed", "cancelled"]);
      expect(seen.has(id) && confirmed.has(id)).toBe(false);
    }
    expect(Math.min(confirmed.size, seen.size)).toBeGreaterThan(0);
    await expect
      .poll(async () => (await rig.storage.store.list({ prefix: "hub/data/tasks" })).map(({ key }) => key))
      .toEqual([]);
  },
);
