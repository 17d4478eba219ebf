import { describe, expect, onTestFinished, test, vi } from "vitest";
import { rowFor } from "../../../hub/delivery/context.ts";
import { MockTelegram } from "../channels/telegram-mock.ts";
import { MockService } from "../channels/webhook-mock.ts";
import { MockWhatsApp } from "../channels/whatsapp-mock.ts";
import { ALWAYS, NEVER_MS, NO_RETRIES, TestDelivery } from "../../support/hub/delivery.ts";

const UNAUTHORIZED = { respond: { status: 401 } };
const code = (name: string) => ({ code: `CONCORD_${name}` });

function moveClock(ms: number): void {
  const now = Date.now.bind(Date);
  const spy = vi.spyOn(Date, "now").mockImplementation(() => now() + ms);
  onTestFinished(() => spy.mockRestore());
}

test("a conversation keeps its order through failures, and only a lost response repeats a message", async () => {
  const rig = await TestDelivery.open();
  const faults = [undefined, "fail", "fail", undefined, "drop"] as const;
  rig.channel.chooseFault = () => faults[rig.channel.requests.length - 1];
  await rig.sendMany(4, () => ({ to: "ann" }));
  await rig.drained();
  expect(rig.channel.texts("ann")).toEqual(["0", "1", "2", "2", "3"]);
  expect((await rig.history("shop:ann")).map(({ status }) => status)).toEqual(Array(4).fill("sent"));
});

test("a rejected message fails with its cause, is listed, and does not block the next", async () => {
  const rig = await TestDelivery.open();
  const app = await rig.addEndpoint("app", { types: ["message.failed"] });
  rig.channel.fault({ respond: { status: 422, json: { reason: "opted_out", detail: "STOP" } } }, { times: 2 });
  await rig.sendMany(3, () => ({ to: "ann" }));
  await rig.drained();
  expect(rig.channel.texts("ann")).toEqual(["2"]);
  const error = { reason: "opted_out", code: "422", detail: "STOP" };
  await expect.poll(() => app.events("shop:ann").map(({ data }) => data.error)).toEqual([error, error]);
  const first = await rig.delivery.failed("shop", { limit: 1 });
  const second = await rig.delivery.failed("shop", { cursor: first.cursor });
  expect([first, second].map(({ items }) => items.map(({ text }) => text))).toEqual([["1"], ["0"]]);
});

test("an account, an endpoint and a conversation that hang delay no other", async () => {
  const rig = await TestDelivery.open();
  const other = await rig.addAccount("other", new MockService());
  const [app, stuck] = [await rig.addEndpoint("app"), await rig.addEndpoint("stuck")];
  for (const mock of [other, stuck]) mock.fault("hang", ALWAYS);
  rig.channel.fault("hang", { ...ALWAYS, address: "bob" });
  await rig.sendMany(4, (at) => ({ account: at % 2 ? "other" : "shop", to: "bob" }));
  await rig.sendMany(2, () => ({ to: "ann" }));
  await expect.poll(() => app.events("shop:ann").length).toBe(4);
  expect(rig.channel.texts("ann")).toEqual(["0", "1"]);
  expect([other.requests.length, rig.channel.requests.length]).toEqual([1, 3]);
});

test("an account's own send rate and a message's bulk flag reach the queue", async () => {
  const rig = await TestDelivery.open({}, { perSecond: 1e-3 });
  await rig.reached("sent", await rig.send("ann", "first"));
  await rig.send("ann", "offer", { bulk: true });
  await rig.send("ann", "reply");
  expect(await rig.delivery.accounts.get("shop")).toMatchObject({ state: "active", waiting: 2 });
  await rig.delivery.accounts.put("shop", rig.channel.account);
  await rig.drained();
  expect(rig.channel.texts("ann")).toEqual(["first", "reply", "offer"]);
});

