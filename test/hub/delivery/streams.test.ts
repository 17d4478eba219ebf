import { describe, expect, onTestFinished, test, vi } from "vitest";
import { preview } from "../../../hub/connectors/telegram/changes.ts";
import { telegram as connector } from "../../../hub/connectors/telegram/telegram.ts";
import type { Message, MessagePatch } from "../../../hub/history/model/schema.ts";
import { MockTelegram } from "../channels/telegram-mock.ts";
import type { MockRequest } from "../channels/mock.ts";
import { departuresOf } from "../channels/telegram-spec.ts";
import { MockWhatsApp } from "../channels/whatsapp-mock.ts";
import { ALWAYS, TestDelivery } from "../../support/hub/delivery.ts";

const [ANN, GROUP] = ["4711", "-100500"];
const TIMES = { retryMs: 200, retryMaxMs: 200, streamIdleMs: 1000 };
const isCall = (method: string) => (request: MockRequest) => request.path.endsWith(`/${method}`);

async function setUp(settings?: object) {
  const rig = await TestDelivery.open(TIMES);
  const telegram = await rig.addAccount("tg", new MockTelegram(), settings);
  onTestFinished(() => expect(telegram.requests.flatMap(departuresOf)).toEqual([]));
  const patch = ({ person, id }: Message, change: MessagePatch) => rig.engine.update(person, id, change);
  const open = (to: string, fields?: object) => rig.send(to, "", { account: "tg", status: "open", ...fields });
  const shown = (chat: string) => telegram.screen(chat).map(({ text }) => text);
  /** Adds text, and waits until the chat has it and the hub knows the message that shows it. */
  const grow = async (message: Message, delta: string) => {
    const { text } = await patch(message, { delta });
    await expect.poll(() => shown(message.address!)).toEqual([`${text} …`]);
    await expect.poll(async () => (await rig.engine.get(message.person, message.id))?.previewId).toBeDefined();
  };
  const finish = async (message: Message, delta = "") => {
    await patch(message, { delta, status: "complete" });
    return rig.reached("sent", message);
  };
  return { rig, telegram, patch, open, shown, grow, finish };
}

