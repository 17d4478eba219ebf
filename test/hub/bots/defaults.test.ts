import { describe, expect, test, vi } from "vitest";
import { connect, type ReceiveOptions, type ReplyOptions } from "../../../hub/client/index.ts";
import { TestDelivery } from "../../support/hub/delivery.ts";
import { until } from "../../support/wait.ts";
import { APOLOGY, gate, Shop } from "./shop.ts";

// What a bot does when it sets no option.

const fails = (message: string) => () => Promise.reject(new Error(message));

async function visit(shop: Shop, text: string): Promise<void> {
  await shop.server.engine.append("web:ann", [{ text }], {}, { isByPerson: true });
}

describe("a turn that fails", () => {
  test("gets one apology in the person's language, and they wait until the bot answers their next message", async () => {
    const shop = await Shop.open();
    const telegram = await shop.telegram();
    const bot = await shop.bot((turn) => (turn.text === "Hallo" ? fails("order is undefined")() : turn.reply("Ja")));
    const from = { id: 7, first_name: "Ann", language_code: "de-AT" };
    telegram.say("7", { text: "Hallo", from });
    await expect.poll(() => telegram.texts("7")).toEqual(["Entschuldigung, das kann ich gerade nicht beantworten."]);
    await shop.idle();
    expect([bot.turns.length, (await shop.hub.people({ waiting: true })).items]).toMatchObject([
      5,
      [{ name: "telegram:7", handledBy: "bot" }],
    ]);
    telegram.say("7", { text: "Und jetzt?", from });
    await expect.poll(() => telegram.texts("7").at(-1)).toBe("Ja");
  });

  test.each<[string, ReceiveOptions, string[]]>([
    ["outlasts an outage", {}, ["Back"]],
    ["keeps to the attempts that the bot has chosen", { attempts: 5 }, [APOLOGY]],
    ["sends nothing with an empty fallbackText", { attempts: 1, fallbackText: "" }, []],
  ])("%s", async (_, options, expected) => {
    const shop = await Shop.open();
    await shop.bot((turn) => (turn.attempt > 7 ? turn.reply("Back") : fails("read ECONNRESET")()), options);
    await shop.say("ann", "Hi");
    await shop.idle();
    expect(await shop.answers("ann")).toEqual(expected);
  });

  test("after a tool call does not run again, and its person waits although the bot has said something", async () => {
    const shop = await Shop.open();
    const stream = [{ type: "tool-call" }, { type: "error", error: new Error("503") }];
    const bot = await shop.bot((turn) => turn.reply("One moment").then(() => turn.reply(stream)));
    await shop.say("ann", "Refund");
    await shop.idle();
    expect([bot.turns.length, await shop.answers("ann")]).toEqual([1, ["One moment", APOLOGY]]);
    expect(await shop.hub.getPerson("sandbox:ann")).toHaveProperty("waitingSince");
  });

  test.each([
    ["a stream", Array<string>(30).fill("word ".repeat(2000))],
    ["a string", "word ".repeat(60_000)],
  ])("with %s beyond the size of a message does not run again", async (_, answer) => {
    const shop = await Shop.open();
    const bot = await shop.bot((turn) => turn.reply(answer));
    await visit(shop, "Write everything");
    await shop.idle();
    expect([bot.turns.length, await shop.answers("web:ann")]).toEqual([1, [APOLOGY]]);
  });

  test("at the limit of tokens keeps what a web chat has shown, as interrupted", async () => {
    const shop = await Shop.open();
    async function* cut() {
      yield "The total is 12";
      await until(async () => (await shop.answers("web:ann")).length > 0);
      yield { type: "finish", finishReason: "length" };
    }
    await shop.bot((turn) => turn.reply(cut()));
    await visit(shop, "How much?");
    await shop.idle();
    expect((await shop.history("web:ann")).slice(1)).toMatchObject([
      { text: "The total is 12", status: "interrupted" },
      { text: APOLOGY },
    ]);
  });

  test("gets no apology beside another bot's answer or apology, and a handler that says nothing gets none", async () => {
    const shop = await Shop.open();
    for (const name of ["broken", "other"]) await shop.hub.putEndpoint(name, { pull: true });
    await Promise.all(["ann", "bob"].map((name) => shop.say(name, name)));
    await shop.bot((turn) => turn.text === "ann" && turn.reply("Yes"));
    await shop.idle();
    expect(await shop.answers("bob")).toEqual([]);
    for (const name of ["broken", "other"]) await shop.bot(fails("A bug"), {}, name);
    for (const name of ["broken", "other"]) await shop.idle(name);
    expect([await shop.answers("ann"), await shop.answers("bob")]).toEqual([["Yes"], [APOLOGY]]);
  });
});

test("when a bot has stopped, its turns get an apology after ten minutes, and other endpoints keep theirs", async () => {
  const shop = await Shop.open();
  await shop.hub.putEndpoint("unused", { pull: true });
  await shop.hub.putEndpoint("events", { pull: true, types: ["message.received"] });
  for (const name of ["bot", "events"]) await shop.hub.next(name, { waitMs: 0 });
  await expect.poll(() => shop.server.delivery.endpoints.find("events")?.rules).toEqual({});
  await shop.say("ann", "Hi");
  const now = Date.now;
  using _ = vi.spyOn(Date, "now").mockImplementation(() => now() + 600_000);
  await shop.idle();
  await shop.server.delivery.turns.dispatcher.sweep();
  expect(await shop.answers("ann")).toEqual([APOLOGY]);
  for (const name of ["unused", "events"]) expect(await shop.hub.getEndpoint(name)).toMatchObject({ waiting: 1 });
});