test("an account whose token has expired keeps its messages until it gets a new one", async () => {
  const rig = await TestDelivery.open(NO_RETRIES);
  const whatsapp = await rig.addAccount("wa", new MockWhatsApp());
  const old = whatsapp.token;
  whatsapp.token = "EAAanother-token";
  await rig.sendMany(3, () => ({ account: "wa", to: "4915112345678" }));
  await expect.poll(() => rig.delivery.accounts.get("wa")).toMatchObject({ state: "attention", waiting: 3 });
  expect(JSON.stringify(await rig.delivery.accounts.get("wa"))).not.toContain(old);
  await expect.poll(() => whatsapp.sent.length).toBe(1);
  await rig.delivery.accounts.put("wa", whatsapp.account);
  await rig.drained("wa");
  expect(whatsapp.texts("4915112345678")).toEqual(["0", "1", "2"]);
  await expect.poll(async () => (await rig.delivery.accounts.get("wa")).state).toBe("active");
});

describe("a message expires", () => {
  test("behind one that hangs", async () => {
    const rig = await TestDelivery.open();
    const release = rig.channel.hold();
    const [, late] = await rig.sendMany(3, (at) => ({ to: "ann", ttlSeconds: at === 1 ? 600 : 6000 }));
    moveClock(601_000);
    expect(await rig.reached("failed", late!)).toMatchObject({ error: { reason: "expired" } });
    release();
    vi.restoreAllMocks();
    await rig.drained();
    expect(rig.channel.texts("ann")).toEqual(["0", "2"]);
  });

  test("on a paused account after a day, and names the problem", async () => {
    const rig = await TestDelivery.open(NO_RETRIES);
    rig.channel.fault(UNAUTHORIZED, ALWAYS);
    const first = await rig.send("ann", "first");
    await expect.poll(async () => (await rig.delivery.accounts.get("shop")).state).toBe("attention");
    const second = await rig.send("bob", "second");
    moveClock(86_401_000);
    for (const message of [first, second])
      expect((await rig.reached("failed", message)).error).toEqual({
        reason: "expired",
        detail: expect.stringContaining("status 401") as unknown,
      });
    expect(rig.channel.requests).toHaveLength(1);
  });

  test("while the hub is down, and is not sent afterwards", async () => {
    const rig = await TestDelivery.open();
    const end = rig.channel.fault("fail", ALWAYS);
    const message = await rig.send("ann", "late", { ttlSeconds: 60 });
    await rig.restart(() => {
      end();
      moveClock(61_000);
    });
    expect(await rig.reached("failed", message)).toMatchObject({ error: { reason: "expired" } });
    expect(rig.channel.texts("ann")).toEqual([]);
  });
});

test("removing an account fails its waiting messages, and a running call is still recorded", async () => {
  const rig = await TestDelivery.open();
  const release = rig.channel.hold();
  const [running, waiting] = await rig.sendMany(2, () => ({ to: "ann" }));
  await expect.poll(() => rig.channel.texts("ann")).toEqual(["0"]);
  await rig.delivery.accounts.remove("shop");
  release();
  await rig.reached("sent", running!);
  expect(await rig.reached("failed", waiting!)).toMatchObject({ error: { reason: "account_removed" } });
  await expect(rig.send("ann", "more")).rejects.toMatchObject(code("NOT_FOUND"));
});

test("an account that is added again inherits neither the messages nor the rate limit of the old one", async () => {
  const rig = await TestDelivery.open();
  const held = Promise.withResolvers<undefined>();
  rig.channel.fault({ hold: held.promise, retryAfterSeconds: 3600 });
  const old = await rig.sendMany(2, () => ({ to: "ann" }));
  await expect.poll(() => rig.channel.requests).toHaveLength(1);
  await rig.delivery.accounts.remove("shop");
  const channel = await rig.addAccount("shop", new MockService());
  held.resolve(undefined);
  for (const message of old)
    expect(await rig.reached("failed", message)).toMatchObject({ error: { reason: "account_removed" } });
  await rig.reached("sent", await rig.send("ann", "new"));
  expect(channel.texts("ann")).toEqual(["new"]);
});