describe("a stream on Telegram", () => {
  test("grows as a draft in a private chat, and is then sent as one message", async () => {
    const { rig, telegram, patch, open, finish } = await setUp();
    const app = await rig.addEndpoint();
    const message = await open(ANN, { choices: [{ id: "ok", text: "Thanks" }] });
    expect(message).toMatchObject({ status: "open", direction: "out", split: true });
    await expect.poll(() => telegram.calls("sendChatAction").length).toBe(1);
    const drafts = () => telegram.calls("sendMessageDraft").map(({ fields }) => fields);
    for (const delta of ["In", " Norway"]) {
      const { text } = await patch(message, { delta });
      await expect.poll(() => drafts().at(-1)?.["text"]).toBe(text);
    }
    expect(new Set(drafts().map(({ draft_id }) => draft_id)).size).toBe(1);
    expect(telegram.seen(ANN)).toEqual([]);
    await finish(message, ".");
    expect(telegram.screen(ANN)).toMatchObject([{ text: "In Norway.", reply_markup: {} }]);
    const types = () => app.events(message.person).map(({ type }) => type);
    await expect.poll(types).toEqual(["message.stored", "message.accepted", "message.sent"]);
    expect(await patch(message, { status: "complete" })).toMatchObject({ status: "sent" });
    await expect(patch(message, { status: "open" })).rejects.toMatchObject({ code: "CONCORD_CONDITION_FAILED" });
    await rig.drained("tg");
    expect(telegram.seen(ANN)).toHaveLength(1);
  });

  test("is sent without waiting for the rate limit of its drafts", async () => {
    const { telegram, patch, open, finish } = await setUp();
    const json = { ok: false, error_code: 429, description: "Too Many Requests", parameters: { retry_after: 3600 } };
    telegram.fault({ respond: { status: 429, json } }, { when: isCall("sendMessageDraft") });
    const message = await open(ANN);
    await patch(message, { delta: "In" });
    await expect.poll(() => telegram.calls("sendMessageDraft").length).toBe(1);
    await finish(message, " Norway");
    expect(telegram.screen(ANN)).toMatchObject([{ text: "In Norway" }]);
  });

  test("repeats a draft before it expires, for as long as a turn's reply is open", async () => {
    const shortened = vi.spyOn(connector, "preview").mockImplementation(function* (...args) {
      const shown = yield* preview(...args);
      return shown.result === "shown" && shown.lastsMs === 30_000 ? { ...shown, lastsMs: 30 } : shown;
    });
    onTestFinished(() => shortened.mockRestore());
    const rig = await TestDelivery.open({ streamAbandonedMs: 1 });
    const telegram = await rig.addAccount("tg", new MockTelegram());
    await rig.send(ANN, "One moment", { account: "tg", status: "open", id: "re_1_1_0_a" });
    const drafts = () => telegram.calls("sendMessageDraft").map(({ fields }) => fields["text"]);
    await expect.poll(() => drafts().slice(0, 2)).toEqual(["One moment", "One moment"]);
  });

  test.for([
    ["a group", GROUP, "shown"],
    ["a chat that rejects drafts", ANN, "rejected"],
    ["a server without drafts", ANN, "unknown"],
  ] as const)("edits one message in %s", async ([, chat, drafts]) => {
    const { rig, telegram, open, grow, finish } = await setUp();
    telegram.drafts = drafts;
    const message = await open(chat, { choices: [{ id: "ok", text: "Thanks" }] });
    await grow(message, "In");
    await grow(message, " Norway");
    expect(telegram.screen(chat)).toEqual([{ text: "In Norway …" }]);
    const sent = await finish(message, ".");
    expect([sent.channelId, sent.previewId]).toEqual([telegram.seen(chat)[0]?.channelId, undefined]);
    expect(telegram.screen(chat)).toMatchObject([{ text: "In Norway.", reply_markup: {} }]);
    expect(telegram.seen(chat)).toHaveLength(1);
    expect(await rig.delivery.accounts.get("tg")).toMatchObject({ state: "active" });
  });

  test("the last edit removes the ellipsis, and keeps the formatting", async () => {
    const { telegram, patch, open, shown, finish } = await setUp();
    const message = await open(GROUP, { format: "markdown" });
    await patch(message, { delta: "It is **bold**" });
    await expect.poll(() => shown(GROUP)).toHaveLength(1);
    const entities = [{ type: "bold", offset: 6, length: 4 }];
    expect(telegram.screen(GROUP)).toEqual([{ text: "It is bold …", entities }]);
    await finish(message);
    expect(telegram.calls("editMessageText")).toHaveLength(1);
    expect(telegram.screen(GROUP)).toEqual([{ text: "It is bold", entities }]);
    expect(telegram.seen(GROUP)).toHaveLength(1);
  });

  test.for([ANN, GROUP])("10,000 characters arrive complete and in order in the chat %s", async (chat) => {
    const { telegram, patch, open, shown, finish } = await setUp();
    const message = await open(chat);
    const words = Array.from({ length: 1250 }, (_, at) => `w${String(at).padStart(6, "0")} `);
    const previews = () => telegram.requests.filter(({ fields }) => "text" in fields).length;
    for (const slice of [words.slice(0, 300), words.slice(300, 900)]) {
      const before = previews();
      await patch(message, { delta: slice.join("") });
      await expect.poll(previews).toBeGreaterThan(before);
    }
    const { channelIds } = await finish(message, words.slice(900).join(""));
    expect(shown(chat).join(" ").split(/\s+/).filter(Boolean)).toEqual(words.map((word) => word.trim()));
    expect(channelIds).toEqual(telegram.seen(chat).map(({ channelId }) => channelId));
  });

  test("a takeover and a crash of the hub keep the one message", async () => {
    const { rig, telegram, patch, open, shown, grow, finish } = await setUp();
    const message = await open(GROUP, { id: "answer" });
    await grow(message, "A first attempt");
    await patch(message, { status: "interrupted" });
    await rig.drained("tg");
    expect(shown(GROUP)).toEqual(["A first attempt …"]);
    expect(await open(GROUP, { id: "answer" })).toMatchObject({ status: "interrupted" });
    expect(await patch(message, { status: "open" })).not.toHaveProperty("text");
    await grow(message, "Another");
    await rig.engine.flush();
    await rig.crash();
    await grow(message, " answer");
    await finish(message, ".");
    expect(shown(GROUP)).toEqual(["Another answer."]);
    expect(telegram.seen(GROUP)).toHaveLength(1);
  });

  test("a crash during the first preview repeats only that call", async () => {
    const { rig, telegram, open, shown, finish } = await setUp();
    telegram.hold();
    const message = await open(GROUP, { text: "Half" });
    await expect.poll(() => shown(GROUP)).toEqual(["Half …"]);
    await rig.crash();
    await expect.poll(() => rig.engine.get(message.person, message.id)).toHaveProperty("previewId");
    await rig.crash();
    await finish(message, " and the rest");
    expect(shown(GROUP)).toEqual(["Half …", "Half and the rest"]);
  });

  test("a message that is completed during its first preview is not sent twice", async () => {
    const { rig, telegram, patch, open, shown } = await setUp();
    const release = telegram.hold();
    const message = await open(GROUP, { text: "Half" });
    await expect.poll(() => shown(GROUP)).toEqual(["Half …"]);
    await patch(message, { delta: " and the rest", status: "complete" });
    release();
    await rig.reached("sent", message);
    await rig.drained("tg");
    expect(shown(GROUP)).toEqual(["Half and the rest"]);
  });

  test("the answer arrives if its preview was deleted, or its group has moved", async () => {
    const { telegram, open, shown, grow, finish } = await setUp();
    const [first, second] = [await open(GROUP), await open("-7")];
    await Promise.all([grow(first, "One"), grow(second, "Two")]);
    telegram.remove(GROUP, "1");
    telegram.migrated.set("-7", "-1007");
    await Promise.all([finish(first, "!"), finish(second, "!")]);
    expect([shown(GROUP), shown("-1007")]).toEqual([["One!"], ["Two!"]]);
  });

  test("previews that fail do not delay the answer, and a rate limit does", async () => {
    const { rig, telegram, patch, open, finish } = await setUp();
    telegram.fault("fail", { ...ALWAYS, when: isCall("sendMessageDraft") });
    const message = await open(ANN, { text: "One" });
    await expect.poll(() => telegram.calls("sendMessageDraft")).toHaveLength(1);
    await finish(message);
    expect(await rig.delivery.accounts.get("tg")).toMatchObject({ state: "active" });

    telegram.fault("rate-limit", { address: GROUP });
    const startMs = performance.now();
    const limited = await open(GROUP, { text: "Two" });
    await expect.poll(() => telegram.calls("sendMessage")).toHaveLength(2);
    await patch(limited, { status: "complete" });
    await rig.reached("sent", limited);
    expect(performance.now() - startMs).toBeGreaterThan(990);
  });

  test("many streams use at most half of the account's rate", async () => {
    const { rig, telegram, patch } = await setUp({ perSecond: 20 });
    const startMs = performance.now();
    const all = await rig.sendMany(60, (at) => ({ account: "tg", to: String(at + 1), status: "open" }));
    await Promise.all(all.map((message) => patch(message, { delta: "more" })));
    await expect.poll(() => telegram.calls("sendMessageDraft").length).toBeGreaterThan(20);
    const calls = telegram.calls("sendMessageDraft").length + telegram.calls("sendChatAction").length;
    expect(calls).toBeLessThanOrEqual(11 + (performance.now() - startMs) / 100);
  });

  test("an erasure ends the previews, and nothing is sent", async () => {
    const { rig, telegram, patch, open } = await setUp();
    const message = await open(ANN, { text: "Private" });
    await expect.poll(() => telegram.calls("sendMessageDraft")).toHaveLength(1);
    await rig.engine.erase(message.person);
    await rig.drained("tg");
    await expect(patch(message, { status: "complete" })).rejects.toMatchObject({ code: "CONCORD_NOT_FOUND" });
    expect([telegram.seen(ANN), rig.errors]).toEqual([[], []]);
  });

  test("after a restore, a takeover edits the message that the stream had begun", async () => {
    const { rig, telegram, patch, open, shown, grow, finish } = await setUp();
    await rig.reached("sent", await rig.send(GROUP, "Welcome", { account: "tg" }));
    telegram.remove(GROUP, "1");
    const restore = await rig.backUpStore();
    const message = await open(GROUP);
    await grow(message, "Half");
    await rig.engine.flush();
    await restore();
    await rig.reached("interrupted", message);
    await patch(message, { status: "open" });
    await finish(message, "Whole");
    expect(shown(GROUP)).toEqual(["Whole"]);
  });
});