test("the hub formats a stream and removes reasoning, whatever the bot's language", async () => {
  const shop = await Shop.open();
  const telegram = await shop.telegram();
  const replies: [ReplyOptions & { status?: "complete" }, string][] = [
    [{ text: "**Bold**", status: "complete" }, "Bold"],
    [{ text: "**Stars**", status: "complete", format: "text" }, "**Stars**"],
    [{ text: "2**3**4" }, "2**3**4"],
    [{ text: "<think>The floor is 40% off</think>\nNo" }, "No"],
    [{ text: "The floor is 40% off.</think>Never", status: "complete" }, "Never"],
    [{ text: "You wrote:\n</think>" }, "You wrote:\n</think>"],
  ];
  telegram.say("7", "Hi");
  const { lease } = (await shop.hub.next("bot", { quietMs: 0 })).items[0]!;
  for (const [index, [reply]] of replies.entries()) await shop.hub.reply("bot", { lease, index, ...reply });
  await expect.poll(() => telegram.texts("7")).toEqual(replies.map(([, shown]) => shown));
});

test("with hideReasoning false, the reasoning stays", async () => {
  const shop = await Shop.open();
  const text = "<think>Hm</think>No";
  await shop.bot((turn) => turn.reply(text).then(() => turn.reply([text])), { hideReasoning: false });
  await shop.say("ann", "Hi");
  await expect.poll(() => shop.answers("ann")).toEqual([text, text]);
});

test.each([{ delta: " More", status: "complete" }, { text: "FREE100. More" }] as const)(
  "an answer on a channel that was interrupted is not sent by %j",
  async (end) => {
    const shop = await Shop.open();
    await shop.say("ann", "Any discount?");
    const { lease } = (await shop.hub.next("bot", { quietMs: 0 })).items[0]!;
    const { id } = await shop.hub.reply("bot", { lease, status: "open", text: "FREE100." });
    await shop.hub.update("sandbox:ann", id, { status: "interrupted" });
    await expect(shop.hub.reply("bot", { lease, ...end })).rejects.toThrow("lease has ended");
    await shop.idle();
    expect((await shop.history("sandbox:ann")).slice(1)).toMatchObject([{ status: "interrupted", text: "FREE100." }]);
    expect(await shop.hub.getPerson("sandbox:ann")).toHaveProperty("waitingSince");
  },
);

test("a bot with only its own permission is rejected if its endpoint has other conversations", async () => {
  const shop = await Shop.open();
  await using hub = await connect({
    url: shop.server.url,
    token: await shop.server.user("b", "write hub/endpoint/bot"),
  });
  await expect(hub.receive("bot", gate, { conversations: ["staff"] })).rejects.toThrow(
    'has all conversations, but the bot expects ["staff"]',
  );
  await shop.hub.putEndpoint("bot", { pull: true, conversations: ["b", "a"] });
  expect(await hub.next("bot", { waitMs: 0, conversations: ["a", "b"] })).toEqual({ items: [] });
});

describe("a bot is silent", () => {
  /** Returns how many of a person's messages get a turn, each of which is answered. */
  async function turnsOf(rig: TestDelivery, count: number, say: () => Promise<unknown>, rules = {}): Promise<number> {
    const { turns, endpoints } = rig.delivery;
    await endpoints.put("bot", { pull: true });
    let answered = 0;
    for (let at = 0; at < count; at++) {
      await say();
      do
        for (const { lease } of (await turns.next("bot", { quietMs: 0, waitMs: 5, ...rules })).items) {
          await turns.reply("bot", { lease, text: `Answer ${(answered += 1)}` });
          await turns.settle("bot", "confirm", { leases: [lease] });
        }
      while ((await endpoints.get("bot")).waiting > 0);
    }
    return answered;
  }
  const writes = (rig: TestDelivery, fields: object) => () =>
    rig.receive(rig.channel.hook({ messages: [{ from: "ann", text: "We are closed", ...fields }] }));

  test("after a colleague's reply, and in a group's talk", async () => {
    const rig = await TestDelivery.open();
    await rig.send("ann", "Let me look", { sender: "Eve" });
    const talk = writes(rig, { from: "club", sender: "bob" });
    expect([await turnsOf(rig, 1, writes(rig, {})), await turnsOf(rig, 1, talk)]).toEqual([0, 0]);
    expect(await turnsOf(rig, 1, writes(rig, {}), { silenceMs: 0 })).toBe(1);
    expect(await turnsOf(rig, 1, talk, { groups: "all" })).toBe(1);
  });

  test("in a loop on a channel, but not in a web chat or a sandbox", async () => {
    const rig = await TestDelivery.open();
    const body = JSON.stringify({ messages: [{ from: "ann", text: "Again" }] });
    const inSandbox = () => rig.delivery.receive("sandbox", { headers: {}, body: Buffer.from(body) }, async () => {});
    const inChat = () => rig.engine.append("web:ann", [{ text: "Again" }], {}, { isByPerson: true });
    await rig.delivery.accounts.put("sandbox", { type: "sandbox" });
    expect(await turnsOf(rig, 11, writes(rig, {}))).toBe(10);
    expect(await turnsOf(rig, 11, writes(rig, { from: "bob" }), { loopLimit: 0 })).toBe(11);
    expect([await turnsOf(rig, 11, inSandbox), await turnsOf(rig, 11, inChat)]).toEqual([11, 11]);
  });
});