test.each([
  ["deleting a message", (rig: TestDelivery) => rig.engine.delete("shop:ann", "secret")],
  ["deleting a conversation", (rig: TestDelivery) => rig.engine.deleteConversation("shop:ann", "shop")],
  ["erasing a person", (rig: TestDelivery) => rig.engine.erase("shop:ann")],
])("%s cancels what waits, and a new message in its place is sent once", async (_, remove) => {
  const rig = await TestDelivery.open();
  const release = rig.channel.hold();
  await rig.send("ann", "running");
  await rig.send("ann", "secret", { id: "secret" });
  await expect.poll(() => rig.channel.texts("ann")).toEqual(["running"]);
  await remove(rig);
  await rig.sendMany(2, () => ({ to: "ann" }));
  release();
  await rig.drained();
  expect(rig.channel.texts("ann")).toEqual(["running", "0", "1"]);
});

// Release 0.2.0 used an erased history's positions again, and its tasks can outlive an upgrade.
test("a task finds no message in another history of the same name", async () => {
  const rig = await TestDelivery.open();
  const { person, position, id } = await rig.send("ann", "new");
  await rig.engine.runner.read(rig.engine.pseudonymOf(person), async (ann) => {
    expect(await rowFor(ann, { personId: ann.existingKey.id, position })).toMatchObject({ id });
    expect(await rowFor(ann, { personId: "0".repeat(32), position })).toBeUndefined();
  });
});

test("a message whose attachment was deleted fails, and an edit before its turn is sent", async () => {
  const rig = await TestDelivery.open();
  const telegram = await rig.addAccount("bot", new MockTelegram());
  const release = telegram.hold();
  const file = await rig.engine.upload("telegram:7", ReadableStream.from([Buffer.from("x")]), { name: "a.txt" });
  const fields = [{}, { files: [{ id: file.id }] }, {}];
  const [, broken, edited] = await rig.sendMany(3, (at) => ({ account: "bot", to: "7", ...fields[at] }));
  await rig.engine.deleteFile("telegram:7", file.id);
  await rig.engine.update("telegram:7", edited!.id, { text: "corrected" });
  release();
  await rig.drained("bot");
  expect(await rig.reached("failed", broken!)).toMatchObject({ error: { reason: "content" } });
  expect(telegram.texts("7")).toEqual(["0", "corrected"]);
});

test("a waiting message that is edited beyond the channel's limit fails, and does not block the next", async () => {
  const rig = await TestDelivery.open();
  const whatsapp = await rig.addAccount("wa", new MockWhatsApp());
  const release = whatsapp.hold();
  const [, edited] = await rig.sendMany(3, () => ({ account: "wa", to: "4915112345678" }));
  await rig.engine.update(edited!.person, edited!.id, { text: "x".repeat(5000) });
  release();
  await rig.drained("wa");
  expect(await rig.reached("failed", edited!)).toMatchObject({ error: { reason: "content" } });
  expect(whatsapp.texts("4915112345678")).toEqual(["0", "2"]);
});

describe("a repeated request", () => {
  test("makes one message and returns its present state, also when the requests are concurrent", async () => {
    const rig = await TestDelivery.open();
    const [first, second] = await Promise.all([1, 2].map(() => rig.send("ann", "once", {}, "key")));
    expect(second!.id).toBe(first!.id);
    await rig.reached("sent", first!);
    await rig.engine.flush();
    const again = await rig.delivery.send([{ text: "once", to: "ann", account: "shop" }], { idempotencyKey: "key" });
    expect(again).toMatchObject({ added: 0, messages: [{ id: first!.id, status: "sent" }] });
    await rig.reached("sent", await rig.send("bob", "the same key for another person", {}, "key"));
    expect(rig.channel.texts("ann")).toEqual(["once"]);
  });

  test.each([{ text: "other" }, { bulk: true }, { metadata: { order: 1 } }])("with %j is a conflict", async (other) => {
    const rig = await TestDelivery.open();
    await rig.send("ann", "by key", {}, "key");
    await rig.send("ann", "by id", { id: "id" });
    await expect(rig.send("ann", "by key", other, "key")).rejects.toMatchObject(code("IDEMPOTENCY_CONFLICT"));
    await expect(rig.send("ann", "by id", { id: "id", ...other })).rejects.toMatchObject(code("IDEMPOTENCY_CONFLICT"));
    expect(await rig.history("shop:ann")).toHaveLength(2);
  });

  test("makes one message when the channel has revealed another address in between", async () => {
    const rig = await TestDelivery.open();
    const whatsapp = await rig.addAccount("wa", new MockWhatsApp());
    const [typed, actual] = ["5511987654321", "551187654321"];
    whatsapp.waIds.set(typed, actual);
    await rig.receive(whatsapp.hook(whatsapp.message(actual, "Hello")), "wa");
    const batch = ["a", "b"].map((text, at) => ({ account: "wa", to: typed, text, ...(at === 0 && { id: "a" }) }));
    await rig.delivery.send(batch, { idempotencyKey: "key" });
    await rig.drained("wa");
    expect(await rig.delivery.send(batch, { idempotencyKey: "key" })).toMatchObject({ added: 0 });
    await rig.drained("wa");
    expect(whatsapp.texts(actual)).toEqual(["a", "b"]);
  });
});