describe("a stream on any channel", () => {
  test("shows typing and then the text where the channel has no previews", async () => {
    const { rig, finish } = await setUp();
    const whatsapp = await rig.addAccount("wa", new MockWhatsApp());
    await rig.receive(whatsapp.hook(whatsapp.message("4915123456789", "Hello")), "wa");
    const message = await rig.send("4915123456789", "One", { account: "wa", status: "open" });
    await expect.poll(() => whatsapp.requests.some(({ fields }) => "typing_indicator" in fields)).toBe(true);
    await finish(message, " two");
    expect(whatsapp.texts("4915123456789")).toEqual(["One two"]);
  });

  test("leaves the queue when its writer has gone, and is still sent if it is completed", async () => {
    const rig = await TestDelivery.open({ streamAbandonedMs: 100 });
    const telegram = await rig.addAccount("tg", new MockTelegram());
    const message = await rig.send(ANN, "", { account: "tg", status: "open" });
    await rig.drained("tg");
    await rig.engine.update(message.person, message.id, { delta: "Late", status: "complete" });
    await rig.reached("sent", message);
    expect(telegram.texts(ANN)).toEqual(["Late"]);
  });

  test("works in the sandbox", async () => {
    const { rig, patch } = await setUp();
    await rig.delivery.accounts.put("try", { type: "sandbox" });
    const message = await rig.send("ann", "", { account: "try", status: "open" });
    await patch(message, { delta: "Hello", offset: 0, status: "complete" });
    expect(await rig.reached("read", message)).toMatchObject({ text: "Hello" });
    expect(await patch(message, { delta: "Hello", offset: 0, status: "complete" })).toMatchObject({ status: "read" });
  });

  test("keeps its place while it grows, and lets later messages pass when it is idle", async () => {
    const rig = await TestDelivery.open({ streamIdleMs: 60_000 });
    const first = await rig.send("1", "First", { status: "open" });
    const second = await rig.send("1", "Second");
    await rig.reached("sent", await rig.send("2", "Elsewhere"));
    await rig.engine.update(first.person, first.id, { status: "complete" });
    await rig.reached("sent", second);
    expect(rig.channel.texts("1")).toEqual(["First", "Second"]);

    const quick = await TestDelivery.open({ streamIdleMs: 10 });
    const abandoned = await quick.send("1", "Late", { status: "open" });
    await quick.reached("sent", await quick.send("1", "Next"));
    await quick.engine.update(abandoned.person, abandoned.id, { status: "complete" });
    await quick.reached("sent", abandoned);
    expect(quick.channel.texts("1")).toEqual(["Next", "Late"]);
  });

  test("fails with the limit if it may not be split and has grown too long", async () => {
    const { rig, telegram, patch, open } = await setUp();
    const message = await open(ANN, { split: false });
    await patch(message, { delta: "x".repeat(5000), status: "complete" });
    expect((await rig.reached("failed", message)).error?.detail).toMatch(/5000 characters, but Telegram allows/);
    expect(telegram.calls("sendMessage")).toEqual([]);
  });

  test("is not sent if it is empty or interrupted", async () => {
    const { rig, patch } = await setUp();
    const message = await rig.send("1", " \n", { status: "open" });
    await expect(patch(message, { status: "complete" })).rejects.toThrow(/has no text, so it cannot be sent/);
    await patch(message, { delta: "Half", status: "interrupted" });
    await expect(patch(message, { status: "complete" })).rejects.toThrow(/Start it again/);
    await rig.drained();
    expect(rig.channel.requests).toEqual([]);
    await expect(rig.send("1", "", { status: "open", template: { name: "a", language: "en" } })).rejects.toThrow(
      /cannot grow/,
    );
  });
});