describe("a batch", () => {
  test.each([
    [{ account: "unknown" }, "NOT_FOUND"],
    [{ text: "" }, "INVALID_ARGUMENT"],
    [{ colour: "red" }, "INVALID_ARGUMENT"],
    [{ to: 2 ** 60 }, "INVALID_ARGUMENT"],
    [{ native: [] }, "INVALID_ARGUMENT"],
    [{ reaction: "👍" }, "INVALID_ARGUMENT"],
    [{ ttlSeconds: 6 * 86_400 + 1 }, "INVALID_ARGUMENT"],
    [{ choices: ["Yes", "No"].map((text) => ({ id: "same", text })) }, "INVALID_ARGUMENT"],
    [{ replyTo: "unknown" }, "NOT_FOUND"],
    [{ files: [{ id: "fi_unknown" }] }, "NOT_FOUND"],
    [{ metadata: { note: "x".repeat(1024) } }, "REQUEST_TOO_LARGE"],
  ])("is rejected completely if its last message has bad field %#", async (fields, name) => {
    const rig = await TestDelivery.open();
    const sending = rig.sendMany(3, (at) => ({ to: `person${at}`, ...(at === 2 && fields) }));
    await expect(sending).rejects.toMatchObject(code(name));
    expect((await rig.engine.people()).items).toEqual([]);
  });

  test("that is cut short has an unknown outcome, and its repetition completes it", async () => {
    const rig = await TestDelivery.open({ checkpointMs: NEVER_MS });
    await rig.reached("sent", await rig.send("ann", "earlier"));
    const batch = ["ann", "bob", "ann"].map((to, at) => ({ account: "shop", to, text: String(at) }));
    // Only the new person needs a key.
    rig.storage.arm("fail before", 0, /store.(txn|put)/);
    const send = () => rig.delivery.send(batch, { idempotencyKey: "key" });
    await expect(send()).rejects.toMatchObject(code("OUTCOME_UNKNOWN"));
    expect(await send()).toMatchObject({ added: 1, messages: [{ text: "0" }, { text: "1" }, { text: "2" }] });
    await rig.drained();
    expect([rig.channel.texts("ann"), rig.channel.texts("bob")]).toEqual([["earlier", "0", "2"], ["1"]]);
  });

  test("has at most 500 messages, and at most 1,000 wait in a conversation", async () => {
    const rig = await TestDelivery.open({ checkpointMs: NEVER_MS });
    rig.channel.fault("hang", { address: "ann" });
    const toAnn = (count: number) => rig.sendMany(count, () => ({ to: "ann" }));
    await expect(toAnn(501)).rejects.toMatchObject(code("INVALID_ARGUMENT"));
    const concurrent = await Promise.allSettled([toAnn(500), toAnn(499), toAnn(500)]);
    expect(concurrent.map(({ status }) => status)).toEqual(["fulfilled", "fulfilled", "rejected"]);
    await expect(toAnn(2)).rejects.toMatchObject(code("TOO_MANY_REQUESTS"));
    const last = await rig.send("ann", "last", {}, "key");
    await expect(toAnn(1)).rejects.toMatchObject(code("TOO_MANY_REQUESTS"));
    expect(await rig.send("ann", "last", {}, "key")).toEqual(last);
    await rig.reached("sent", await rig.send("bob", "not affected"));
  });
});
